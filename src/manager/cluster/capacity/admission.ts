// Admission control: keeps memory and devices free for failovers. It checks the starts that users request through this host, one
// at a time, and counts each admitted one until its host lists it. HA's restarts do not come here.

import { FailureModel } from '../../../ha/capacity/failure-model.ts';
import { grown, type Snapshot, takeSnapshot, withUsb } from '../../../ha/capacity/snapshot.ts';
import { reserveProblem } from '../../../ha/capacity/tolerance.ts';
import { badField, HoldfastError } from '../../../model/errors.ts';
import { action, advise } from '../../../model/facts/action.ts';
import { anyVm } from '../../../model/facts/subject.ts';
import { reserveText } from '../../../model/ha/capacity.ts';
import type { HostId, VmId } from '../../../model/ids.ts';
import {
  allDevices,
  excessOf,
  type PoolCounts,
  requiredDevices,
} from '../../../model/passthrough/counts.ts';
import { Mutex } from '../../../model/primitives/mutex.ts';
import type { Precondition } from '../../../model/settings/editor.ts';
import type { Reserve } from '../../../model/settings/settings.ts';
import { canGrow } from '../../../model/vm/machine-settings.ts';
import type { VmSpec } from '../../../model/vm/vm.ts';
import { inSlices, type Work } from '../../../ports/slices.ts';
import type { AdmissionReply, ReserveChange } from '../../../schema/cluster/capacity.ts';
import type { VmView } from '../../../storage/api/storage.ts';
import type { VmContext } from '../../services/vm/context.ts';
import { snapshotSource } from './snapshot-source.ts';

/** How long after a start its host's VM list may still lack the VM. */
const listDelayMs = 3000;

/** How many other hosts are tried if the best one would break the reserve. */
const maxAlternatives = 4;

/** A broken reserve is explained by the VM that would be down, which can be any. */
const subjects = [anyVm];
const hint = advise`Stop other VMs, add a host, or lower the reserve with ${action('GET /v1/cluster/admission')}.`;

/** Places the VM on the best host but these; null if there is none. */
export type Placement = (except: readonly HostId[]) => HostId | null;

export interface AdmittedStart {
  readonly host: HostId;
  /** Null: the reserve holds. */
  readonly warning: string | null;
  /** Must be called when the start has ended. */
  end(mayRun: boolean): void;
}

export interface AdmissionPreview {
  readonly host: HostId;
  /** The reserve that the start would break, and how; null if it holds. */
  readonly breach: string | null;
  readonly isRefused: boolean;
}

interface PendingStart {
  readonly vm: VmId;
  readonly host: HostId;
  untilMs: number;
}

/** What a change of a running VM takes at once. */
interface Growth {
  readonly text: string;
  /** The pools of which it takes or requires more. */
  readonly pools: PoolCounts;
  readonly after: (snapshot: Snapshot) => Snapshot;
}

export class AdmissionControl {
  readonly #context: VmContext;
  readonly #starts = new Set<PendingStart>();
  readonly #decisions = new Mutex();

  constructor(context: VmContext) {
    this.#context = context;
  }

  async status(): Promise<AdmissionReply> {
    const reserve = this.#context.settings.get('admission');
    if (reserve === null) return { reserve, problem: null };
    return { reserve, problem: await inSlices(this.#context.clock, this.#problem(reserve, 'all')) };
  }

  async set(change: ReserveChange, condition?: Precondition): Promise<AdmissionReply> {
    const { settings, ha, emit } = this.#context;
    await settings.edit(async (set) => {
      const before = settings.get('admission');
      const { hostFailures = before?.hostFailures ?? 1, action = before?.action ?? 'warn' } =
        change;
      const hosts = ha.hosts().length;
      // A reserve that is older than the removal of hosts may stay.
      if (hostFailures >= hosts && hostFailures !== before?.hostFailures) {
        const text = `A reserve for ${reserveText({ hostFailures })} needs at least ${hostFailures + 1} hosts, and the cluster has ${hosts}`;
        throw badField('hostFailures', text);
      }
      const siteFailure = change.siteFailure ?? before?.siteFailure;
      if (change.siteFailure === true) this.#assertSiteReserve(hostFailures, before);
      const reserve: Reserve = { hostFailures, ...(siteFailure && { siteFailure }), action };
      await set('admission', hostFailures === 0 ? null : reserve);
      emit(
        'admission.changed',
        hostFailures === 0
          ? 'Admission control is off'
          : `Admission control keeps memory for ${reserveText(reserve)} (action: ${action})`,
      );
    }, condition);
    return this.status();
  }

  get isOn(): boolean {
    return this.#context.settings.get('admission') !== null;
  }

  /** Rejects with `no-capacity` if the start is refused. With `place`, it may be admitted on another host. */
  admit(view: VmView, host: HostId, place?: Placement): Promise<AdmittedStart> {
    const reserve = this.#context.settings.get('admission') ?? { hostFailures: 0, action: 'warn' };
    return this.#decisions.run(() => this.#decide(view, host, reserve, place));
  }

  /** Calls `store`, which gives a running VM this definition, or rejects with `no-capacity`. Returns the warning, if any. */
  admitGrowth(view: VmView, spec: VmSpec, store: () => Promise<void>): Promise<string | null> {
    const { settings, clock, emit } = this.#context;
    return this.#decisions.run(async () => {
      const growth = growthOf(view, spec);
      const reserve = growth && settings.get('admission');
      if (growth === null || reserve === null) return store().then(() => null);
      const problem = await inSlices(
        clock,
        this.#problem(reserve, growth.pools, undefined, growth.after),
      );
      if (problem === null) return store().then(() => null);
      const breach = breachText(reserve, problem);
      if (reserve.action === 'refuse') {
        throw new HoldfastError('no-capacity', `${growth.text} would break ${breach}`, {
          hint,
          subjects,
        });
      }
      await store();
      const warning = `VM ${view.name} breaks ${breach}`;
      emit('admission.warned', warning, view);
      return warning;
    });
  }

