// The link between a task and the operation that it runs: a cancellation token one way, and progress the other.

import { HoldfastError } from '../errors.ts';
import type { Rank } from './conflicts.ts';

export interface ControlOptions {
  /** Absent: `user`. */
  readonly rank?: Rank;
  /** The id by which those who wait for the operation can name it. */
  readonly task?: string | undefined;
  /** The operation waits, for a reason such as "it is being backed up (task h1.7f3a)". Null: the wait has ended.
   * `task`: the one whose cancellation would end the wait. */
  readonly onWait?: (reason: string | null, task?: string) => void;
  readonly onBytes?: (doneBytes: number, totalBytes: number) => void;
  /** The operation can no longer be cancelled. */
  readonly onCommit?: (step: string) => void;
}

export class Control {
  readonly rank: Rank;
  readonly task: string | undefined;
  readonly reportWait: NonNullable<ControlOptions['onWait']>;
  readonly reportBytes: (doneBytes: number, totalBytes: number) => void;
  /** Throws unless the operation may begin. It is called when its turn has come, under the VM's lock. */
  precondition: () => void = () => {};
  readonly #onCommit: ControlOptions['onCommit'];
  readonly #listeners: ((reason: HoldfastError) => void)[] = [];
  #cancellation: HoldfastError | null = null;
  #finalStep: string | null = null;

  constructor(options: ControlOptions = {}) {
    this.rank = options.rank ?? 'user';
    this.task = options.task;
    this.reportWait = options.onWait ?? (() => {});
    this.reportBytes = options.onBytes ?? (() => {});
    this.#onCommit = options.onCommit;
  }

  /** The error that the operation is to end with; null while it is wanted. */
  get cancellation(): HoldfastError | null {
    return this.#cancellation;
  }

  /** Throws `conflict`, which names the step, if it is too late. Without `why`, a user has asked. */
  cancel(why?: string): void {
    if (this.#finalStep !== null) {
      const text = `It can no longer be cancelled: ${this.#finalStep}`;
      throw new HoldfastError('conflict', text, { hint: '' });
    }
    if (this.#cancellation !== null) return;
    const details = why === undefined ? ({ kind: 'cancelled-by-user' } as const) : undefined;
    const reason = new HoldfastError('stopped', why ?? 'it was cancelled', { hint: '', details });
    this.#cancellation = reason;
    for (const listener of this.#listeners.splice(0)) listener(reason);
  }

  /** Calls the listener at once if the operation is cancelled already. */
  onCancel(listener: (reason: HoldfastError) => void): void {
    if (this.#cancellation === null) this.#listeners.push(listener);
    else listener(this.#cancellation);
  }

  /** The control of one step of the work. Its point of no return is not that of the whole. */
  step(onBytes = this.reportBytes): Control {
    const { rank, task, reportWait: onWait } = this;
    const step = new Control({ rank, task, onWait, onBytes });
    this.onCancel(({ message, details }) => {
      if (step.#finalStep === null) step.cancel(details === undefined ? message : undefined);
    });
    return step;
  }

  assertWanted(): void {
    if (this.#cancellation !== null) throw this.#cancellation;
  }

  /** Passes the point of no return, or throws. `step` is a clause such as "the disk has begun to grow". */
  commit(step: string): void {
    this.assertWanted();
    this.#finalStep = step;
    this.#onCommit?.(step);
  }
}

/** The VM has left this host or has stopped while an operation waited for it. Nothing was done, so the request can be
 * checked and placed again. */
export class VmMoved extends HoldfastError {
  constructor() {
    super('conflict', 'it has moved or stopped meanwhile', { hint: 'Run the command again.' });
  }
}

export function hasVmMoved(error: unknown): boolean {
  return error instanceof VmMoved || (error instanceof Error && hasVmMoved(error.cause));
}
