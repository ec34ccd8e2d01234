// The monitor finds VMs that should run and do not, by comparing the protection states with what the agents of the
// partition report. The master remembers every state that it has read, even if the object becomes inaccessible later.
// For objects that it never reached, it uses the last known state in its directory. A comparison covers only the VMs
// that have changed, because there may be 10,000. Every few seconds it covers all, so that no change is missed
// permanently.

import { sizingOf } from '../../model/ha/footprint.ts';
import type { Attempts } from '../../model/ha/restart.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import { type HaRules, rulesOf } from '../../model/vm/vm.ts';
import type { HaContext } from '../context.ts';
import type { Candidate, Failure } from '../failover/candidate.ts';
import { haLimits } from '../limits.ts';
import type { Membership } from '../membership/membership.ts';
import { placeable } from '../placement/placement.ts';
import type { HaState } from '../view/protection-view.ts';
import type { VmAccess } from '../view/vm-access.ts';
import { Dependencies } from './dependencies.ts';

interface MonitorOptions extends Pick<HaContext, 'self' | 'membership'> {
  readonly vmAccess: VmAccess;
  readonly isDraining: (host: HostId) => boolean;
  /** Whether a host that is silent on the HA network is up. The default is whether the storage network reaches it. */
  readonly isUp?: (host: HostId) => boolean;
  /** The only targets that may restart a paused guest; null: any. */
  readonly takersOf?: (vm: VmId) => readonly HostId[] | null;
  /** Called with the attempts that were read from a VM's record. */
  readonly onAttempts: (vm: VmId, attempts: Attempts, state: HaState) => void;
}

