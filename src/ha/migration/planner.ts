// Decides where a VM may migrate, and why not. A planner is a snapshot: the hosts' reports, with each queued and
// running migration counted on both of its hosts. Among the possible targets it chooses as placement does for a start.

import { aboutVm, asHoldfastError, type ErrorCode, HoldfastError } from '../../model/errors.ts';
import { action, advise } from '../../model/facts/action.ts';
import { vmSubject } from '../../model/facts/subject.ts';
import { footprintOf, hasRoom, shortageOf, sizingOf } from '../../model/ha/footprint.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import { networksOf } from '../../model/network/guest-networks.ts';
import { asksForDevices } from '../../model/passthrough/counts.ts';
import { immobilityError } from '../../model/passthrough/immobility.ts';
import { roundSize } from '../../model/quantities.ts';
import { counted } from '../../model/text/counted.ts';
import { unmetRequirement } from '../../model/vm/capabilities.ts';
import { withPresentSecurity } from '../../model/vm/card-state.ts';
import { requirementsOf } from '../../model/vm/vm.ts';
import { forEachOf, type Work } from '../../ports/slices.ts';
import type { StuckVm } from '../../schema/cluster/maintenance.ts';
import type { VmView } from '../../storage/api/storage.ts';
import type { RunningVm } from '../api.ts';
import { compareHosts, jointSize, type Target } from '../placement/placement.ts';
import type { RuleCheck } from '../placement/rule-check.ts';
import { lessStarts } from '../targets.ts';
import type { MigrationContext } from './context.ts';
import { guardRefusal } from './network-guard.ts';
import { type MigrationOrder, type NetworkGuard, reservationOf } from './order.ts';

/** A running VM that is to migrate. */
export interface Migrant {
  readonly view: VmView;
  readonly from: HostId;
  readonly row: RunningVm;
}

export interface MigrationPlan {
  readonly to: HostId;
  /** The members of the VM's group that are not on the target yet. */
  readonly migrants: readonly Migrant[];
}

export interface PlanOptions {
  readonly to?: HostId | undefined;
  /** Without `to`: the hosts to choose from; absent: all. */
  readonly among?: readonly HostId[] | undefined;
  readonly leavesSite?: true | undefined;
  /** The migration is optional, so it does not go to a quarantined host. */
  readonly avoidsQuarantine?: boolean;
  readonly guard?: NetworkGuard | undefined;
  /** Targets of failed attempts, the latest last. */
  readonly failedHosts?: readonly HostId[];
  /** Hosts that have answered that they do not reach the objects. */
  readonly unreaching?: ReadonlySet<HostId>;
}

interface Refusal {
  readonly code: ErrorCode;
  readonly text: string;
}

/** How many hosts' reasons an error names. */
const reasonsShown = 4;

const hasDevicesText = 'a guest with PCI or USB devices moves only by a stop and a start';

export class MigrationPlanner {
  readonly #context: MigrationContext;
  readonly #orders: ReadonlyMap<VmId, MigrationOrder>;
  readonly #targets: Map<HostId, Target>;
  readonly #rules = new Map<VmId, RuleCheck>();

  constructor(context: MigrationContext, orders: readonly MigrationOrder[]) {
    this.#context = context;
    this.#orders = new Map(orders.map((order) => [order.migration.vm, order]));
    const reservations = orders.map(reservationOf);
    this.#targets = new Map(context.targets().map((it) => [it.host, lessStarts(it, reservations)]));
  }

