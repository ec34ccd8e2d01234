// Serves a new disk to the client that imports its content, before it becomes a disk of its VM.

import { asHoldfastError, HoldfastError } from '../../model/errors.ts';
import { diskMovesKey, readMoveState, type SpareDisk } from '../../model/storage/disk-move.ts';
import type { RbdDisk } from '../../model/vm/rbd-disk.ts';
import { isRbdDisk, runnerService } from '../../model/vm/vm.ts';
import type { ServedDisk } from '../../ports/guests.ts';
import type { OpenDisks } from '../../storage/api/storage.ts';
import type { FillDisk } from '../api.ts';
import type { ImageWriters } from '../ceph/image-writers.ts';
import type { RunnerContext } from '../context.ts';
import type { Operation } from '../operations/held.ts';
import type { HeldVm } from './disk-set.ts';

interface Export {
  readonly served: ServedDisk;
  /** Makes all writes durable. May never settle. */
  flush(): Promise<void>;
  close(): Promise<void>;
}

/** Resolves when the content is durable. `disks`: those of the VM's guest; null if it is off. */
export async function fillTarget(
  context: RunnerContext,
  { writers, disks }: { readonly writers: ImageWriters; readonly disks: OpenDisks | null },
  held: Operation,
  target: SpareDisk,
  fill: FillDisk,
): Promise<void> {
  const { self, storage, clock, timings } = context;
  let fail: (error: HoldfastError) => void = () => {};
  const failed = new Promise<never>((_resolve, reject) => {
    fail = reject;
  });
  failed.catch(() => undefined);
  held.onCancel(fail);
  const { disk } = target;
  const opened = await (isRbdDisk(disk)
    ? exportImage(context, writers, held, disk, fail)
    : exportObject(context, disks, held, target, fail));

  /** Another host's sweep, begun while the lock was free, may have made it garbage. */
  function isAbandoned(): boolean {
    const { values, lastKnown } = storage.getMetadata(runnerService, diskMovesKey, [held.vm]);
    const { spares } = readMoveState((values[0] ?? lastKnown[0])?.value);
    return !spares.some(({ id, role }) => id === target.id && role === 'target');
  }

  /** Writes wait while the lease has lapsed or the disk has no quorum, which may be forever. */
  function watch(workedAtMs: number): void {
    const isBlocked = storage.leaseDeadline(held.vm) === null;
    if (held.isOver()) fail(new HoldfastError('not-running', 'its guest or daemon stopped'));
    else if (isAbandoned()) fail(new HoldfastError('conflict', 'it was abandoned; try again'));
    else if (clock.now() - workedAtMs > timings.changeTimeoutMs && isBlocked) {
      fail(new HoldfastError('inaccessible', `${self} lost contact with the other hosts`));
    }
    const nextMs = isBlocked ? workedAtMs : clock.now();
    timer = clock.after(timings.resyncRetryMs, () => watch(nextMs));
  }
  let timer = clock.after(0, () => watch(clock.now()));
  let releaseSpace = (): void => {};
  try {
    if (target.object) releaseSpace = storage.space.reserve({ objects: [target.object.id] }, fail);
    await Promise.race([failed, fill(opened.served, () => opened.flush())]);
  } finally {
    timer.cancel();
    releaseSpace();
    await opened.close();
  }
}

async function exportObject(
  { storage }: RunnerContext,
  ofGuest: OpenDisks | null,
  { vm, epoch }: HeldVm,
  target: SpareDisk,
  fail: (error: HoldfastError) => void,
): Promise<Export> {
  const onWritesLost = () =>
    fail(new HoldfastError('disk-error', 'a host failed and lost imported data'));
  const without = storage.vm(vm)?.spec.disks.map(({ name }) => name) ?? [];
  const disks =
    ofGuest ?? (await storage.openDisks(vm, { epoch, guestRuns: false, onWritesLost, without }));
  const close = () => (ofGuest === null ? disks.close() : disks.closeDisk(target.disk.name));
  try {
    const served = await disks.openSpare(target, onWritesLost);
    return { served, close, flush: () => disks.flushDisk(served.name) };
  } catch (error) {
    await close();
    throw error;
  }
}

/** The daemon's client is in the record before it writes, so that it is fenced before the image is deleted. */
async function exportImage(
  { cephPools, socketPath, serveImage }: RunnerContext,
  writers: ImageWriters,
  held: HeldVm,
  disk: RbdDisk,
  fail: (error: HoldfastError) => void,
): Promise<Export> {
  const { name } = disk;
  const socket = socketPath(held.vm, name);
  const image = await cephPools.provider(disk.storage).open(disk.image, { readOnly: false });
  try {
    await writers.list(held, [{ ...disk, address: image.client }]);
    const place = { path: socket, exportName: name };
    const server = await serveImage({ ...place, image, readOnly: false, onError: fail });
    return {
      served: { name, socket },
      flush: () => image.flush(),
      async close() {
        await server.close();
        await image.close();
        await writers.ended(held.vm, ({ address }) => address === image.client, 'idle');
      },
    };
  } catch (error) {
    await image.close().catch(() => undefined);
    throw asHoldfastError(error);
  }
}
