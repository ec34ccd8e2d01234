// Keeps a mirror job from losing writes on a QEMU with the defect `mirror-scan` (src/model/qemu/defects.ts).
//
// Such a job records no write until it has scanned its source for allocated clusters. A dirty bitmap of our own tells
// whether the guest wrote meanwhile. If so, the job is cancelled and started again while the processors are stopped. The
// first scan has filled QEMU's cache of tables, so the second is usually short. See docs/internals/protocols/snapshots.md.

import { HoldfastError, isError } from '../../model/errors.ts';
import { hasDefect } from '../../model/qemu/defects.ts';
import { pause } from '../../ports/clock.ts';
import type { GuestAccess } from '../guest-access.ts';
import {
  continueGuest,
  endJob,
  healthyJob,
  type JobName,
  stepTimeoutMs,
  stopBesideJob,
} from '../qmp/block-job.ts';
import { ifRefused, type QmpObject } from '../qmp/qmp.ts';
import { guestFailed } from '../run-files.ts';

const name = 'mirror-scan';
/** Only whether a bit is set matters. */
const granularity = 2 ** 30;
const pollMs = 5;
/** For the second scan. It is less than `guestSilentAfter`. */
const maxPauseMs = 10_000;
/** These drivers report every byte as allocated, so the scan marks all that was written during it. */
const denseDrivers: readonly string[] = ['nbd', 'raw', 'rbd'];

export interface MirrorJob extends JobName {
  /** The node that the guest writes to, and its driver. */
  readonly source: { readonly node: string; readonly driver: string };
  start(): Promise<void>;
}

export class MirrorScan {
  readonly #guest: Pick<GuestAccess, 'qmp' | 'clock' | 'log' | 'vm'>;
  /** Null: this daemon has started no job. */
  #job: MirrorJob | null = null;
  #isSound = false;

  constructor(guest: Pick<GuestAccess, 'qmp' | 'clock' | 'log' | 'vm'>) {
    this.#guest = guest;
  }

  async start(job: MirrorJob): Promise<void> {
    [this.#job, this.#isSound] = [null, false];
    const { version } = this.#guest.qmp();
    const isSafe = denseDrivers.includes(job.source.driver) || !hasDefect(version, 'mirror-scan');
    if (!isSafe) await this.#recordWrites(job);
    await job.start();
    [this.#job, this.#isSound] = [job, isSafe];
  }

  /** Whether the job is known to have missed no write. Until it is, this must be polled. */
  async poll(): Promise<boolean> {
    const job = this.#job;
    if (job === null || this.#isSound) return this.#isSound;
    if (!(await this.#hasScanned(job))) return false;
    if (await this.#wasWritten(job)) {
      this.#job = null;
      // The caller would poll again after a timeout, and nobody knows then which job it finds.
      await this.#repeatWhileStopped(job).catch((error: unknown) => {
        throw isError(error, 'timeout')
          ? guestFailed(`${job.what} has failed: ${(error as Error).message}`)
          : error;
      });
    }
    [this.#job, this.#isSound] = [job, true];
    await this.#endRecording(job);
    return true;
  }

  /** Must precede the completion of the job. */
  assertSound(): void {
    if (!this.#isSound) throw guestFailed('it is not known that the copy has all writes');
  }

  async #repeatWhileStopped(job: MirrorJob): Promise<void> {
    const { qmp, clock, log, vm } = this.#guest;
    let stoppedAtMs: number;
    try {
      // In this order because of the defect `mirror-exit`.
      await stopBesideJob(qmp, clock, job);
      stoppedAtMs = clock.now();
      await endJob(qmp, clock, job.id, job.what, 'cancel');
      await this.#recordWrites(job);
      await job.start();
      while (!(await this.#hasScanned(job))) {
        if (clock.now() - stoppedAtMs > maxPauseMs) throw tooSlow(job);
        await pause(clock, pollMs);
      }
      if (await this.#wasWritten(job)) {
        throw guestFailed(`${job.what} has failed: the guest was resumed too early`);
      }
    } finally {
      await continueGuest(qmp(), stepTimeoutMs);
    }
    const pausedMs = Math.round(clock.now() - stoppedAtMs);
    log.info(`${vm} was paused for ${pausedMs} ms, or its QEMU would lose writes in ${job.what}`);
  }

  /** The job reports a total only when it records writes. */
  async #hasScanned({ id, what }: MirrorJob): Promise<boolean> {
    const job = await healthyJob(this.#guest.qmp(), id, what);
    return Number(job['total-progress']) > 0 || job['status'] === 'ready';
  }

  async #recordWrites(job: MirrorJob): Promise<void> {
    await this.#endRecording(job);
    const bitmap = { node: job.source.node, name, granularity };
    await this.#guest.qmp().execute('block-dirty-bitmap-add', bitmap, stepTimeoutMs);
  }

  /** A bitmap that a dead daemon has left behind costs a few bytes, and is not migrated. */
  async #endRecording({ source: { node } }: MirrorJob): Promise<void> {
    const qmp = this.#guest.qmp();
    await qmp.execute('block-dirty-bitmap-remove', { node, name }, stepTimeoutMs).catch(ifRefused);
  }

  /** A write sets its bit below the job's filter, and so before the job can miss it. */
  async #wasWritten({ source }: MirrorJob): Promise<boolean> {
    const qmp = this.#guest.qmp();
    const nodes = await qmp.execute('query-named-block-nodes', { flat: true }, stepTimeoutMs);
    const node = (nodes as QmpObject[]).find((one) => one['node-name'] === source.node);
    const bitmaps = (node?.['dirty-bitmaps'] ?? []) as readonly QmpObject[];
    return bitmaps.find((one) => one['name'] === name)?.['count'] !== 0;
  }
}

function tooSlow({ what }: MirrorJob): HoldfastError {
  const text = `its QEMU loses writes in ${what} unless the guest is paused, and the pause would exceed ${maxPauseMs / 1000} s`;
  const hint = 'Update QEMU and migrate the VM, or try again while the VM is off.';
  return new HoldfastError('guest-failed', text, { hint, details: { kind: 'pause-too-long' } });
}
