import { expect, it } from 'vitest';
import { VirtualClock } from '../../../test/support/virtual-ports.ts';
import { WriteBack } from './write-back.ts';

const mebibyte = 2 ** 20;

/** A writer of 1 MiB at a time, before a device with so many MiB/s. */
function onDevice(rate: number) {
  const clock = new VirtualClock();
  const device = { rate, unsynced: 0, syncs: [] as number[] };
  const writeBack = new WriteBack({ clock, ms: 500, writeMs: 2000 }, (ended) => {
    const [synced, { unsynced }] = [writeBack.syncing(), device];
    device.unsynced = 0;
    device.syncs.push(unsynced);
    clock.after((1000 * unsynced) / device.rate, () => {
      synced();
      ended();
    });
  });
  const write = (isRepair: boolean, done: () => void) =>
    writeBack.admit(isRepair, () => {
      writeBack.began(mebibyte);
      clock.after(0.1, () => {
        device.unsynced += 1;
        writeBack.wrote(device.unsynced * mebibyte, mebibyte);
        done();
        writeBack.ended(mebibyte);
      });
    });
  const flood = (isRepair: boolean): void => write(isRepair, () => flood(isRepair));
  return { clock, device, writeBack, write, flood };
}

it('follows the speed of the device, up and down', async () => {
  const { clock, device, flood } = onDevice(2000);
  flood(false);
  await clock.run(1000);
  expect(device.syncs.at(-1)).toBeGreaterThanOrEqual(256);
  device.rate = 40;
  await clock.run(30_000);
  expect(Math.max(...device.syncs.slice(-10))).toBeLessThanOrEqual(40);
  expect(Math.min(...device.syncs.slice(-10))).toBeGreaterThanOrEqual(19);
});

it("lets a guest's write pass the copies that wait", async () => {
  const { clock, write, flood } = onDevice(40);
  flood(true);
  await clock.run(5100);
  let isDone = false;
  write(false, () => (isDone = true));
  await clock.run(1);
  expect(isDone).toBe(true);
});

it('lets the waiting writes go when it is closed', async () => {
  const { clock, writeBack, write } = onDevice(0.001);
  let done = 0;
  for (let count = 0; count < 20; count += 1) write(false, () => (done += 1));
  await clock.run(1000);
  expect(done).toBe(8);
  writeBack.close();
  await clock.run(1);
  expect(done).toBe(20);
});