  /** What `admit` would decide. It reserves nothing. */
  async preview(vm: VmId, best: HostId, place: Placement): Promise<AdmissionPreview> {
    const { settings, clock } = this.#context;
    const reserve = settings.get('admission');
    if (reserve === null) return { host: best, breach: null, isRefused: false };
    const { host, problem } = await inSlices(clock, this.#choose(vm, best, reserve, place));
    if (problem === null) return { host, breach: null, isRefused: false };
    return { host, breach: breachText(reserve, problem), isRefused: reserve.action === 'refuse' };
  }

  /** To be called when the VM was stopped through this host. */
  forget(vm: VmId): void {
    for (const start of this.#starts) {
      if (start.vm === vm && Number.isFinite(start.untilMs)) this.#starts.delete(start);
    }
  }

  #assertSiteReserve(hostFailures: number, before: Reserve | null): void {
    const { hostSites } = this.#context;
    if (hostFailures === 0) {
      const text = 'A reserve for the loss of a site also covers at least 1 host failure';
      throw new HoldfastError('bad-request', text, { hint: '' });
    }
    const [first, second] = hostSites().withVmHosts();
    if (second !== undefined || before?.siteFailure) return;
    const found = first === undefined ? 'none of them has a site' : `their only site is ${first}`;
    const text = `A reserve for the loss of a site needs hosts for VMs in two sites, and ${found}`;
    throw new HoldfastError('bad-request', text, {
      hint: advise`Put hosts into sites with ${action('PUT /v1/hosts/:host/site', { host: undefined })}.`,
    });
  }

  async #decide(
    view: VmView,
    best: HostId,
    reserve: Reserve,
    place?: Placement,
  ): Promise<AdmittedStart> {
    const { clock, emit } = this.#context;
    const { host, problem } = await inSlices(clock, this.#choose(view.vm, best, reserve, place));
    const start = { vm: view.vm, host, untilMs: Number.POSITIVE_INFINITY };
    const breach = breachText(reserve, problem);
    if (problem !== null && reserve.action === 'refuse') {
      throw new HoldfastError('no-capacity', `Starting VM ${view.name} would break ${breach}`, {
        hint,
        subjects,
      });
    }
    this.#starts.add(start);
    const warning = problem === null ? null : `VM ${view.name} breaks ${breach}`;
    return {
      host,
      warning,
      end: (mayRun) => {
        start.untilMs = clock.now() + (mayRun ? listDelayMs : 0);
        if (mayRun && warning !== null) emit('admission.warned', warning, view);
      },
    };
  }

  /** The best host may be the only one that has space for a large VM after a failure. */
  *#choose(
    vm: VmId,
    best: HostId,
    reserve: Reserve,
    place: Placement | undefined,
  ): Work<{ readonly host: HostId; readonly problem: string | null }> {
    // A start does no harm to the reserve of pools that its VM does not use.
    const pools = allDevices([this.#context.storage.vm(vm)?.spec ?? {}]);
    const problem = yield* this.#problem(reserve, pools, { vm, host: best });
    if (problem === null || place === undefined || (yield* this.#problem(reserve, pools)) !== null)
      return { host: best, problem };
    for (const tried = [best]; tried.length <= maxAlternatives;) {
      const host = place(tried);
      if (host === null) break;
      if ((yield* this.#problem(reserve, pools, { vm, host })) === null)
        return { host, problem: null };
      tried.push(host);
    }
    return { host: place([]) ?? best, problem };
  }

  *#problem(
    reserve: Reserve,
    pools: PoolCounts | 'all' | undefined,
    extra?: Omit<PendingStart, 'untilMs'>,
    edit = (snapshot: Snapshot) => snapshot,
  ): Work<string | null> {
    const nowMs = this.#context.clock.now();
    for (const start of this.#starts) if (start.untilMs <= nowMs) this.#starts.delete(start);
    const all = extra === undefined ? [...this.#starts] : [...this.#starts, extra];
    const source = snapshotSource(this.#context, new Map(all.map(({ vm, host }) => [vm, host])));
    const snapshot = edit(yield* takeSnapshot(source));
    return yield* reserveProblem(yield* FailureModel.of(snapshot), reserve, pools);
  }
}

/** Null: the change takes nothing more before the VM's next start. */
function growthOf({ vm, name, spec: old, activeSpec }: VmView, spec: VmSpec): Growth | null {
  const isLarger =
    canGrow(activeSpec) && (spec.cpus > old.cpus || spec.memoryBytes > old.memoryBytes);
  const { usb = [] } = spec;
  const [now, before] = [[{ usb }], [{ usb: old.usb ?? [] }]];
  const taken = excessOf(allDevices(now), allDevices(before));
  const pools = { ...taken, ...excessOf(requiredDevices(now), requiredDevices(before)) };
  if (!isLarger && Object.keys(pools).length === 0) return null;
  return {
    text: isLarger ? `Growing VM ${name}` : `Adding a USB device to VM ${name}`,
    pools,
    after: (snapshot) => withUsb(isLarger ? grown(snapshot, vm, spec) : snapshot, vm, usb, taken),
  };
}

function breachText(reserve: Reserve, problem: string | null): string {
  return `the reserve for ${reserveText(reserve)}: ${problem}`;
}
