// Restarts the daemon after its store has failed, as soon as that can help. A failed store is not used any more: only
// the next start finds out which of the last writes are on the disk. If the cause may be transient (no space, a device
// error), the restart is requested once the device accepts writes again, without waiting for an operator. A damaged
// store is recreated as soon as an operator has emptied it.

import type { HoldfastError } from '../model/errors.ts';
import type { LocalDisk } from '../ports/disk.ts';
import { tryDevice } from '../ports/disk-calls.ts';
import type { Jobs } from '../ports/jobs.ts';
import type { Log } from '../ports/log.ts';
import { scrubFile } from '../storage/component/scrub/position.ts';
import { generationFile } from '../storage/devices/generation.ts';
import { storeFolder } from '../storage/devices/open.ts';
import { probeDevice } from '../storage/devices/pooled-device.ts';
import { endNoteFile } from '../storage/journal/end-note.ts';
import { assertReadable } from '../storage/journal/readable.ts';

const pollEveryMs = 5000;
/** Minimum time between two starts, so that a flapping device does not cause a restart loop. */
const minUptimeMs = 15_000;

export function watchFailedStore(options: {
  readonly jobs: Jobs;
  readonly disk: LocalDisk;
  readonly log: Log;
  /** Returns why the store is not used, or null if it is. */
  readonly failure: () => HoldfastError | null;
  readonly restart: (reason: string) => void;
}): void {
  const { jobs, disk, log } = options;
  const startedAtMs = jobs.clock.now();
  jobs.start('failed-store', { intervalMs: pollEveryMs, atTick: true, run: poll });

  async function poll(): Promise<'idle' | undefined> {
    const failure = options.failure();
    if (failure === null || jobs.clock.now() - startedAtMs < minUptimeMs) return undefined;
    try {
      await assertUsable(failure);
    } catch (error) {
      log.debug(`the device of the store does not work yet: ${String(error)}`);
      return undefined;
    }
    if (!jobs.isStopped)
      options.restart(`its store had failed (${failure.message}) and works again`);
    return 'idle';
  }

  function assertUsable({ code }: HoldfastError): Promise<void> {
    // An existing store needs no free space to be opened, and what fills the device can go only once the store is open.
    // A single block that cannot be read would make every start fail.
    if (code === 'disk-error')
      return probeDevice(disk).then(() => assertReadable(disk, storeFolder));
    return code === 'disk-full' ? tryDevice(disk) : assertEmptied(disk);
  }
}

async function assertEmptied(disk: LocalDisk): Promise<void> {
  // The generation file is ignored. Another device's generation means nothing for a new device, and the file may have
  // been written since the device was emptied. The same goes for the scrub's position and the journal's end note.
  const ignored = [generationFile, scrubFile, endNoteFile(storeFolder)];
  const left = (await disk.list('')).find((name) => !ignored.includes(name));
  if (left !== undefined) throw new Error(`${left} is still there`);
}
