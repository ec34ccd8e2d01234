// What was last heard from each host on the HA network. Heartbeats and silence determine the condition of a link. Each
// host's list of VMs is kept, with the time at which a VM was last seen. This module draws no conclusions: whether a
// silent host is dead is for others to say, who have more evidence.
//
// A host counts as heard only by heartbeats that say that it hears this host, too. The silence of a host that was never
// heard counts from the start of this agent, or from when the host became a member, so that no host fails that had no
// time to speak.

import type { Epoch, HostId, VmId } from '../../model/ids.ts';
import type { Timings } from '../../model/limits.ts';
import type { RunningVm } from '../api.ts';
import type { Heartbeat, VmList } from '../messages.ts';

export type Condition = 'linked' | 'suspected' | 'failed';

export interface Member {
  readonly host: HostId;
  /** When the last heartbeat came, and when the last one came that said that the link works both ways. */
  heardAtMs: number | null;
  linkedAtMs: number | null;
  /** The daemon that sent that last one; null: there was none. */
  linkedInstance: string | null;
  /** The host's kernel has ended the session, and nothing has been heard since. */
  hasClosed: boolean;
  /** Silence counts from this time if the link has never worked both ways. */
  sinceMs: number;
  condition: Condition;
  beat: Heartbeat | null;
  list: VmList | null;
}

interface LastSeen {
  readonly host: HostId;
  /** When the host first sent a list without the VM or, if the guest hung by then, the last sign of the guest. Null
   * while the host's last list has the VM. */
  readonly goneAtMs: number | null;
  /** The guest hung when it left the list. */
  readonly hasHung: boolean;
  /** The guest was paused for want of a lease when it left the list: its host ended it, it did not end by itself. */
  readonly hasStood: boolean;
}

interface Paused {
  readonly epoch: Epoch;
  readonly sinceMs: number;
}

/** What a heartbeat asks of its receiver. */
export interface HeartbeatResult {
  /** The heartbeat says something new, or the link is new. */
  readonly changed: boolean;
  /** The host was silent before and may not know yet that it is heard, so it needs an answer. */
  readonly answer: boolean;
  /** This host does not have the sender's latest list of VMs. */
  readonly wantsList: boolean;
}

export interface ConditionChange {
  readonly member: Member;
  readonly before: Condition;
}

export class Membership {
  readonly #self: HostId;
  readonly #timings: Timings;
  readonly #members = new Map<HostId, Member>();
  readonly #lastSeen = new Map<VmId, LastSeen>();
  /** The last list of each host, this one included. */
  readonly #listed = new Map<HostId, readonly RunningVm[]>();
  /** Hosts whose last list does not count any more: their daemon was restarted, or they were removed from the
   * cluster. */
  readonly #restarted = new Set<HostId>();
  /** VMs that several hosts have listed. The next list with such a VM may change where it was last seen. */
  readonly #disputed = new Set<VmId>();
  /** The hosts whose current lists have the VM: only one, except for moments. */
  readonly #reporters = new Map<VmId, HostId[]>();
  /** VMs that are paused for want of a lease, by the host that lists them, with their epochs and since when. */
  readonly #paused = new Map<HostId, ReadonlyMap<VmId, Paused>>();
  /** VMs that are paused for want of a lease, and those that were and are being ended by now, by the host that lists
   * them. */
  readonly #stood = new Map<HostId, ReadonlySet<VmId>>();
  /** VMs that are being ended, with their epochs, by the host that lists them. Their records may not yet say that
   * they are switched off. */
  readonly #ending = new Map<HostId, ReadonlyMap<VmId, Epoch>>();
  /** VMs whose guests hang, by the host that lists them, with the time of each guest's last sign. */
  readonly #hung = new Map<HostId, ReadonlyMap<VmId, number>>();
  /** VMs whose reporting hosts changed, or these hosts' conditions, since `takeTouched` was last called; null while
   * nobody calls it. */
  #touched: Set<VmId> | null = null;
  /** The last list of this host itself. */
  #own: readonly RunningVm[] = [];
  /** Grows with every change of a list or of a condition. */
  version = 0;
  /** Grows when VMs leave the list of a host. There is more room then, and it may not have been noticed yet that
   * these VMs are missing. */
  departures = 0;

  constructor(self: HostId, timings: Timings) {
    this.#self = self;
    this.#timings = timings;
  }

  /** All other members. */
  members(): Iterable<Member> {
    return this.#members.values();
  }

