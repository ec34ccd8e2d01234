// Brings a disk to the point at which it can leave its worker: no request in flight, all writes flushed on all
// replicas, and no region marked. Until its clients are detached, giving up costs nothing but the wait.

import { succeeds } from '../../../model/primitives/succeeds.ts';
import { type Clock, pause, settlesWithin } from '../../../ports/clock.ts';
import { promised } from '../../../ports/disk-calls.ts';
import type { OpenDisk } from '../../disk/open-disk.ts';
import type { DetachedClients, MovableNbdServer } from '../../export/nbd/server.ts';
import { maxHoldMs } from '../procedures.ts';

/** Closes the disk and returns its clients. Null: both go on as before. `mayClose`: further conditions. */
export async function depart(
  clock: Clock,
  disk: OpenDisk,
  server: MovableNbdServer,
  mayClose: () => boolean,
): Promise<DetachedClients | null> {
  const isSteady = () => disk.resync() === null && disk.fillProgress() === null && mayClose();
  if (!isSteady()) return null;
  const untilMs = clock.now() + maxHoldMs;
  const inTime = async (work: Promise<unknown>): Promise<boolean> =>
    (await settlesWithin(clock, untilMs - clock.now(), work)) && succeeds(work);
  server.hold(true);
  while (!server.isAtRest() && clock.now() < untilMs) await pause(clock, 1);
  const isFlushed =
    server.isAtRest() &&
    (await inTime(new Promise<void>((done) => disk.checkpoint(done)))) &&
    // Its answers show that the replicas work, and that they have cleared their marks before the next `take`.
    (await inTime(promised<void>((done) => disk.flush(done))));
  const clients = isFlushed && !disk.isDirty && isSteady() ? server.detach() : null;
  if (clients === null) server.hold(false);
  else await disk.close();
  return clients;
}
