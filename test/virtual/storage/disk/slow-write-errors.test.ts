// Places that can not be written, on drives that need seconds to say so: 7 s with error recovery control, a minute
// without. No request waits for so long, but what the drives say must count all the same.

import { expect, it } from 'vitest';
import type { HostId } from '../../../../src/model/ids.ts';
import type { Component } from '../../../../src/model/record.ts';
import { DiskError } from '../../../../src/ports/disk.ts';
import { DiskInHand } from '../../../support/disk-in-hand.ts';

const block = 4096;
const MiB = 2 ** 20;

/** A disk with copies on hosts 1 and 2, opened by host 1, with sevens in its first `bytes`. */
async function inUse(bytes = 6 * block): Promise<DiskInHand> {
  const disk = await DiskInHand.open({ sizeBytes: 4 * MiB }, 1);
  await disk.wait(disk.write(7, 0, { length: bytes }));
  return disk;
}

/** Makes a host's device refuse every write that covers this place. A sync that is asked for while it tries ends after
 * that. */
function refuses(disk: DiskInHand, host: HostId, place: number, takesMs: number, othersMs = 0) {
  const device = disk.world.disk(host);
  const { latencyMs } = device;
  type Operation = Parameters<typeof latencyMs>[0];
  const isWrite = ({ kind, file }: Operation) => kind === 'write' && file.endsWith('.data');
  const isIt = (one: Operation) =>
    isWrite(one) && one.offset <= place && one.offset + one.bytes > place;
  let busyUntilMs = 0;
  device.fault = (one) => (isIt(one) ? new DiskError('failed', 'injected') : null);
  device.latencyMs = (one) => {
    const nowMs = disk.world.clock.now();
    if (isIt(one)) {
      busyUntilMs = nowMs + takesMs;
      return takesMs;
    }
    if (isWrite(one)) return Math.max(othersMs, latencyMs(one));
    const isSync = one.kind === 'sync' && one.file.endsWith('.data');
    return latencyMs(one) + (isSync ? Math.max(0, busyUntilMs - nowMs) : 0);
  };
}

const cases = [
  [10, false],
  [10, true],
  [7000, false],
  [7000, true],
  [2300, false],
  [2300, true],
] as const;

async function expectWriteToEnd(takesMs: number, hasFlush: boolean): Promise<void> {
  const disk = await inUse();
  disk.world.crash(disk.host(2), true);
  await disk.wait(disk.write(7, 0, { length: block }));
  refuses(disk, disk.host(1), 2 * block, takesMs);
  const ended: string[] = [];
  void disk.write(9, 2 * block, { length: block }).then(() => ended.push('write'));
  await disk.run(20);
  if (hasFlush) void disk.flush().then(() => ended.push('flush'));
  await disk.run(5000);
  disk.world.startHost(disk.host(2));
  await disk.run(600_000);
  expect(ended.sort()).toEqual(hasFlush ? ['flush', 'write'] : ['write']);
}

it.each(cases)(
  'a write that the last copy does not take is done once the other one is back (after %d ms, beside a flush: %s)',
  expectWriteToEnd,
);

it.each(cases)(
  'a copy that can not be brought up to date is known to be refused (after %d ms, beside flushes: %s)',
  async (takesMs, hasFlushes) => {
    const disk = await inUse();
    const two = disk.host(2);
    disk.world.crash(two, true);
    await disk.wait(disk.write(7, 0, { length: 4 * MiB }));
    refuses(disk, two, 3 * MiB + 2 * block, takesMs, 300);
    disk.world.startHost(two);
    const { id } = disk.world.record.blueprint.mirrors
      .flatMap(({ stripes }) => stripes)
      .find(({ host }) => host === two) as Component;
    const isRefused = () => disk.world.refusals.hasFailedFor(id, 240_000);
    for (let rounds = 0; rounds < 1200 && !isRefused(); rounds += 1) {
      if (hasFlushes) void disk.flush();
      await disk.run(500);
    }
    expect(isRefused()).toBe(true);
  },
);

it('a copy in good health is not given up a day later for what its device failed then', async () => {
  const disk = await inUse();
  const device = disk.world.disk(disk.host(2));
  const { latencyMs } = device;
  const isIt = ({ kind, file }: Parameters<typeof latencyMs>[0]) =>
    kind === 'write' && file.endsWith('.data');
  device.fault = (one) => (isIt(one) ? new DiskError('failed', 'injected') : null);
  device.latencyMs = (one) => (isIt(one) ? 7000 : latencyMs(one));
  const places = Array.from({ length: 10 }, (_, index) => 3 * index * block);
  await disk.wait(Promise.all(places.map((at) => disk.write(8, at, { length: block }))));
  device.fault = () => null;
  device.latencyMs = latencyMs;
  await disk.run(24 * 3_600_000);
  expect(disk.world.record.inSync).toHaveLength(2);
  const lost = () => disk.world.trace.filter((line) => line.includes('copyLost')).length;
  const before = lost();
  for (const at of places) {
    await disk.wait(disk.write(9, at, { length: block }));
    await disk.run(120_000);
  }
  expect(lost()).toBe(before);
});
