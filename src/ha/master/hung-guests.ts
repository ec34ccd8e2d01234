// VM monitoring: restarts guests that hang on live hosts. The master orders the host to kill the guest, which then
// counts as a guest that exited, and the failover machine restarts it. It does so only where that helps: the VM is
// protected, its rules allow it, its objects are accessible, and it was not restarted too often already. A hung guest
// that is left alone does no harm, whereas killing one needlessly loses its user's work. A guest whose service check
// keeps failing counts as hung if its VM has opted in.

import type { ProtectionState } from '../../model/ha/protection.ts';
import type { Epoch, HostId, VmId } from '../../model/ids.ts';
import type { RunningVm } from '../../runner/api.ts';
import { haLimits } from '../limits.ts';
import type { Report } from './dependencies.ts';

export interface HungWorld {
  /** Guests that hang, as reported by the hosts that run them. */
  hung(): readonly Report[];
  state(vm: VmId): ProtectionState | null;
  isAccessible(vm: VmId): boolean;
}

export interface HungGuest extends Pick<RunningVm, 'vm' | 'name' | 'epoch'> {
  readonly host: HostId;
}

interface History {
  /** When guests of this VM were killed because they hung. */
  killedAtMs: number[];
  /** The VM's host is not asked again before this time. */
  askAtMs: number;
  /** The epoch of the last guest that was reported as not being restarted. */
  reportedEpoch: Epoch | null;
}

export class HungGuests {
  readonly #world: HungWorld;
  /** Called when a guest hangs again and is not restarted any more. */
  readonly #onGivenUp: (vm: HungGuest, text: string) => void;
  readonly #histories = new Map<VmId, History>();
  #nextWakeMs = Number.POSITIVE_INFINITY;

  constructor(world: HungWorld, onGivenUp: (vm: HungGuest, text: string) => void) {
    this.#world = world;
    this.#onGivenUp = onGivenUp;
  }

  /** Returns the guests that their hosts must be ordered to kill. */
  advance(nowMs: number): HungGuest[] {
    this.#nextWakeMs = Number.POSITIVE_INFINITY;
    for (const [vm, { killedAtMs, askAtMs }] of this.#histories) {
      const lastMs = Math.max(askAtMs, ...killedAtMs);
      if (nowMs - lastMs >= haLimits.hungWindowMs) this.#histories.delete(vm);
    }
    return this.#world.hung().flatMap((report) => this.#check(report, nowMs) ?? []);
  }

  /** The host has killed the guest, or it refused to, or did not answer. */
  answered(vm: VmId, isKilled: boolean, nowMs: number): void {
    const history = this.#histories.get(vm);
    if (history === undefined) return;
    history.askAtMs = nowMs + haLimits.hungRetryMs;
    if (isKilled) history.killedAtMs.push(nowMs);
  }

  nextWakeMs(): number {
    return this.#nextWakeMs;
  }

  #check({ host, row }: Report, nowMs: number): HungGuest | null {
    const { vm, name, epoch } = row;
    const state = this.#world.state(vm);
    if (row.state !== 'running' || state?.protected !== true) return null;
    const isCertain = row.serviceFailedForMs !== undefined || row.isDownAfterPanic === true;
    if (state.whenHung === 'leave' && !isCertain) return null;
    const history = this.#historyOf(vm, nowMs);
    if (nowMs < history.askAtMs) {
      this.#wakeAt(history.askAtMs);
      return null;
    }
    const [first] = history.killedAtMs;
    if (history.killedAtMs.length >= haLimits.hungRestarts && first !== undefined) {
      this.#wakeAt(first + haLimits.hungWindowMs);
      if (history.reportedEpoch === epoch) return null;
      history.reportedEpoch = epoch;
      const often = `it was restarted after ${history.killedAtMs.length} ${row.hung ? 'hangs' : 'failures'} within an hour`;
      this.#onGivenUp(
        { vm, name, host, epoch },
        `VM ${name} ${row.hung ? 'is hung' : 'fails its service check'} and will not be restarted: ${often}`,
      );
      return null;
    }
    // An inaccessible VM could not be restarted. When its objects change, it is checked again.
    if (!this.#world.isAccessible(vm)) return null;
    history.askAtMs = Number.POSITIVE_INFINITY; // until the host has answered
    return { vm, name, host, epoch };
  }

  #historyOf(vm: VmId, nowMs: number): History {
    const history = this.#histories.getOrInsert(vm, {
      killedAtMs: [],
      askAtMs: 0,
      reportedEpoch: null,
    });
    history.killedAtMs = history.killedAtMs.filter((atMs) => nowMs - atMs < haLimits.hungWindowMs);
    return history;
  }

  #wakeAt(atMs: number): void {
    this.#nextWakeMs = Math.min(this.#nextWakeMs, atMs);
  }
}
