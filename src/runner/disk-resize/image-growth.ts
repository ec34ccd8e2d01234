// Grows an RBD image under its VM's lock. Ceph sets a size, whatever the present one is, so a request that arrives late
// could shrink an image that has grown since. The request is therefore sent by a client of its own, which the VM's
// record lists first, and which is fenced unless the request is known to have ended.

import type { RbdDisk } from '../../model/vm/rbd-disk.ts';
import { ImageFence } from '../ceph/image-fence.ts';
import type { ImageWriters, LockedVm } from '../ceph/image-writers.ts';
import type { RunnerContext } from '../context.ts';

export class ImageGrowth {
  readonly #context: RunnerContext;
  readonly #writers: ImageWriters;

  constructor(context: RunnerContext, writers: ImageWriters) {
    this.#context = context;
    this.#writers = writers;
  }

  /** `announce` must make the client's address durable. */
  async grow(
    locked: LockedVm,
    disk: RbdDisk,
    sizeBytes: number,
    announce: (client: string) => Promise<void>,
  ): Promise<void> {
    const writers = this.#writers;
    const provider = this.#context.cephPools.provider(disk.storage);
    const image = await provider.open(disk.image, { readOnly: false });
    try {
      await announce(image.client);
      await writers.list(locked, [{ ...disk, address: image.client }]);
      await image.grow(sizeBytes);
    } finally {
      await image.close().catch(() => undefined);
    }
    await writers.ended(locked.vm, ({ address }) => address === image.client, 'idle');
  }

  /** Returns the size once this client of an earlier `grow` can no longer change it. */
  async settledSize(locked: LockedVm, disk: RbdDisk, client?: string): Promise<number> {
    const { cephPools, clock } = this.#context;
    const former = this.#writers.listed(locked.vm).filter(({ address }) => address === client);
    if (former.length > 0) {
      await new ImageFence(cephPools, clock).fence(former);
      await this.#writers.list(locked, [], former);
    }
    return (await cephPools.provider(disk.storage).describe(disk.image)).sizeBytes;
  }
}
