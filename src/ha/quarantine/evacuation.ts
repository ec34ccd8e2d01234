// Evacuation: a host that is quarantined, or cut off from a VM's disks, hands its protected VMs over to healthy hosts. It
// pauses a guest and withholds its lease for a while. To the master that is a VM on a host that is cut off, which it
// restarts elsewhere. The guest is killed only when another host has taken its lock; if none does, it resumes. A
// `together` group is transferred as a whole or not at all.

import { footprintOf, less } from '../../model/ha/footprint.ts';
import { restartFacts } from '../../model/ha/protection.ts';
import type { Epoch, HostId, VmId } from '../../model/ids.ts';
import type { Quarantine } from '../../model/link-health.ts';
import { majority } from '../../model/record.ts';
import type { RunningVm } from '../../runner/api.ts';
import type { ObjectView } from '../../storage/api/storage.ts';
import type { HaContext } from '../context.ts';
import { holds, isSuited, type Need, placeable, type Target } from '../placement/placement.ts';
import type { RuleCheck } from '../placement/rule-check.ts';
import type { VmRules } from '../placement/rule-index.ts';
import { type CutOffOptions, CutOffVms } from './cut-off-vms.ts';

/** How long a guest stays paused for another host to take its lock. */
const leastOfferMs = 20_000;
/** Time to regain the lease after that. */
const resumeMs = 2000;
/** Pause before a VM that no host took is offered again. */
const retryMs = 300_000;
/** Guests that are paused for a lock transfer at the same time. */
const vmsAtOnce = 8;
/** A flapping link is a reason to restart only those VMs whose leases have lapsed within this time. */
const recentLapseMs = 60_000;

interface EvacuationOptions extends CutOffOptions, Pick<HaContext, 'emit' | 'membership'> {
  readonly leaseDurationMs: number;
  /** The hosts on which this host's master can start VMs. */
  readonly targets: () => readonly Target[];
  readonly rules: (vms: readonly VmRules[]) => RuleCheck;
}

/** A host that is not quarantined. */
interface Refuge {
  target: Target;
  /** The hosts that it has a working path to, without the quarantined ones. */
  readonly reaches: ReadonlySet<HostId>;
}

interface History {
  readonly epoch: Epoch;
  lapsedAtMs: number;
  offeredAtMs: number;
}

export class Evacuation {
  readonly #options: EvacuationOptions;
  readonly #cutOff: CutOffVms;
  readonly #histories = new Map<VmId, History>();

  constructor(options: EvacuationOptions) {
    this.#options = options;
    this.#cutOff = new CutOffVms(options);
  }

  /** The lease of a VM of this host has lapsed. */
  lapsed(vm: VmId, nowMs: number): void {
    const row = this.#options.runner.running().find((one) => one.vm === vm);
    if (row !== undefined) this.#history(row).lapsedAtMs = nowMs;
  }

  /** Call it once per heartbeat interval, with this host's quarantine. Nothing is transferred while HA is disarmed. */
  advance(quarantine: Quarantine | null, isArmed: boolean, nowMs: number): void {
    const { self, storage } = this.#options;
    for (const [vm, { lapsedAtMs, offeredAtMs }] of this.#histories) {
      if (nowMs - Math.max(lapsedAtMs, offeredAtMs) >= retryMs) this.#histories.delete(vm);
    }
    const cutOff = this.#cutOff.update(quarantine !== null && isArmed, nowMs);
    if (!isArmed) return;
    if (cutOff.size > 0)
      this.#offerTo(this.#refuges([]), ({ vm }) => cutOff.get(vm) ?? null, nowMs);
    if (quarantine === null) return;
    // The quarantine outlasts the fault, and a guest on a repaired link is healthy.
    if (quarantine.cause === 'mtu' && !storage.dropsLargeFrames()) return;
    const isSpared = (row: RunningVm) =>
      quarantine.cause === 'flapping' && nowMs - this.#history(row).lapsedAtMs > recentLapseMs;
    const why = (row: RunningVm) => (isSpared(row) ? null : `${self} is quarantined`);
    this.#offerTo(this.#refuges([self]), why, nowMs);
  }

  /** An adopted guest stays paused under a valid lease until its disks can be opened. */
  holdsLease({ vm, state }: RunningVm): boolean {
    const { storage } = this.#options;
    return state === 'running' || (state === 'paused' && storage.leaseDeadline(vm) !== null);
  }

  /** Whether the guest is paused for another host to take its lock, or is about to resume from that. */
  isOnOffer({ vm, epoch, state }: RunningVm, nowMs: number): boolean {
    const history = this.#histories.get(vm);
    if (history?.epoch !== epoch || state === 'stopping') return false;
    return nowMs - history.offeredAtMs < this.#offerMs() + resumeMs;
  }

