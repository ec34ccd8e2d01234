// Makes a guest see that its disk has grown, with QEMU's `block_resize`, which also grows a file.

import { HoldfastError, isError } from '../../model/errors.ts';
import { type Clock, pause } from '../../ports/clock.ts';
import type { GuestDiskSizes } from '../../ports/guests.ts';
import { deviceId } from '../devices/disk-buses.ts';
import { guestFailed } from '../run-files.ts';
import { type QmpClient, type QmpObject, textOf } from './qmp.ts';

/** `block_resize` waits for the disk's requests. */
const resizeTimeoutMs = 20_000;
const reconnectMs = 5000;
const pollMs = 50;

export function createDiskSizes(qmp: () => QmpClient, clock: Clock): GuestDiskSizes {
  async function find(disk: string): Promise<{ qdev: string; node: string; sizeBytes: number }> {
    const devices = (await qmp().execute('query-block')) as readonly QmpObject[];
    const device = devices.find(({ qdev }) => textOf(qdev, '').split('/').includes(deviceId(disk)));
    const inserted = device?.['inserted'] as QmpObject | undefined;
    if (inserted === undefined) throw guestFailed(`the guest does not have ${disk}`);
    return {
      qdev: textOf(device?.['qdev'], ''),
      node: textOf(inserted['node-name'], ''),
      sizeBytes: Number((inserted['image'] as QmpObject)['virtual-size']),
    };
  }

  return {
    sizeOf: async (disk) => (await find(disk)).sizeBytes,
    async grow(disk, size, isServed) {
      const { qdev, node, sizeBytes } = await find(disk);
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