  targets(): Target[] {
    return [...this.#targets.values()];
  }

  /** The rules that bear on the VM. */
  rules(vm: VmId): RuleCheck {
    const { storage, placement, clock } = this.#context;
    const locate = (other: VmId) => {
      const migration = this.#orders.get(other)?.migration;
      return migration === undefined ? null : [migration.from, migration.to];
    };
    return this.#rules.getOrInsertComputed(vm, () => {
      const spec = storage.vm(vm)?.spec;
      return placement.rules(spec === undefined ? [] : [{ ...spec, vm }], clock.now(), locate);
    });
  }

  /** Plans the migration of the VM and its group. Throws the reason if there is no plan. */
  plan(vm: VmId, options: PlanOptions = {}): MigrationPlan {
    const own = this.migrant(vm);
    const { to, among = this.#candidates(own, options) } = options;
    const cannot = `Cannot migrate VM ${own.view.name}`;
    if (to === own.from) {
      throw new HoldfastError('conflict', `VM ${own.view.name} is already running on ${to}`);
    }
    const tie = immobilityError(own.view.activeSpec, 'migration');
    if (tie !== null) {
      throw new HoldfastError('conflict', aboutVm(own.view.name, tie.message, cannot), {
        hint: tie,
      });
    }
    const group = this.rules(vm)
      .migratingWith(vm)
      .map((it) => (it === vm ? own : this.#partner(own, it)));
    const hosts = to === undefined ? among.filter((it) => it !== own.from) : [to];
    const refusals: Refusal[] = [];
    const able: Target[] = [];
    for (const host of hosts) {
      const migrants = group.filter(({ from }) => from !== host);
      const refusal = this.refusal(vm, migrants, host, options);
      if (refusal === null) able.push(this.#targets.get(host) as Target);
      else refusals.push(refusal);
    }
    const best = this.#best(own, group, able, options.failedHosts ?? []);
    if (best !== undefined) {
      return { to: best.host, migrants: group.filter(({ from }) => from !== best.host) };
    }
    const [first] = refusals;
    if (to !== undefined && first !== undefined) {
      throw new HoldfastError(first.code, `${cannot} to ${to}: ${first.text}`, hintOf(first));
    }
    const reasons = [...new Set(refusals.map(({ text }) => text))];
    const texts = reasons.slice(0, reasonsShown);
    if (reasons.length > reasonsShown) texts.push(`and ${reasons.length - reasonsShown} more`);
    const why = first === undefined ? 'there is no other host that runs VMs' : texts.join('; ');
    throw new HoldfastError('no-capacity', aboutVm(own.view.name, why, cannot), { hint: '' });
  }

  /** Plans the VMs' migrations one after the other, each with the room that the earlier ones leave, and returns the VMs
   * without a plan. That room stays taken in this planner. */
  *unplannable(vms: readonly VmId[], options: PlanOptions): Work<StuckVm[]> {
    const planned = new Set(this.#orders.keys());
    const stuck: StuckVm[] = [];
    yield* forEachOf(vms, (vm) => {
      if (planned.has(vm)) return;
      try {
        const { to, migrants } = this.plan(vm, options);
        const starts = migrants.map(({ row }) => ({ vm: row.vm, host: to, ...sizingOf(row) }));
        this.#targets.set(to, lessStarts(this.#targets.get(to) as Target, starts));
        for (const start of starts) planned.add(start.vm);
      } catch (error) {
        const name = this.#context.storage.vm(vm)?.name;
        if (name !== undefined) stuck.push({ vm, name, reason: asHoldfastError(error).reason });
      }
    });
    return stuck;
  }

  /** Throws if the VM cannot be migrated now, whatever the target. */
  migrant(vm: VmId): Migrant {
    const { storage, membership } = this.#context;
    const view = storage.vm(vm);
    if (view === null) throw new HoldfastError('unknown-vm', `There is no VM ${vm}`);
    const { name } = view;
    const report = membership.vms.report(vm);
    if (report === null) {
      const hint = `A migration does not start a VM. Use \`holdfast vm start ${name} --on HOST\`.`;
      const { holder } = view.lock;
      if (holder === null)
        throw new HoldfastError('not-running', `VM ${name} is not running`, { hint });
      throw new HoldfastError('not-running', `VM ${name} is not running on a reachable host`);
    }
    const { host, row } = report;
    const to = this.#orders.get(vm)?.migration.to ?? row.migratingTo;
    if (to !== undefined) {
      const hint = advise`Wait for it, or cancel it: ${action('POST /v1/vms/:vm/migrate/cancel', { vm: name })}.`;
      throw new HoldfastError('conflict', `VM ${name} is already migrating to ${to}`, { hint });
    }
    if (row.state !== 'running') {
      throw new HoldfastError('not-running', `VM ${name} is ${row.state} on ${host}`);
    }
    if (!this.#targets.has(host)) {
      throw new HoldfastError('unreachable', `VM ${name} is on ${host}, which is unreachable`);
    }
    return { view, from: host, row };
  }

  /** Why these members of the VM's group cannot migrate to the host; null if they can. */
  refusal(
    vm: VmId,
    migrants: readonly Migrant[],
    host: HostId,
    { unreaching, avoidsQuarantine, guard, leavesSite }: PlanOptions = {},
  ): Refusal | null {
    const target = this.#targets.get(host);
    if (target === undefined) return this.#absence(host);
    if (target.isDraining === true) {
      return { code: 'conflict', text: `${host} is in maintenance or is shutting down` };
    }
    const sites = this.#context.membership.sites();
    const site = leavesSite ? sites.siteOf(host) : null;
    if (site !== null && migrants.some(({ from }) => sites.siteOf(from) === site)) {
      return { code: 'conflict', text: `${host} is in site ${site}, which is in maintenance` };
    }
    if (avoidsQuarantine === true && target.isQuarantined === true) {
      return { code: 'conflict', text: `${host} is quarantined` };
    }
    const rule = this.rules(vm).moveRefusal(vm, host);
    if (rule !== null) return { code: 'conflict', text: rule };
    for (const migrant of migrants) {
      const refusal =
        this.#incompatibility(migrant, target) ?? this.#guarded(migrant, target, guard);
      if (refusal === null) continue;
      const whose =
        migrant.view.vm === vm ? '' : ` (for ${migrant.view.name}, which moves with it)`;
      return { ...refusal, text: refusal.text + whose };
    }
    if (unreaching?.has(host) === true) {
      return { code: 'inaccessible', text: `${host} does not reach its objects` };
    }
    const rows = migrants.map(({ row }) => row);
    const footprint = footprintOf(rows, target.offer);
    if (hasRoom(target, footprint)) return null;
    const { kind, neededBytes, freeBytes } = shortageOf(target, footprint);
    const who = migrants.length === 1 ? 'it needs' : `its group of ${migrants.length} VMs needs`;
    const text = `${host} has ${roundSize(freeBytes)} of free ${kind}, and ${who} ${roundSize(neededBytes)}`;
    return { code: 'no-capacity', text };
  }

  #guarded({ view, from }: Migrant, target: Target, guard?: NetworkGuard): Refusal | null {
    const text = guardRefusal(this.#context, guard, view, [this.#targets.get(from), target]);
    return text === null ? null : { code: 'conflict', text };
  }

  #partner(own: Migrant, vm: VmId): Migrant {
    try {
      return this.migrant(vm);
    } catch (error) {
      if (!(error instanceof HoldfastError)) throw error;
      const text = `Cannot migrate VM ${own.view.name} without its group: ${error.message}`;
      const name = this.#context.storage.vm(vm)?.name ?? vm;
      throw new HoldfastError('conflict', text, { subjects: [vmSubject({ vm, name })] });
    }
  }

  #best(
    own: Migrant,
    group: readonly Migrant[],
    able: Target[],
    failedHosts: readonly HostId[],
  ): Target | undefined {
    const { vm, dataHosts } = own.view;
    const preferences = {
      ...jointSize(
        group.map(({ row }) => row),
        able,
      ),
      prefer: null,
      failedHosts,
      dataHosts,
      networks: networksOf(group.flatMap(({ view }) => view.activeSpec.nics ?? [])),
      affinity: this.rules(vm).unitOf(vm)?.affinity,
      antiAffinityCounts: this.rules(vm).antiAffinityCounts(vm),
    };
    return able.sort((a, b) => compareHosts(a, b, preferences))[0];
  }

  /** An error names a required affinity only if it allows no other host. */
  #candidates({ view: { vm }, from }: Migrant, { leavesSite }: PlanOptions): HostId[] {
    const { self, membership } = this.#context;
    const site = leavesSite ? membership.sites().siteOf(from) : null;
    const left = site === null ? [] : membership.sites().membersOf(site);
    const hosts = [self, ...membership.hosts()]
      .filter((host) => !this.#isWitness(host) && !left.includes(host))
      .sort();
    const { required = false, hosts: named = [] } = this.rules(vm).unitOf(vm)?.affinity ?? {};
    const allowed = hosts.filter((host) => host !== from && named.includes(host));
    return required && allowed.length > 0 ? allowed : hosts;
  }

  #isWitness(host: HostId): boolean {
    const { self, kind, membership } = this.#context;
    return (host === self ? kind : membership.member(host)?.beat?.kind) === 'witness';
  }

  #absence(host: HostId): Refusal {
    if (!this.#context.membership.has(host)) {
      return { code: 'unknown-host', text: `there is no host ${host}` };
    }
    return this.#isWitness(host)
      ? { code: 'conflict', text: `${host} is a witness and runs no VMs` }
      : { code: 'unreachable', text: `${host} is down or unreachable` };
  }

  /** The guest migrates with the hardware that it was started with, whatever its definition says since. */
  #incompatibility({ view, from, row }: Migrant, target: Target): Refusal | null {
    const { host, offer, cpus } = target;
    if (asksForDevices(row)) return { code: 'conflict', text: hasDevicesText };
    const guest = withPresentSecurity(view.activeSpec, view.spec);
    const unmet = unmetRequirement(requirementsOf(guest, view.needs), offer);
    if (unmet !== null) return { code: 'conflict', text: `${host} has no ${unmet}` };
    const { accelerator, cpu } = this.#targets.get(from)?.offer ?? {};
    if (accelerator !== offer?.accelerator) {
      const text = `${host} uses the accelerator ${offer?.accelerator}, and ${from} uses ${accelerator}`;
      return { code: 'conflict', text };
    }
    if (cpu !== undefined && offer?.cpu !== undefined && cpu.vendor !== offer.cpu.vendor) {
      const text = `${host} has a processor of ${offer.cpu.vendor}, and a guest that runs on ${cpu.vendor} moves there only by a stop and a start`;
      return { code: 'conflict', text };
    }
    if (row.cpus > cpus) {
      const text = `${host} has ${counted(cpus, 'CPU')}, and it needs ${row.cpus}`;
      return { code: 'no-capacity', text };
    }
    if (!this.#reaches(host, from) || !this.#reaches(from, host)) {
      return {
        code: 'unreachable',
        text: `the storage network does not connect ${from} and ${host}`,
      };
    }
    return null;
  }

  #reaches(host: HostId, other: HostId): boolean {
    const { self, storage, membership } = this.#context;
    const hosts = host === self ? storage.reachableHosts() : membership.member(host)?.list?.reaches;
    return hosts?.includes(other) === true;
  }
}

function hintOf({ code }: Refusal): { hint?: string } {
  return code === 'conflict' ? { hint: '' } : {};
}
