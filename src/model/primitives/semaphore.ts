// A counting semaphore: at most so many pieces of work run at a time, and the others wait in the order of their calls.

/** What an operation's `Control` offers. The listener is called at once if the cancellation has already happened. */
export interface Cancellation {
  onCancel(listener: (reason: Error) => void): void;
}

export class Semaphore {
  readonly #permits: number;
  readonly #waiting = new Set<() => void>();
  #running = 0;

  constructor(permits: number) {
    this.#permits = permits;
  }

  /** How many pieces of work run or wait. */
  get pending(): number {
    return this.#running + this.#waiting.size;
  }

  /** The work begins after this call has returned, and its failure does not affect other work. A cancellation rejects
   * work that still waits. Work that has its permit keeps it until it ends. */
  run<Result>(work: () => Promise<Result>, cancellation?: Cancellation): Promise<Result> {
    let hasPermit = false;
    const result = new Promise<void>((resolve, reject) => {
      const grant = (): void => {
        hasPermit = true;
        resolve();
      };
      this.#waiting.add(grant);
      cancellation?.onCancel((reason) => this.#waiting.delete(grant) && reject(reason));
    }).then(work);
    const release = (): void => {
      if (hasPermit) this.#running -= 1;
      this.#grantNext();
    };
    result.then(release, release);
    this.#grantNext();
    return result;
  }

  #grantNext(): void {
    const [grant] = this.#waiting;
    if (grant === undefined || this.#running >= this.#permits) return;
    this.#waiting.delete(grant);
    this.#running += 1;
    grant();
  }
}