  /** Whether this host has offered a guest of the VM within the last minutes. */
  hasOffered(vm: VmId, nowMs: number): boolean {
    return nowMs - (this.#histories.get(vm)?.offeredAtMs ?? Number.NEGATIVE_INFINITY) < retryMs;
  }

  /** Pauses all these guests for another host, or none: if one must stay, or too many are on offer. */
  offer(group: readonly RunningVm[], reason: string, nowMs: number): void {
    const { storage } = this.#options;
    if (!group.every((row) => this.#mayOffer(row, nowMs)) || this.#isBusy(nowMs)) return;
    for (const member of group) storage.withhold(member.vm, this.announce(member, reason, nowMs));
  }

  /** Records and reports an offer. Returns for how long the caller may withhold the guest's lease. */
  announce(row: RunningVm, reason: string, nowMs: number): number {
    const { vm, name } = row;
    this.#history(row).offeredAtMs = nowMs;
    const text = `VM ${name} is paused for a restart on another host: ${reason}.`;
    this.#options.emit('vm.evacuating', text, { id: vm, name });
    return this.#offerMs();
  }

  /** The master of another partition queries the lock only once per lease. */
  #offerMs(): number {
    return Math.max(leastOfferMs, 3 * this.#options.leaseDurationMs);
  }

  #onOffer(nowMs: number): RunningVm[] {
    return this.#options.runner.running().filter((row) => this.isOnOffer(row, nowMs));
  }

  #isBusy(nowMs: number): boolean {
    return this.#onOffer(nowMs).length >= vmsAtOnce;
  }

  #mayOffer(row: RunningVm, nowMs: number): boolean {
    return (
      this.holdsLease(row) &&
      row.migratingTo === undefined && // otherwise it may leave without a restart
      nowMs - this.#history(row).offeredAtMs >= retryMs &&
      this.#options.isProtected(row.vm)
    );
  }

  /** `why` returns the reason for which a VM must leave; null if it need not. */
  #offerTo(
    refuges: readonly Refuge[],
    why: (row: RunningVm) => string | null,
    nowMs: number,
  ): void {
    const { storage, runner } = this.#options;
    const rows = new Map(runner.running().map((row) => [row.vm, row]));
    const views = [...rows.keys()].flatMap((vm) => storage.vm(vm) ?? []);
    const rules = this.#options.rules(views.map(({ vm, spec }) => ({ ...spec, vm })));
    for (const { vm } of this.#onOffer(nowMs)) this.#reserve([vm], refuges, rules);
    for (const row of rows.values()) {
      const reason = this.#mayOffer(row, nowMs) ? why(row) : null;
      if (reason === null) continue;
      if (this.#isBusy(nowMs)) return;
      const vms = rules.migratingWith(row.vm).filter((vm) => rows.has(vm));
      const group = vms.flatMap((vm) => rows.get(vm) ?? []);
      const able = refuges.filter(({ target }) =>
        vms.every((vm) => this.#cutOff.mayTake(vm, target.host, nowMs)),
      );
      if (group.every((it) => this.#mayOffer(it, nowMs)) && this.#reserve(vms, able, rules))
        this.offer(group, reason, nowMs);
    }
  }

  /** `faulty`: hosts whose storage link is faulty, besides the other quarantined ones. */
  #refuges(faulty: readonly HostId[]): Refuge[] {
    const { self, membership, targets } = this.#options;
    const quarantined = membership.linked().filter(({ beat }) => beat?.link?.quarantine != null);
    const unfit = [...faulty, ...quarantined.map(({ host }) => host)];
    return targets().flatMap((target): Refuge[] => {
      const { beat = null, list = null } = membership.member(target.host) ?? {};
      if (target.host === self || unfit.includes(target.host) || beat === null || list === null)
        return [];
      if (beat.reachable === 0) return []; // it has no store
      const avoided = [...unfit, ...(beat.link?.suspects ?? [])];
      const reaches = new Set(list.reaches.filter((one) => !avoided.includes(one)));
      return [{ target, reaches }];
    });
  }

  /** Subtracts the VMs' memory from a host that could run all of them; false if there is none. The master chooses for
   * itself. */
  #reserve(vms: readonly VmId[], refuges: readonly Refuge[], rules: RuleCheck): boolean {
    const { storage, membership } = this.#options;
    let able = refuges;
    const needs: Need[] = [];
    for (const vm of vms) {
      const view = storage.vm(vm);
      if (view === null) return false;
      const need = placeable(restartFacts(view.spec, view.needs), membership);
      needs.push(need);
      // An optional disk that is missing here may be missing there, too.
      const objects = storage.objects(vm).filter(({ name }) => !view.detached.includes(name));
      able = able.filter(
        ({ target, reaches }) =>
          holds(target, needs) &&
          isSuited(need, target) &&
          rules.moveRefusal(vm, target.host) === null &&
          objects.every((one) => isServed(one, reaches)),
      );
    }
    const [refuge] = able;
    if (refuge === undefined) return false;
    refuge.target = less(refuge.target, footprintOf(needs, refuge.target.offer));
    return true;
  }

  #history({ vm, epoch }: RunningVm): History {
    let history = this.#histories.get(vm);
    if (history?.epoch !== epoch) {
      const never = Number.NEGATIVE_INFINITY;
      history = { epoch, lapsedAtMs: never, offeredAtMs: never };
      this.#histories.set(vm, history);
    }
    return history;
  }
}

/** Whether these hosts have a majority of the object's voters, and an in-sync replica of each stripe. */
export function isServed(object: ObjectView, hosts: ReadonlySet<HostId>): boolean {
  const { voters, nextVoters, components, inSync } = object;
  const hasMajority = (group: readonly HostId[]) =>
    group.length === 0 || group.filter((host) => hosts.has(host)).length >= majority(group.length);
  const usable = components.filter(
    ({ component, host, state }) =>
      inSync.includes(component) && hosts.has(host) && state !== 'degraded',
  );
  const hasData = components.every(({ stripe }) => usable.some((one) => one.stripe === stripe));
  return hasMajority(voters) && hasMajority(nextVoters) && hasData;
}
