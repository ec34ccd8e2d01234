// Makes a guest see that its disk has grown, with QEMU's `block_resize`, which also grows a file.

import { HoldfastError, isError } from '../../model/errors.ts';
import { type Clock, pause } from '../../ports/clock.ts';
import type { GuestDiskSizes } from '../../ports/guests.ts';
import type { QmpClient } from './qmp.ts';
import { insertedDisk } from './queries.ts';

/** `block_resize` waits for the disk's requests. */
const resizeTimeoutMs = 20_000;
const reconnectMs = 5000;
const pollMs = 50;

export function createDiskSizes(qmp: () => QmpClient, clock: Clock): GuestDiskSizes {
  return {
    sizeOf: async (disk) => (await insertedDisk(qmp(), disk)).sizeBytes,
    async grow(disk, size, isServed) {
      const { qdev, node, sizeBytes } = await insertedDisk(qmp(), disk);
      if (size <= sizeBytes) return; // `block_resize` would cut the disk
      const resize = () =>
        qmp().execute('block_resize', { 'node-name': node, size }, resizeTimeoutMs);
      if (!isServed) return void (await resize());
      const giveUpAtMs = clock.now() + reconnectMs;
      for (;;) {
        // QEMU learns the size of an NBD export when it reconnects, and it reconnects only for a request.
        const read = { 'command-line': `qemu-io -d ${qdev} "aio_read -q 0 4096"` };
        await qmp().execute('human-monitor-command', read, resizeTimeoutMs);
        try {
          return void (await resize());
        } catch (error) {
          // oxlint-disable-next-line holdfast/no-message-matching -- QEMU's message
          if (!isError(error, 'guest-failed') || !error.message.includes('grow NBD')) throw error;
        }
        if (clock.now() > giveUpAtMs)
          throw new HoldfastError('timeout', 'QEMU has not reconnected');
        await pause(clock, pollMs);
      }
    },
  };
}
