// Drives a host's part in a rolling operation: one call at a time, whenever the settings change, and every second while
// there is work left.

import { asHoldfastError } from '../../model/errors.ts';
import { pause } from '../../ports/clock.ts';
import type { HostContext } from '../context/host.ts';

const pollMs = 1000;

export class TurnLoop {
  readonly #context: HostContext;
  readonly #order: 'update' | 'networkChange';
  readonly #advance: () => Promise<boolean>;
  #isHurried = false;
  #state: 'idle' | 'working' | 'woken' | 'stopped' = 'idle';

  /** `advance` returns whether to look again without a change of the settings. */
  constructor(
    context: HostContext,
    order: 'update' | 'networkChange',
    advance: () => Promise<boolean>,
  ) {
    this.#context = context;
    this.#order = order;
    this.#advance = advance;
    context.settings.onChange(() => this.#wake());
    context.onStop(() => {
      this.#state = 'stopped';
    });
    this.#wake();
  }

  get isStopped(): boolean {
    return this.#state === 'stopped';
  }

  /** The next call follows without a pause. */
  hurry(): void {
    this.#isHurried = true;
  }

  #wake(): void {
    if (this.#state === 'working') this.#state = 'woken';
    else if (this.#state === 'idle' && this.#context.settings.get(this.#order) !== null)
      void this.#work();
  }

  async #work(): Promise<void> {
    const { clock, log } = this.#context;
    const isWoken = (): boolean => this.#state === 'woken';
    this.#state = 'woken';
    while (isWoken()) {
      await pause(clock, this.#isHurried ? 0 : pollMs);
      this.#isHurried = false;
      if (!isWoken()) return;
      this.#state = 'working';
      const isWorkLeft = await this.#advance().catch((error: unknown) => {
        log.warn(
          `cannot record the progress of this host's turn: ${asHoldfastError(error).message}`,
        );
        return true;
      });
      if (this.#state === 'working') this.#state = isWorkLeft ? 'woken' : 'idle';
    }
  }
}
