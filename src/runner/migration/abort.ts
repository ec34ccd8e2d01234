// The first reason to abort a migration. It interrupts whatever step is awaited.

export class Abort {
  #reason: string | null = null;
  readonly #signalled = Promise.withResolvers<void>();
  readonly signalled = this.#signalled.promise;

  get reason(): string | null {
    return this.#reason;
  }

  /** Returns whether this is the first reason. */
  signal(reason: string): boolean {
    if (this.#reason !== null) return false;
    this.#reason = reason;
    this.#signalled.resolve();
    return true;
  }

  assertNone(): void {
    if (this.#reason !== null) throw new Error(this.#reason);
  }

  /** The step's result. Rejects as soon as there is a reason to abort; the step itself continues. */
  async unless<T>(step: Promise<T>): Promise<T> {
    await Promise.race([step, this.signalled]);
    this.assertNone();
    return step;
  }
}
