import { expect, it } from 'vitest';
import { unhandledIn } from '../../../test/support/unhandled.ts';
import { VirtualClock } from '../../../test/support/virtual-ports.ts';
import { DiskError, type LocalDisk } from '../../ports/disk.ts';
import { PooledDevice, type PooledDeviceOptions } from './pooled-device.ts';

it('a device that reports an error when it is released does not end the daemon', async () => {
  const clock = new VirtualClock();
  const disk = {
    settled: Promise.resolve(),
    open: async () => {
      throw new DiskError('failed', 'ENOTCONN');
    },
  } as unknown as LocalDisk;
  // As file systems do that are served by another process or machine.
  const close = () => {
    throw new Error('ENOTCONN: socket is not connected, close');
  };
  const options = { port: { name: 'd1', id: null, open: async () => ({ disk, close }) }, clock };
  const device = new PooledDevice(options as unknown as PooledDeviceOptions);
  const used = async () => {
    await device.start().catch(() => undefined);
    await clock.run(6000); // it is looked at again
  };
  expect(await unhandledIn(used)).toEqual([]);
});
