// The address of an open disk or an export: a worker, and a handle there. While it changes, calls wait in their order.

import type { Handle, WorkerProcedures } from '../procedures.ts';
import type { Worker } from './worker-pool.ts';

type AfterHandle<Name extends keyof WorkerProcedures> =
  Parameters<WorkerProcedures[Name]> extends [Handle, ...infer Rest] ? Rest : never;

export interface Place {
  readonly worker: Worker;
  readonly handle: Handle;
}

export class Seat<At extends Place = Place> {
  at: At;
  #inFlight = 0;
  #waiting: (() => void)[] | null = null;

  constructor(at: At) {
    this.at = at;
  }

  get isIdle(): boolean {
    return this.#inFlight === 0 && this.#waiting === null;
  }

  /** Calls a procedure whose first argument is the handle. */
  call<Name extends keyof WorkerProcedures>(
    name: Name,
    ...rest: AfterHandle<Name>
  ): Promise<Awaited<ReturnType<WorkerProcedures[Name]>>> {
    return this.use(({ worker, handle }) =>
      worker.calls.call(
        name,
        ...([handle, ...rest] as unknown as Parameters<WorkerProcedures[Name]>),
      ),
    );
  }

  /** The address stays as it is until `work` has ended. */
  use<Result>(work: (at: At) => Promise<Result>): Promise<Result> {
    const waiting = this.#waiting;
    if (waiting !== null)
      return new Promise((resolve) => waiting.push(() => resolve(this.use(work))));
    this.#inFlight += 1;
    const result = work(this.at);
    const ended = () => (this.#inFlight -= 1);
    result.then(ended, ended);
    return result;
  }

  /** Call this only while `isIdle`. */
  hold(): void {
    this.#waiting = [];
  }

  resume(at: At = this.at): void {
    const waiting = this.#waiting ?? [];
    this.at = at;
    this.#waiting = null;
    for (const proceed of waiting) proceed();
  }
}
