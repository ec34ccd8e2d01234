// Nothing in the disk waits for what the device of the last copy refuses. Otherwise a copy that comes back could never
// be brought up to date.

import { expect, it, onTestFinished, vi } from 'vitest';
import type { HostId } from '../../../../src/model/ids.ts';
import { DiskError } from '../../../../src/ports/disk.ts';
import { ReplicaUpkeep } from '../../../../src/storage/mirror/replica-upkeep.ts';
import { DiskInHand } from '../../../support/disk-in-hand.ts';

const block = 4096;
const place = 2 * block;

interface Refusal {
  readonly kind?: 'failed' | 'full';
  readonly takesMs?: number;
  readonly isIt?: (offset: number, end: number) => boolean;
}

/** Makes a host's device refuse writes to this place, or to others. Resolves once such a write was tried. */
function refuses(disk: DiskInHand, host: HostId, refusal: Refusal): Promise<void> {
  const { kind = 'failed', takesMs = 10 } = refusal;
  const { isIt = (offset, end) => offset <= place && end > place } = refusal;
  const device = disk.world.disk(host);
  const { latencyMs } = device;
  const isRefused = (one: Parameters<typeof latencyMs>[0]) =>
    one.kind === 'write' && one.file.endsWith('.data') && isIt(one.offset, one.offset + one.bytes);
  let isTried = false;
  device.fault = (one) => (isRefused(one) ? new DiskError(kind, 'injected') : null);
  device.latencyMs = (one) => {
    if (!isRefused(one)) return latencyMs(one);
    isTried = true;
    return takesMs;
  };
  return disk.world.clock.until(() => isTried, 20_000);
}

/** A disk with copies on hosts 1 and 2, and sevens in its first blocks. */
async function inUse(by: number): Promise<DiskInHand> {
  const disk = await DiskInHand.open({}, by);
  await disk.writeAndFlush(7, 0, { length: 6 * block });
  return disk;
}

it.each([10, 3000])('which is full, and needs %i ms to say so', async (takesMs) => {
  const disk = await inUse(1);
  const two = disk.host(2);
  disk.world.crash(two, true);
  await disk.wait(disk.write(7, 0, { length: block }));
  const isTried = refuses(disk, disk.host(1), { kind: 'full', takesMs });
  const written = disk.write(9, place, { length: block });
  await isTried;
  await disk.run(5000);
  disk.world.startHost(two);
  await disk.wait(written, 600_000);
  await disk.run(60_000);
  expect(disk.world.record.inSync).toEqual(['disk.m1.s0']);
});

it.each([
  [10, true],
  [1500, true],
  [1500, false],
])(
  'which was being made equal to the one that is gone now (it says so after %i ms; the other one comes back: %s)',
  async (takesMs, isBack) => {
    const disk = await inUse(3);
    // Without hashes, equal blocks are copied too.
    const hashes = vi.spyOn(ReplicaUpkeep.prototype, 'hashes');
    hashes.mockImplementation((_query, _accepted, done) => done(null));
    onTestFinished(() => hashes.mockRestore());
    const isTried = refuses(disk, disk.host(2), { takesMs });
    disk.world.open(disk.host(3), true);
    await isTried;
    disk.world.crash(disk.host(1), false);
    await disk.run(20_000);
    if (isBack) disk.world.startHost(disk.host(1));
    await disk.run(60_000);
    expect(await disk.wait(disk.read(place))).toBe(7);
  },
);

it('which does not take some of its checksums, also after its writer was started anew', async () => {
  const disk = await inUse(3);
  disk.world.crash(disk.host(2), false);
  await disk.writeAndFlush(8, 0, { length: block });
  const isTried = refuses(disk, disk.host(1), { isIt: (offset) => offset >= 6 * block });
  await disk.wait(disk.write(9, 0, { length: block }));
  void disk.flush();
  await isTried;
  disk.world.open(disk.host(3), false, false);
  await disk.run(3000);
  disk.world.startHost(disk.host(2));
  await disk.run(60_000);
  expect(await disk.wait(disk.read(0))).toBe(9);
  await disk.wait(disk.flush());
});
