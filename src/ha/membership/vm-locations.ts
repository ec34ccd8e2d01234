// Where each VM runs, and where it was last seen, according to the hosts' VM lists. The index is updated from the
// difference between a host's successive lists, because a large cluster sends thousands of lists during a failover.

import type { Epoch, HostId, VmId } from '../../model/ids.ts';
import type { Timings } from '../../model/limits.ts';
import type { RunningVm } from '../../runner/api.ts';

interface LastSeen {
  readonly host: HostId;
  /** When the host first sent a list without the VM or, if the guest was hung by then, its last sign of life. Null
   * while the host's last list has the VM. */
  readonly goneAtMs: number | null;
  /** The guest was hung when it left the list. */
  readonly hasHung: boolean;
  /** The guest was paused without a lease when it left the list: its host killed it, it did not exit by itself. */
  readonly hasLeaseLapsed: boolean;
  /** It counted as hung only because its service check kept failing. */
  readonly hasCheckFailed?: true;
  /** A drill has killed the guest. */
  readonly isDrilled?: true;
}

interface Paused {
  readonly epoch: Epoch;
  readonly sinceMs: number;
}

/** The other hosts, in the order in which they became members. */
type Members = ReadonlyMap<HostId, { readonly condition: 'linked' | 'suspected' | 'failed' }>;

const countsAsHung = (row: RunningVm): boolean => row.hung || row.serviceFailedForMs !== undefined;

export class VmLocations {
  readonly #self: HostId;
  readonly #timings: Timings;
  readonly #members: Members;
  readonly #lastSeen = new Map<VmId, LastSeen>();
  /** The last list of each host, this one included. */
  readonly #listed = new Map<HostId, readonly RunningVm[]>();
  /** Hosts whose last list is void: their daemon was restarted, or they were removed from the cluster. */
  readonly #dropped = new Set<HostId>();
  /** VMs that several hosts have listed. The next list with such a VM may change where it was last seen. */
  readonly #disputed = new Set<VmId>();
  /** The hosts whose current lists have the VM: only one, except briefly. */
  readonly #reporters = new Map<VmId, HostId[]>();
  /** By host: VMs that are paused without a lease. */
  readonly #paused = new Map<HostId, ReadonlyMap<VmId, Paused>>();
  /** By host: VMs that are paused without a lease, and those that were and are now stopping. */
  readonly #lapsed = new Map<HostId, ReadonlySet<VmId>>();
  /** By host: VMs that are stopping, with their epochs. Their records may not yet say that they are powered off. */
  readonly #stopping = new Map<HostId, ReadonlyMap<VmId, Epoch>>();
  /** By host: VMs that are migrating away, with their epochs. A source lists its VM for a moment after the lock transfer. */
  readonly #migrating = new Map<HostId, ReadonlyMap<VmId, Epoch>>();
  /** By host: VMs whose guests are hung, with the time of each guest's last sign of life. */
  readonly #hung = new Map<HostId, ReadonlyMap<VmId, number>>();
  /** The epoch at which a host has listed each VM as powered off. It outlasts that host's list. */
  readonly #poweredOff = new Map<VmId, Epoch>();
  /** VMs whose reporting hosts, or these hosts' conditions, changed since `takeTouched` was last called; null while it
   * has no caller. */
  #touched: Set<VmId> | null = null;
  /** Grows when VMs leave a host's list. That frees capacity, and the master may not have noticed yet that these VMs
   * are missing. */
  departures = 0;

  constructor(self: HostId, timings: Timings, members: Members) {
    this.#self = self;
    this.#timings = timings;
    this.#members = members;
  }