  hosts(): Iterable<HostId> {
    return this.#members.keys();
  }

  /** Whether the host is a member of the cluster, this host included. */
  has(host: string): boolean {
    return host === this.#self || this.#members.has(host as HostId);
  }

  get count(): number {
    return this.#members.size;
  }

  member(host: HostId): Member | undefined {
    return this.#members.get(host);
  }

  linked(): Member[] {
    return [...this.#members.values()].filter((member) => member.condition === 'linked');
  }

  /** Updates who belongs to the cluster; returns the hosts that do not any more. */
  setMembers(hosts: readonly HostId[], nowMs: number): HostId[] {
    for (const host of hosts) {
      if (host === this.#self || this.#members.has(host)) continue;
      this.#members.set(host, {
        host,
        heardAtMs: null,
        linkedAtMs: null,
        linkedInstance: null,
        hasClosed: false,
        sinceMs: nowMs,
        condition: 'suspected',
        beat: null,
        list: null,
      });
      this.version += 1;
    }
    const others = hosts.includes(this.#self) ? hosts.length - 1 : hosts.length;
    if (others === this.#members.size) return []; // all of `hosts` are members by now, so there are no others
    const gone = [...this.#members.keys()].filter((host) => !hosts.includes(host));
    for (const host of gone) {
      this.#dropList(host);
      this.#members.delete(host);
      this.version += 1;
    }
    return gone;
  }

  /** Whether this host hears the other one, as its heartbeats tell that host. */
  hears(host: HostId, nowMs: number): boolean {
    const heardAtMs = this.#members.get(host)?.heardAtMs ?? null;
    return heardAtMs !== null && nowMs - heardAtMs < this.#timings.suspectAfterMs;
  }

  heard(from: HostId, beat: Heartbeat, nowMs: number): HeartbeatResult {
    const member = this.#members.get(from);
    if (member === undefined) return { changed: false, answer: false, wantsList: false };
    const answer = !this.hears(from, nowMs);
    const before = member.beat;
    member.beat = beat;
    member.heardAtMs = nowMs;
    member.hasClosed = false;
    if (member.list !== null && member.list.instance !== beat.instance) {
      this.#dropList(from);
      member.list = null; // the daemon was restarted and has not said yet what it runs
      this.version += 1;
    }
    let changed = before === null || !saysTheSame(before, beat);
    if (beat.hearsYou) {
      member.linkedAtMs = nowMs;
      member.linkedInstance = beat.instance;
      if (member.condition !== 'linked') {
        member.condition = 'linked';
        this.#touch(member);
        this.version += 1;
        changed = true;
      }
    }
    return { changed, answer, wantsList: member.list?.version !== beat.listVersion };
  }

  /** The host's kernel ended the session: the host lives, its daemon most likely does not. */
  closed(host: HostId): void {
    const member = this.#members.get(host);
    if (member !== undefined) member.hasClosed = true;
  }

  /** Takes over the list of a host. Returns false if it is not newer than the last one, or the host is no member. */
  listed(from: HostId, list: VmList, nowMs: number): boolean {
    const member = this.#members.get(from);
    if (member === undefined) return false;
    const before = member.list;
    if (before?.instance === list.instance && before.version >= list.version) return false;
    this.#report(from, list.vms, member.list?.vms ?? []);
    member.list = list;
    this.version += 1;
    this.sawList(from, list.vms, nowMs);
    return true;
  }

  /** Remembers who runs what. Also called with this host's own list. */
  sawList(host: HostId, vms: readonly RunningVm[], nowMs: number): void {
    if (host === this.#self) {
      this.#report(host, vms, this.#own);
      this.#own = vms;
    }
    const { added, gone } = difference(this.#listed.get(host) ?? [], vms);
    this.#listed.set(host, vms);
    if (gone.size > 0) this.departures += 1;
    const stood = this.#stood.get(host);
    this.#noteStood(host, vms);
    this.#notePaused(host, vms, nowMs);
    this.#noteEnding(host, vms);
    const hung = this.#hung.get(host);
    this.#noteHung(host, vms, nowMs);
    const here: LastSeen = { host, goneAtMs: null, hasHung: false, hasStood: false };
    for (const vm of added) this.#lastSeen.set(vm, here);
    // The host's daemon was restarted. Meanwhile others may have run, unnoticed, what both its lists have.
    if (this.#restarted.delete(host)) for (const { vm } of vms) this.#lastSeen.set(vm, here);
    // This goes over the list, not over the disputed VMs. Those that a dead host has listed stay disputed: after its
    // failover there may be thousands, and none of them concerns most lists.
    for (const { vm } of this.#disputed.size === 0 ? [] : vms) {
      if (!this.#disputed.has(vm)) continue;
      const hosts = this.#reporters.get(vm) ?? [];
      const isOutdone = hosts.some((one) => this.#claim(vm, one) > this.#claim(vm, host));
      if (hosts.includes(host) && !isOutdone) this.#lastSeen.set(vm, here);
      if (hosts.length <= 1 && (hosts[0] ?? host) === host) this.#disputed.delete(vm);
    }
    for (const vm of gone) {
      const seen = this.#lastSeen.get(vm);
      if (seen?.host === host && seen.goneAtMs === null) {
        const lastSignMs = hung?.get(vm);
        const hasHung = lastSignMs !== undefined;
        const hasStood = stood?.has(vm) === true;
        this.#lastSeen.set(vm, { host, goneAtMs: lastSignMs ?? nowMs, hasHung, hasStood });
      }
    }
  }

  /** Returns the host that runs the VM, of those that list it and are not known to have failed. Of several, one on
   * which the VM is neither paused nor being ended comes first; if there is none, the one with the latest epoch. Of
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

  /** How strong a host's claim to a VM is: the greatest one wins. A VM that is paused or being ended on a host that
   * is cut off stays on that host's list while others have it, so there it only counts by its epoch. */
  #claim(vm: VmId, host: HostId): number {
    const epoch = this.#ending.get(host)?.get(vm) ?? this.#paused.get(host)?.get(vm)?.epoch;
    return epoch ?? Number.POSITIVE_INFINITY;
  }

  /** The host that runs the VM, as `runsOn` says, and what it reports of it. */
  report(vm: VmId): { readonly host: HostId; readonly row: RunningVm } | null {
    const host = this.runsOn(vm);
    const rows = host === null ? [] : (this.#listed.get(host) ?? []);
    const row = rows.find((one) => one.vm === vm);
    return host === null || row === undefined ? null : { host, row };
  }

  /** Since when the VM is paused on the host that lists it; null if it is not paused, or nobody lists it. */
  pausedSince(vm: VmId): number | null {
    const host = this.#paused.size === 0 ? null : this.runsOn(vm);
    return host === null ? null : (this.#paused.get(host)?.get(vm)?.sinceMs ?? null);
  }

  /** The host that lists the VM, and its epoch there, if the VM is paused or being ended on that host; else null. */
  stillOn(vm: VmId): { readonly host: HostId; readonly epoch: Epoch } | null {
    const host = this.#ending.size + this.#paused.size === 0 ? null : this.runsOn(vm);
    if (host === null) return null;
    const epoch = this.#ending.get(host)?.get(vm) ?? this.#paused.get(host)?.get(vm)?.epoch;
    return epoch === undefined ? null : { host, epoch };
  }

  get hasPaused(): boolean {
    return this.#paused.size > 0;
  }

  /** VMs that are paused on any host. */
  paused(): Set<VmId> {
    return new Set([...this.#paused.values()].flatMap((vms) => [...vms.keys()]));
  }

  /** Guests that hang on the hosts that run them. */
  hung(): { readonly host: HostId; readonly row: RunningVm }[] {
    if (this.#hung.size === 0) return []; // the usual case
    const vms = [...this.#hung.values()].flatMap((hung) => [...hung.keys()]);
    return [...new Set(vms)].flatMap((vm) => {
      const report = this.report(vm);
      return report?.row.hung === true ? [report] : [];
    });
  }

  #noteHung(host: HostId, vms: readonly RunningVm[], nowMs: number): void {
    const before = this.#hung.get(host);
    const hung = vms.filter((vm) => vm.hung);
    const { guestSilentAfterMs, guestHungAfterMs } = this.#timings;
    const lastSignMs = nowMs - guestSilentAfterMs - guestHungAfterMs;
    if (hung.length === 0) this.#hung.delete(host);
    else this.#hung.set(host, new Map(hung.map(({ vm }) => [vm, before?.get(vm) ?? lastSignMs])));
  }

  #noteStood(host: HostId, vms: readonly RunningVm[]): void {
    const before = this.#stood.get(host);
    const stood = vms.filter(
      ({ vm, state }) => state === 'paused' || (state === 'stopping' && before?.has(vm) === true),
    );
    if (stood.length === 0) this.#stood.delete(host);
    else this.#stood.set(host, new Set(stood.map(({ vm }) => vm)));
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

  #noteEnding(host: HostId, vms: readonly RunningVm[]): void {
    const ending = vms.filter(({ state }) => state === 'stopping');
    if (ending.length === 0) this.#ending.delete(host);
    else this.#ending.set(host, new Map(ending.map(({ vm, epoch }) => [vm, epoch])));
  }

  /** VMs for which `runsOn` may answer differently than at the last call; null: any VM. */
  takeTouched(): ReadonlySet<VmId> | null {
    const touched = this.#touched;
    this.#touched = new Set();
    return touched;
  }

  /** Nobody calls `takeTouched` any more. */
  forgetTouched(): void {
    this.#touched = null;
  }

  #report(host: HostId, vms: readonly RunningVm[], before: readonly RunningVm[]): void {
    const { added, gone } = difference(before, vms);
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

  #dropList(host: HostId): void {
    this.#restarted.add(host);
    this.#paused.delete(host);
    this.#stood.delete(host);
    this.#ending.delete(host);
    this.#hung.delete(host);
    this.#report(host, [], this.#members.get(host)?.list?.vms ?? []);
  }

  #touch(member: Member): void {
    for (const { vm } of member.list?.vms ?? []) this.#touched?.add(vm);
  }

  lastSeen(vm: VmId): LastSeen | null {
    return this.#lastSeen.get(vm) ?? null;
  }

  forgetVm(vm: VmId): void {
    this.#lastSeen.delete(vm);
  }

  /** Lets silence take effect; returns the members whose condition it changed. */
  expire(nowMs: number): ConditionChange[] {
    const changes: ConditionChange[] = [];
    for (const member of this.#members.values()) {
      const silentMs = nowMs - lastSign(member);
      const condition = this.#conditionAfter(silentMs, member.condition);
      if (condition === member.condition) continue;
      changes.push({ member, before: member.condition });
      member.condition = condition;
      this.#touch(member);
      this.version += 1;
    }
    return changes;
  }

  /** When silence next takes effect if nothing more is heard. */
  nextExpiryMs(): number {
    let next = Number.POSITIVE_INFINITY;
    for (const member of this.#members.values()) {
      if (member.condition === 'failed') continue;
      const { suspectAfterMs, failAfterMs } = this.#timings;
      const after = member.condition === 'linked' ? suspectAfterMs : failAfterMs;
      next = Math.min(next, lastSign(member) + after);
    }
    return next;
  }

  /** Forgives the silence so far. This host stood still, so what it did not hear says nothing about the others. */
  forgive(nowMs: number): void {
    for (const member of this.#members.values()) {
      if (member.condition === 'failed') continue;
      member.sinceMs = nowMs;
      if (member.heardAtMs !== null) member.heardAtMs = nowMs;
      if (member.linkedAtMs !== null) member.linkedAtMs = nowMs;
    }
  }

  /** True once every member has told what it runs, or has been silent long enough to count as failed. */
  isComplete(): boolean {
    return [...this.#members.values()].every(
      (member) => member.condition === 'failed' || member.list !== null,
    );
  }

  #conditionAfter(silentMs: number, before: Condition): Condition {
    // The same sums as in nextExpiryMs, compared with a little slack for rounding.
    if (silentMs + 0.01 >= this.#timings.failAfterMs) return 'failed';
    if (silentMs + 0.01 >= this.#timings.suspectAfterMs)
      return before === 'failed' ? 'failed' : 'suspected';
    return before;
  }
}

/** Returns the VMs that only one of the two lists has. Lists grow at their end and lose one VM at a time, so the
 * beginning and the end that both have are passed over, and the rest is small. (10,000 starts on 64 hosts send 15,000
 * lists of up to 156 VMs, each to 63 hosts.) */
function difference(
  before: readonly RunningVm[],
  after: readonly RunningVm[],
): { readonly added: ReadonlySet<VmId>; readonly gone: ReadonlySet<VmId> } {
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

function lastSign(member: Member): number {
  return member.linkedAtMs ?? member.sinceMs;
}

function saysTheSame(a: Heartbeat, b: Heartbeat): boolean {
  return (
    a.role === b.role &&
    a.master === b.master &&
    a.term === b.term &&
    a.reachable === b.reachable &&
    a.cpus === b.cpus &&
    a.memoryBytes === b.memoryBytes &&
    a.instance === b.instance
  );
}
