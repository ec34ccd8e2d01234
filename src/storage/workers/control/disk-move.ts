// Moves an exported disk to another worker (docs/internals/protocols/workers.md, "Moving a disk"). To the disk protocol
// this is a writer that flushes and closes, and a new one that opens. The clients keep their sockets.

import { layoutComponents } from '../../../model/disk-copies.ts';
import { isError } from '../../../model/errors.ts';
import { pause, settlesWithin } from '../../../ports/clock.ts';
import type { DiskRequest } from '../../disk/open-disk.ts';
import type { ExportOptions } from '../../export/data-plane.ts';
import type { GapSource } from '../../export/disk-gaps.ts';
import { type ExportStatus, maxHoldMs } from '../procedures.ts';
import type { Opening, RemoteDisk } from './remote-disk.ts';
import type { Seat } from './seat.ts';
import type { Worker } from './worker-pool.ts';

/** Includes the start of the worker, and the flush of all that the guest has left in the page cache. */
const maxPrepareMs = 20_000;
const maxFlushes = 4;
const reopenMs = 250;

export interface RemoteExport {
  readonly seat: Seat;
  options: ExportOptions;
  status: ExportStatus;
  gaps?: GapSource | undefined;
  /** Null while it is parked, and once it is closed. */
  disk: RemoteDisk | null;
}

export interface DiskMove {
  readonly exported: RemoteExport;
  readonly disk: RemoteDisk;
  readonly to: Worker;
  /** Whether this host still has the lock under which the disk was opened. */
  isLocked(): boolean;
  /** Whether no overlay is open beside it. A chain needs one worker. */
  isAlone(): boolean;
  open(options: DiskRequest): [Opening, opened: Promise<void>];
  /** From now on the opening has no lease, cannot change the record, and is not heard. */
  revoke(opening: Opening): void;
}

/** Resolves to the time for which requests were held. Null: the disk stays where it is, or was closed. */
export async function moveDisk(move: DiskMove): Promise<number | null> {
  const { exported, disk, to } = move;
  const from = disk.seat.at;
  const { clock, probe, object } = from.options;
  const prepared = prepare(move).catch(() => false);
  if (!(await settlesWithin(clock, maxPrepareMs, prepared)) || !(await prepared)) return null;
  const seats = [disk.seat, exported.seat];
  const isFree = exported.disk === disk && !disk.isClosing && seats.every(({ isIdle }) => isIdle);
  if (!isFree || !move.isAlone() || (to.silentMs ?? 0) > 0) return null;

  const heldAtMs = clock.now();
  for (const seat of seats) seat.hold();
  const { handle } = exported.seat.at;
  const clients = await from.worker.calls.call('leave', from.handle, handle);
  if (clients === null) {
    for (const seat of seats) seat.resume();
    return null;
  }
  move.revoke(from);
  const shape = { object, sizeBytes: disk.sizeBytes, canUnmap: disk.canUnmap };
  const parked = to.calls.call('park', handle, shape, { ...exported.options, clients });
  probe.reached({ at: 'disk.leftWorker', object });
  const [opening] = await Promise.all([
    reopen(move),
    parked.then(() => exported.seat.resume({ worker: to, handle })),
  ]);
  if (opening !== null) to.calls.notify('attach', handle, opening.handle, { gaps: exported.gaps });
  disk.seat.resume(opening ?? from);
  return opening && clock.now() - heldAtMs;
}

/** Does all that can be done while the guest goes on, and returns whether the rest is likely to be quick. */
async function prepare({ disk, to }: DiskMove): Promise<boolean> {
  const { clock, change, object } = disk.seat.at.options;
  // An open disk needs no quorum of its voters, but the next opening does.
  const record = await change(object, (current) => current);
  const replicas = layoutComponents(record);
  if (!replicas.every(({ id }) => record.inSync.includes(id))) return false;
  const hosts = replicas.map(({ host }) => host);
  if (!(await to.calls.call('connect', object, hosts))) return false;
  let flushMs = Number.POSITIVE_INFINITY;
  for (let count = 0; count < maxFlushes && flushMs > maxHoldMs / 10; count += 1) {
    const beganAtMs = clock.now();
    await disk.seat.call('flush');
    flushMs = clock.now() - beganAtMs;
  }
  return flushMs < maxHoldMs / 2;
}

/** Tries for as long as the disk is wanted. The guest waits meanwhile, as it would for a last replica. */
async function reopen({ disk, isLocked, open, revoke }: DiskMove): Promise<Opening | null> {
  const { options } = disk.seat.at;
  while (!disk.isClosing && isLocked()) {
    // All that the guest has written is flushed, so a replica that has lost unflushed writes does not concern it.
    const [opening, opened] = open({ ...options, guestRuns: false });
    try {
      if (await Promise.race([opened.then(() => true), disk.closing])) return opening;
      revoke(opening);
      opened.then(() => opening.worker.calls.call('closeDisk', opening.handle)).catch(() => {});
    } catch (error) {
      if (isError(error, 'fenced')) {
        options.onFenced();
        return null;
      }
      options.log.debug(`${options.name} cannot be opened in its new worker: ${String(error)}`);
      await Promise.race([pause(options.clock, reopenMs), disk.closing]);
    }
  }
  return null;
}