  /** Takes over a host's list, which may be this host's own. */
  update(host: HostId, vms: readonly RunningVm[], nowMs: number): void {
    const before = this.#listed.get(host) ?? [];
    const change = difference(before, vms);
    const wasDropped = this.#dropped.delete(host);
    this.#updateReporters(host, wasDropped ? difference([], vms) : change);
    this.#listed.set(host, vms);
    if (change.gone.size > 0) this.departures += 1;
    const lapsed = this.#lapsed.get(host);
    const hung = this.#hung.get(host);
    this.#noteLapsed(host, vms);
    this.#notePaused(host, vms, nowMs);
    noteEpochs(this.#stopping, host, vms, ({ state }) => state === 'stopping');
    noteEpochs(this.#migrating, host, vms, ({ migratingTo }) => migratingTo !== undefined);
    this.#noteHung(host, vms, nowMs);
    this.#notePoweredOff(vms);
    const here: LastSeen = { host, goneAtMs: null, hasHung: false, hasLeaseLapsed: false };
    for (const vm of change.added) this.#lastSeen.set(vm, here);
    // The host's daemon was restarted. Meanwhile other hosts may have run, unnoticed, the VMs that both its lists have.
    if (wasDropped) for (const { vm } of vms) this.#lastSeen.set(vm, here);
    this.#settleDisputes(vms, here);
    for (const vm of change.gone) {
      const seen = this.#lastSeen.get(vm);
      if (seen?.host !== host || seen.goneAtMs !== null) continue;
      const lastSignMs = hung?.get(vm);
      const row = before.find((one) => one.vm === vm);
      this.#lastSeen.set(vm, {
        host,
        goneAtMs: lastSignMs ?? nowMs,
        hasHung: lastSignMs !== undefined,
        hasLeaseLapsed: lapsed?.has(vm) === true,
        ...(lastSignMs !== undefined && row?.hung === false && { hasCheckFailed: true }),
        ...(row?.isDrilled && { isDrilled: true }),
      });
    }
  }

