// Follows the status of one migration in QEMU, on either side. Events report a change at once; polling makes up for
// those that were lost with a monitor connection.

import { aboutVm, type HoldfastError } from '../../model/errors.ts';
import type { TransferProgress } from '../../model/ha/migration.ts';
import type { GuestAccess } from '../guest-access.ts';
import { type QmpClient, type QmpObject, textOf } from '../qmp/qmp.ts';
import { guestFailed } from '../run-files.ts';

const pollMs = 250;
const failures: readonly string[] = ['failed', 'cancelling', 'cancelled'];

export interface StatusOptions extends Pick<GuestAccess, 'vm' | 'clock'> {
  /** Null while the guest is paused or its monitor is not connected. */
  qmp(): QmpClient | null;
}

export function setCapabilities(qmp: QmpClient, states: Record<string, boolean>): Promise<unknown> {
  const capabilities = Object.entries(states).map(([capability, state]) => ({ capability, state }));
  return qmp.execute('migrate-set-capabilities', { capabilities });
}

export class MigrationStatus {
  readonly #options: StatusOptions;
  readonly #reached = new Set<string>();
  readonly #waiters = new Set<() => void>();
  #failure: HoldfastError | null = null;
  #isPolling = false;
  #progress: TransferProgress = {
    totalBytes: 0,
    sentBytes: 0,
    remainingBytes: 0,
    bytesPerSecond: 0,
    throttlePercent: 0,
  };

  constructor(options: StatusOptions) {
    this.#options = options;
  }

  hasReached(status: string): boolean {
    return this.#reached.has(status);
  }

  /** Takes the status of a MIGRATION event. */
  report(status: string, reason = 'QEMU gave no reason'): void {
    if (failures.includes(status))
      return this.fail(status === 'failed' ? reason : 'it was aborted');
    this.#reached.add(status);
    for (const wake of [...this.#waiters]) wake();
  }

  /** Rejects all present and future waits. The first reason stays. */
  fail(reason: string): void {
    const { vm } = this.#options;
    this.#failure ??= guestFailed(aboutVm(vm, reason, `The migration of VM ${vm} failed`));
    for (const wake of [...this.#waiters]) wake();
  }

  assertAlive(): void {
    if (this.#failure !== null) throw this.#failure;
  }

  until(status: string): Promise<void> {
    return new Promise((resolve, reject) => {
      const check = (): void => {
        if (this.#failure === null && !this.#reached.has(status)) return;
        this.#waiters.delete(check);
        if (this.#failure === null) resolve();
        else reject(this.#failure);
      };
      this.#waiters.add(check);
      check();
      this.#pollLater();
    });
  }

  /** On the target. QEMU 10 completes even if a multifd channel has failed, and only notes the error. */
  async assertIntact(qmp: QmpClient): Promise<void> {
    const { 'error-desc': error } = (await qmp.execute('query-migrate')) as QmpObject;
    if (typeof error === 'string') this.fail(error);
    this.assertAlive();
  }

  /** The latest figures that QEMU has reported. */
  async progress(): Promise<TransferProgress> {
    await this.#query();
    this.assertAlive();
    return this.#progress;
  }

  #pollLater(): void {
    if (this.#isPolling || this.#waiters.size === 0) return;
    this.#isPolling = true;
    this.#options.clock.after(pollMs, () => {
      void this.#query().then(() => {
        this.#isPolling = false;
        this.#pollLater();
      });
    });
  }

  async #query(): Promise<void> {
    if (this.#failure !== null) return;
    // QEMU does not answer while it flushes the guest's disks, which is no failure.
    const asked = this.#options.qmp()?.execute('query-migrate');
    const info = (await asked?.catch(() => undefined)) as QmpObject | undefined;
    if (info === undefined) return;
    const ram = info['ram'] as Readonly<Record<string, number>> | undefined;
    if (ram !== undefined) {
      this.#progress = {
        totalBytes: ram['total'] ?? 0,
        sentBytes: ram['transferred'] ?? 0,
        remainingBytes: ram['remaining'] ?? 0,
        bytesPerSecond: Math.max(0, Math.round(((ram['mbps'] ?? 0) * 1e6) / 8)),
        throttlePercent: Number(info['cpu-throttle-percentage'] ?? 0),
        passes: Math.max(0, (ram['dirty-sync-count'] ?? 0) - 1),
      };
    }
    this.report(textOf(info['status'], 'none'), textOf(info['error-desc'], 'QEMU gave no reason'));
  }
}
