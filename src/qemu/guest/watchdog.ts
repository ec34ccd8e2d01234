// Kills a QEMU that hangs while it starts or exits. The guard then reports the exit as usual.

import type { Timer } from '../../ports/clock.ts';
import type { GuestProcess, GuestProcessOptions } from './process.ts';

/** How long QEMU may take to respond for the first time. On a loaded machine its start takes seconds. */
export const startTimeoutMs = 30_000;
/** How long QEMU may take to exit after it has announced its shutdown. QEMU 7.2 never exits if a command was in flight
 * at that moment: it waits for its own monitor (`monitor_cleanup`). */
const exitTimeoutMs = 10_000;

export interface WatchdogOptions
  extends Pick<GuestProcessOptions, 'name' | 'clock' | 'log' | 'freeingMs' | 'isReleased'> {
  readonly process: GuestProcess;
  /** See `pinningMs`. */
  readonly pinningMs: number;
  killing(evidence: string): void;
}

export class QemuWatchdog {
  /** QEMU has not responded since it was started. */
  isStarting = false;
  readonly #options: WatchdogOptions;
  #startTimer: Timer | null = null;

  constructor(options: WatchdogOptions) {
    this.#options = options;
  }

  /** Gives a starting QEMU `startTimeoutMs` from now to respond. A paused one is spared; call this again on resume. */
  watchStart(): void {
    if (!this.isStarting) return;
    const { clock, process, pinningMs } = this.#options;
    this.cancelStart();
    this.#startTimer = clock.after(startTimeoutMs + pinningMs, () => {
      if (this.isStarting && process.state === 'running') this.#kill('during startup');
    });
  }

  cancelStart(): void {
    this.#startTimer?.cancel();
  }

  /** QEMU has announced its shutdown. The guest is down and its disks are flushed, so a kill loses nothing. */
  watchExit(lingersForMs = 0): void {
    this.#options.clock.after(lingersForMs + exitTimeoutMs + this.#options.freeingMs(), () =>
      this.#kill('during shutdown'),
    );
  }

  #kill(when: string): void {
    const { name, log, process, isReleased } = this.#options;
    if (isReleased() || process.state === 'exited') return;
    log.warn(`QEMU hangs ${when}; killing it`, { vm: name });
    this.#options.killing(`its QEMU hangs ${when}`);
    process.guard?.kill().catch((error: unknown) => {
      log.error(`cannot kill QEMU, which hangs ${when}`, { vm: name, error: String(error) });
    });
  }
}
