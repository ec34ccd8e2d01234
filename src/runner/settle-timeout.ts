// Decides when a QEMU that keeps failing to end a move, a hold or a merge has had enough time. It answers nothing while it
// is paused or drains a stalled disk, so such a time starts the count afresh.

import { mayWaitForCeph, waitsForCeph } from './ceph/stall.ts';
import type { RunnerContext } from './context.ts';
import type { LocalVm } from './local-vms.ts';

const timeoutMs = 60_000;

export class SettleTimeout {
  readonly #context: RunnerContext;
  readonly #entry: LocalVm;
  #sinceMs: number;
  /** Ceph has passed a full probe before the latest attempt. */
  #hasCephAnswered = false;

  constructor(context: RunnerContext, entry: LocalVm) {
    this.#context = context;
    this.#entry = entry;
    this.#sinceMs = context.clock.now();
  }

  /** Whether the timeout has passed. Call it after each failed attempt, with `isExcused` if the failure has another known cause. */
  async hasPassed(isExcused = false): Promise<boolean> {
    const [context, entry] = [this.#context, this.#entry];
    if (!isExcused && entry.guest?.state !== 'paused' && !waitsForCeph(context, entry)) {
      if (context.clock.now() - this.#sinceMs <= timeoutMs) return false;
      if (this.#hasCephAnswered) return true;
      this.#hasCephAnswered = !(await mayWaitForCeph(context, entry));
      if (this.#hasCephAnswered) return false;
    }
    this.#sinceMs = context.clock.now();
    this.#hasCephAnswered = false;
    return false;
  }
}
