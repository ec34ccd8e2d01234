// What the master does about guests that hang on living hosts. It has their hosts end them, so that they count as
// guests that ended by themselves, and the failover machine starts them again. It asks only where that helps: the VM is
// protected, its rules allow it, its objects can be reached, and it was not done too often already. A guest that hangs
// does no harm while it is left alone. Ending one for nothing loses what its user was doing.

import type { Epoch, HostId, VmId } from '../../model/ids.ts';
import type { ProtectionState } from '../../model/protection.ts';
import { haLimits } from '../limits.ts';
import type { Report } from './dependencies.ts';

export interface HungWorld {
  /** Guests that hang, as reported by the hosts that run them. */
  hung(): readonly Report[];
  state(vm: VmId): ProtectionState | null;
  isAccessible(vm: VmId): boolean;
}

export interface HungGuest {
  readonly vm: VmId;
  readonly name: string;
  readonly host: HostId;
  readonly epoch: Epoch;
}

interface History {
  /** When guests of this VM were ended because they hung. */
  endedAtMs: number[];
  /** The VM's host is not asked again before this time. */
  askAtMs: number;
  /** The epoch of the guest that was last reported as left alone. */
  toldEpoch: Epoch | null;
}

export class HungGuests {
  readonly #world: HungWorld;
  /** Called when a guest hangs once more and is left alone. */
  readonly #onLeft: (vm: HungGuest, text: string) => void;
  readonly #histories = new Map<VmId, History>();
  #nextWakeMs = Number.POSITIVE_INFINITY;

  constructor(world: HungWorld, onLeft: (vm: HungGuest, text: string) => void) {
    this.#world = world;
    this.#onLeft = onLeft;
  }

  /** Returns the guests that their hosts must be told to end. */
  advance(nowMs: number): HungGuest[] {
    this.#nextWakeMs = Number.POSITIVE_INFINITY;
    for (const [vm, { endedAtMs, askAtMs }] of this.#histories) {
      const lastMs = Math.max(askAtMs, ...endedAtMs);
      if (nowMs - lastMs >= haLimits.hungWindowMs) this.#histories.delete(vm);
    }
    return this.#world.hung().flatMap((report) => this.#look(report, nowMs) ?? []);
  }

  /** The host has ended the guest, or it refused to, or did not answer. */
  answered(vm: VmId, isEnded: boolean, nowMs: number): void {
    const history = this.#histories.get(vm);
    if (history === undefined) return;
    history.askAtMs = nowMs + haLimits.hungRetryMs;
    if (isEnded) history.endedAtMs.push(nowMs);
  }

  nextWakeMs(): number {
    return this.#nextWakeMs;
  }

  #look({ host, row }: Report, nowMs: number): HungGuest | null {
    const { vm, name, epoch } = row;
    const state = this.#world.state(vm);
    if (row.state !== 'running' || state?.protected !== true || state.whenHung === 'leave') {
      return null;
    }
    const history = this.#historyOf(vm, nowMs);
    if (nowMs < history.askAtMs) {
      this.#wakeAt(history.askAtMs);
      return null;
    }
    const [first] = history.endedAtMs;
    if (history.endedAtMs.length >= haLimits.hungRestarts && first !== undefined) {
      this.#wakeAt(first + haLimits.hungWindowMs);
      if (history.toldEpoch === epoch) return null;
      history.toldEpoch = epoch;
      const often = `it was restarted for that ${history.endedAtMs.length} times within an hour`;
      this.#onLeft({ vm, name, host, epoch }, `${name} hangs, and is left alone: ${often}.`);
      return null;
    }
    // A VM that is not accessible could not be started again. News of its objects brings a turn that looks at it again.
    if (!this.#world.isAccessible(vm)) return null;
    history.askAtMs = Number.POSITIVE_INFINITY; // until the host has answered
    return { vm, name, host, epoch };
  }

  #historyOf(vm: VmId, nowMs: number): History {
    const history = this.#histories.get(vm) ?? { endedAtMs: [], askAtMs: 0, toldEpoch: null };
    this.#histories.set(vm, history);
    history.endedAtMs = history.endedAtMs.filter((atMs) => nowMs - atMs < haLimits.hungWindowMs);
    return history;
  }

  #wakeAt(atMs: number): void {
    this.#nextWakeMs = Math.min(this.#nextWakeMs, atMs);
  }
}