  /** Voids a host's list. Where its VMs were last seen stays known. */
  drop(host: HostId): void {
    if (this.#dropped.has(host)) return;
    this.#dropped.add(host);
    this.#paused.delete(host);
    this.#lapsed.delete(host);
    this.#stopping.delete(host);
    this.#migrating.delete(host);
    this.#hung.delete(host);
    this.#updateReporters(host, difference(this.#listed.get(host) ?? [], []));
  }

  /** Marks VMs for `takeTouched`, because the condition of their host has changed. */
  touch(vms: readonly RunningVm[]): void {
    for (const { vm } of vms) this.#touched?.add(vm);
  }

  /** Returns the host that runs the VM, of those that list it and are not known to have failed. Of several, one on
   * which the VM is neither paused, stopping nor migrating comes first; if there is none, the one with the latest epoch. Of
   * equals it is this host, or else the one that became a member last. */
  runsOn(vm: VmId): HostId | null {
    const hosts = this.#reporters.get(vm);
    if (hosts === undefined) return null;
    const alive = hosts.filter(
      (host) => host === this.#self || this.#members.get(host)?.condition !== 'failed',
    );
    if (alive.length <= 1) return alive[0] ?? null;
    const best = Math.max(...alive.map((host) => this.#claim(vm, host)));
    const able = alive.filter((host) => this.#claim(vm, host) === best);
    if (able.includes(this.#self)) return this.#self;
    return [...this.#members.keys()].findLast((host) => able.includes(host)) ?? null;
  }

  /** How strong a host's claim to a VM is: the greatest one wins. A VM that is paused or stopping on a host that
   * is partitioned stays on that host's list while others have it, so there it only counts by its epoch. */
  #claim(vm: VmId, host: HostId): number {
    const epoch = this.#stopping.get(host)?.get(vm) ?? this.#paused.get(host)?.get(vm)?.epoch;
    return epoch ?? this.#migrating.get(host)?.get(vm) ?? Number.POSITIVE_INFINITY;
  }

  /** The host that runs the VM, as `runsOn` says, and what it reports of it. */
  report(vm: VmId): { readonly host: HostId; readonly row: RunningVm } | null {
    const host = this.runsOn(vm);
    const rows = host === null ? [] : (this.#listed.get(host) ?? []);
    const row = rows.find((one) => one.vm === vm);
    return host === null || row === undefined ? null : { host, row };
  }

  /** Since when the VM is paused on the host that lists it; null if it is not paused, or no host lists it. */
  pausedSince(vm: VmId): number | null {
    const host = this.#paused.size === 0 ? null : this.runsOn(vm);
    return host === null ? null : (this.#paused.get(host)?.get(vm)?.sinceMs ?? null);
  }

  /** The host that lists the VM, and its epoch there, if the VM is paused or stopping on that host; else null. */
  stoppedOn(vm: VmId): { readonly host: HostId; readonly epoch: Epoch } | null {
    const host = this.#stopping.size + this.#paused.size === 0 ? null : this.runsOn(vm);
    if (host === null) return null;
    const epoch = this.#stopping.get(host)?.get(vm) ?? this.#paused.get(host)?.get(vm)?.epoch;
    return epoch === undefined ? null : { host, epoch };
  }

  get hasPaused(): boolean {
    return this.#paused.size > 0;
  }

  pausedOn(host: HostId): readonly VmId[] {
    return [...(this.#paused.get(host)?.keys() ?? [])];
  }

  /** VMs that are paused on any host. */
  paused(): Set<VmId> {
    return new Set([...this.#paused.values()].flatMap((vms) => [...vms.keys()]));
  }

  /** Guests that are hung on the hosts that run them. */
  hung(): { readonly host: HostId; readonly row: RunningVm }[] {
    if (this.#hung.size === 0) return []; // the usual case
    const vms = [...this.#hung.values()].flatMap((hung) => [...hung.keys()]);
    return [...new Set(vms)].flatMap((vm) => {
      const report = this.report(vm);
      return report !== null && countsAsHung(report.row) ? [report] : [];
    });
  }

  lastSeen(vm: VmId): LastSeen | null {
    return this.#lastSeen.get(vm) ?? null;
  }

  /** The epoch at which the VM was last seen to be powered off, unless it was seen running since. */
  poweredOffAt(vm: VmId): Epoch | null {
    return this.#poweredOff.get(vm) ?? null;
  }

  forgetVm(vm: VmId): void {
    this.#poweredOff.delete(vm);
    this.#lastSeen.delete(vm);
  }

  /** VMs for which `runsOn` may answer differently than at the last call; null: any VM. */
  takeTouched(): ReadonlySet<VmId> | null {
    const touched = this.#touched;
    this.#touched = new Set();
    return touched;
  }

  /** Stops tracking until the next call of `takeTouched`. */
  forgetTouched(): void {
    this.#touched = null;
  }

  #settleDisputes(vms: readonly RunningVm[], here: LastSeen): void {
    const { host } = here;
    // This iterates over the list, not over the disputed VMs. Those that a dead host has listed stay disputed: after its
    // failover there may be thousands, and none of them concerns most lists.
    for (const { vm } of this.#disputed.size === 0 ? [] : vms) {
      if (!this.#disputed.has(vm)) continue;
      const hosts = this.#reporters.get(vm) ?? [];
      const isOutranked = hosts.some((one) => this.#claim(vm, one) > this.#claim(vm, host));
      if (hosts.includes(host) && !isOutranked) this.#lastSeen.set(vm, here);
      if (hosts.length <= 1 && (hosts[0] ?? host) === host) this.#disputed.delete(vm);
    }
  }

  #notePoweredOff(vms: readonly RunningVm[]): void {
    for (const { vm, epoch, state, isPoweredOff } of vms) {
      if (isPoweredOff && epoch > (this.#poweredOff.get(vm) ?? 0)) this.#poweredOff.set(vm, epoch);
      else if (state === 'running' && epoch > (this.#poweredOff.get(vm) ?? epoch))
        this.#poweredOff.delete(vm);
    }
  }

  #noteHung(host: HostId, vms: readonly RunningVm[], nowMs: number): void {
    const before = this.#hung.get(host);
    const hung = vms.filter(countsAsHung);
    const { guestSilentAfterMs, guestHungAfterMs } = this.#timings;
    const lastSignMs = ({ vm, serviceFailedForMs }: RunningVm): number =>
      before?.get(vm) ?? nowMs - (serviceFailedForMs ?? guestSilentAfterMs + guestHungAfterMs);
    if (hung.length === 0) this.#hung.delete(host);
    else this.#hung.set(host, new Map(hung.map((row) => [row.vm, lastSignMs(row)])));
  }

  #noteLapsed(host: HostId, vms: readonly RunningVm[]): void {
    const before = this.#lapsed.get(host);
    const lapsed = vms.filter(
      ({ vm, state }) => state === 'paused' || (state === 'stopping' && before?.has(vm) === true),
    );
    if (lapsed.length === 0) this.#lapsed.delete(host);
    else this.#lapsed.set(host, new Set(lapsed.map(({ vm }) => vm)));
  }

  #notePaused(host: HostId, vms: readonly RunningVm[], nowMs: number): void {
    const before = this.#paused.get(host);
    const paused = vms.filter(({ state }) => state === 'paused');
    if (paused.length === 0) this.#paused.delete(host);
    else {
      const since = (vm: VmId) => before?.get(vm)?.sinceMs ?? nowMs;
      const rows = paused.map(({ vm, epoch }) => [vm, { epoch, sinceMs: since(vm) }] as const);
      this.#paused.set(host, new Map(rows));
    }
    for (const vm of before?.keys() ?? []) this.#touched?.add(vm);
  }

  #updateReporters(host: HostId, { added, gone }: Difference): void {
    for (const vm of added) {
      const others = this.#reporters.get(vm);
      if (others !== undefined) this.#disputed.add(vm);
      this.#reporters.set(vm, others === undefined ? [host] : [...others, host]);
      this.#touched?.add(vm);
    }
    for (const vm of gone) {
      const others = (this.#reporters.get(vm) ?? []).filter((one) => one !== host);
      if (others.length === 0) {
        this.#reporters.delete(vm);
        this.#disputed.delete(vm);
      } else this.#reporters.set(vm, others);
      this.#touched?.add(vm);
    }
  }
}

function noteEpochs(
  index: Map<HostId, ReadonlyMap<VmId, Epoch>>,
  host: HostId,
  vms: readonly RunningVm[],
  isNoted: (row: RunningVm) => boolean,
): void {
  const noted = vms.filter(isNoted);
  if (noted.length === 0) index.delete(host);
  else index.set(host, new Map(noted.map(({ vm, epoch }) => [vm, epoch])));
}

interface Difference {
  readonly added: ReadonlySet<VmId>;
  readonly gone: ReadonlySet<VmId>;
}

/** Returns the VMs that only one of the two lists has. Lists grow at their end and lose one VM at a time, so the
 * beginning and the end that both have are skipped, and the rest is small. (10,000 starts on 64 hosts send 15,000
 * lists of up to 156 VMs, each to 63 hosts.) */
function difference(before: readonly RunningVm[], after: readonly RunningVm[]): Difference {
  let first = 0;
  const shorter = Math.min(before.length, after.length);
  while (first < shorter && before[first]?.vm === after[first]?.vm) first += 1;
  let tail = 0;
  while (tail < shorter - first && before.at(-1 - tail)?.vm === after.at(-1 - tail)?.vm) tail += 1;
  const gone = new Set<VmId>();
  const added = new Set<VmId>();
  for (let index = first; index < before.length - tail; index += 1) {
    gone.add((before[index] as RunningVm).vm);
  }
  for (let index = first; index < after.length - tail; index += 1) {
    const { vm } = after[index] as RunningVm;
    if (!gone.delete(vm)) added.add(vm);
  }
  return { added, gone };
}