export class Monitor {
  readonly dependencies: Dependencies;
  readonly #options: MonitorOptions;
  readonly #membership: Membership;
  readonly #isUp: (host: HostId) => boolean;
  readonly #takersOf: (vm: VmId) => readonly HostId[] | null;
  readonly #known = new Map<VmId, HaState>();
  /** VMs in `#known` whose namespace objects have been inaccessible ever since this master was elected. */
  readonly #lastKnownOnly = new Set<VmId>();
  /** Protected VMs that no host reports as running. */
  #missing = new Set<VmId>();
  /** VMs to check in the next comparison, mostly because their states were read since the last one. */
  #changed = new Set<VmId>();
  /** Paused VMs whose objects others can reach, and since when. */
  #reached = new Map<VmId, number>();
  #comparedAllAtMs = Number.NEGATIVE_INFINITY;
  #watchedAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: MonitorOptions) {
    this.#options = options;
    this.#membership = options.membership;
    this.#isUp = options.isUp ?? ((host) => options.vmAccess.reaches(host));
    this.#takersOf = options.takersOf ?? (() => null);
    this.dependencies = new Dependencies(
      (vm) => options.membership.vms.report(vm),
      (vm) => this.#runsElsewhere(vm),
    );
  }

  /** Reads the protection states of all VMs, or of these, and merges them into what is known. Returns the number of
   * values that were read from accessible objects. */
  readStates(vms: readonly VmId[] | null = null): number {
    const { current, lastKnown } = this.#options.vmAccess.states(vms);
    for (const vm of vms ?? current.keys()) {
      const state = current.get(vm);
      if (state === undefined) continue;
      this.#lastKnownOnly.delete(vm);
      this.#remember(vm, state);
      if (state.attempts !== undefined) this.#options.onAttempts(vm, state.attempts, state);
    }
    for (const vm of vms ?? lastKnown.keys()) {
      const state = lastKnown.get(vm);
      // What was read while the object was accessible may be newer than this: a proxy agent may have reported it.
      if (state === undefined || (this.#known.has(vm) && !this.#lastKnownOnly.has(vm))) continue;
      this.#lastKnownOnly.add(vm);
      this.#remember(vm, state);
    }
    return current.size;
  }

  #remember(vm: VmId, state: HaState): void {
    this.#known.set(vm, state);
    this.dependencies.update(vm, state);
    this.#changed.add(vm);
  }

  /** Forgets a VM that was removed. Should it come back, so does its metadata. */
  #forget(vm: VmId): void {
    this.#known.delete(vm);
    this.#lastKnownOnly.delete(vm);
    this.dependencies.update(vm, null);
    this.#membership.vms.forgetVm(vm);
  }

  /** The state that was last read of the VM; null: none was. */
  state(vm: VmId): HaState | null {
    return this.#known.get(vm) ?? null;
  }

  /** Returns the VMs that are to be started. */
  compare(nowMs: number): Candidate[] {
    this.#findMissing(nowMs);
    const candidates: Candidate[] = [];
    // Read their states again. When a VM is powered off, the list without it may arrive before the update of its
    // record.
    if (this.#missing.size > 0) this.readStates([...this.#missing]);
    for (const vm of this.#missing) {
      const state = this.#known.get(vm) as HaState;
      if (!state.protected) {
        this.#missing.delete(vm);
        continue;
      }
      const view = this.#options.vmAccess.vm(vm);
      if (view === null) {
        this.#missing.delete(vm);
        this.#forget(vm);
        continue;
      }
      const { requires, specVersion, epoch } = state;
      const needs = { ...sizingOf(state), requires, specVersion, epoch };
      const failure = this.#failureOf(vm, view.lock.holder, nowMs);
      const own = placeable(rulesOf(state), this.#membership);
      const rules = confined(own, failure.isCutOff ? this.#takersOf(vm) : null);
      const isLastKnown = this.#lastKnownOnly.has(vm);
      candidates.push({ vm, name: view.name, ...needs, ...rules, ...failure, isLastKnown });
    }
    return candidates;
  }

  /** True if the host that holds the VM's lock is silent on the HA network, but up. */
  #runsElsewhere(vm: VmId): boolean {
    const holder = this.#options.vmAccess.vm(vm)?.lock.holder ?? null;
    if (holder === null || this.#membership.member(holder)?.condition !== 'failed') return false;
    return this.#isUp(holder);
  }

  #findMissing(nowMs: number): void {
    this.#watchPaused(nowMs);
    const touched = this.#membership.vms.takeTouched();
    const isFull = nowMs - this.#comparedAllAtMs >= haLimits.slowPollMs;
    if (touched === null || isFull) {
      this.#comparedAllAtMs = nowMs;
      this.#missing = new Set();
      for (const [vm, state] of this.#known) {
        if (!state.protected && this.#options.vmAccess.vm(vm) === null) this.#forget(vm);
        else this.#check(vm);
      }
    } else {
      for (const vm of touched) this.#check(vm);
      for (const vm of this.#changed) this.#check(vm);
    }
    this.#changed = new Set();
  }

  /** Tracks which paused VMs have objects that other hosts can reach. If such a VM stays paused for a while, its host
   * cannot reach or open the objects, and is unlikely to soon. */
  #watchPaused(nowMs: number): void {
    if (nowMs - this.#watchedAtMs < haLimits.reportPollMs) return;
    this.#watchedAtMs = nowMs;
    const before = this.#reached;
    const paused = [...this.#membership.vms.paused()];
    if (paused.length === 0 && before.size === 0) return;
    const access = this.#options.vmAccess.accessibility(paused);
    const reached = paused.filter((vm) => access.get(vm)?.accessible === true);
    this.#reached = new Map(reached.map((vm) => [vm, before.get(vm) ?? nowMs]));
    for (const vm of [...before.keys(), ...reached]) this.#changed.add(vm);
  }

  /** Since when the VM is paused on a host that is cut off from its objects; null: it is not. */
  #cutOffSince(vm: VmId): number | null {
    const pausedMs = this.#membership.vms.pausedSince(vm);
    if (pausedMs === null || this.#isOrphan(vm)) return null;
    if (this.#takersOf(vm)?.length === 0) return null; // it is left to the master of the preferred site
    // Its objects may have been watched since before this pause: another host, too, may list it as paused, and for much
    // longer.
    const sinceMs = Math.max(pausedMs, this.#reached.get(vm) ?? this.#watchedAtMs);
    return this.#watchedAtMs - sinceMs < haLimits.cutOffGraceMs ? null : pausedMs;
  }

  #check(vm: VmId): void {
    const isGone =
      this.#membership.vms.runsOn(vm) === null ||
      this.#isOrphan(vm) ||
      this.#cutOffSince(vm) !== null;
    const isMissing = this.#known.get(vm)?.protected === true && isGone;
    if (isMissing) this.#missing.add(vm);
    else this.#missing.delete(vm);
  }

  /** True if only an orphaned guest of the VM is listed: its host has paused it, or has powered it off and could not
   * record that, and another host has held the lock since. */
  #isOrphan(vm: VmId): boolean {
    const stopped = this.#membership.vms.stoppedOn(vm);
    const lock = stopped === null ? null : this.#options.vmAccess.vm(vm)?.lock;
    return (
      stopped !== null && lock != null && lock.epoch > stopped.epoch && lock.holder !== stopped.host
    );
  }

  /** Where the VM ran, how it failed, and when its last sign of life was. */
  #failureOf(vm: VmId, holder: HostId | null, nowMs: number): Failure {
    const cutOffMs = this.#cutOffSince(vm);
    if (cutOffMs !== null) {
      const from = this.#membership.vms.runsOn(vm);
      const how = { isCutOff: true, hasHung: false, hasLeaseLapsed: false };
      return { from, failedAtMs: cutOffMs, prefer: null, ...how };
    }
    return { ...this.#lastSignOfLife(vm, holder, nowMs), isCutOff: false };
  }

  #lastSignOfLife(vm: VmId, holder: HostId | null, nowMs: number): Omit<Failure, 'isCutOff'> {
    const seen = this.#membership.vms.lastSeen(vm);
    const isLater = holder !== null && holder !== seen?.host; // it moved to the holder, unseen
    const from = isLater ? holder : (seen?.host ?? null);
    const unknown = { prefer: null, hasHung: false, hasLeaseLapsed: false };
    if (from === null) return { from, failedAtMs: nowMs, ...unknown };
    const member = this.#membership.member(from);
    const isAlive = from === this.#options.self || member?.condition === 'linked';
    const goneAtMs = isLater ? null : (seen?.goneAtMs ?? null);
    if (goneAtMs !== null) {
      // A host that is being emptied shuts its guests down: that is no crash of theirs.
      const prefer = isAlive && !this.#options.isDraining(from) ? from : null;
      const { hasHung = false, hasLeaseLapsed = false } = seen ?? {};
      return {
        from,
        failedAtMs: goneAtMs,
        prefer,
        hasHung,
        hasLeaseLapsed,
        ...(seen?.hasCheckFailed && { hasCheckFailed: true }),
        ...(seen?.isDrilled && { isDrilled: true }),
      };
    }
    const failedAtMs = isAlive ? nowMs : (member?.lastHeartbeatAtMs ?? nowMs);
    return { from, failedAtMs, ...unknown, isUnseen: true };
  }
}

/** The rules with a required affinity that allows no other hosts than these; null changes nothing. */
function confined(rules: HaRules, hosts: readonly HostId[] | null): HaRules {
  if (hosts === null) return rules;
  const { affinity } = rules;
  const allowed = hosts.filter((it) => affinity?.required !== true || affinity.hosts.includes(it));
  return { ...rules, affinity: { hosts: allowed, required: true } };
}
