// How much of its log an opening of a large component reads, and how many such logs are in memory at once.

import { expect, it } from 'vitest';
import { TestDisk, VirtualClock } from '../../../../test/support/virtual-ports.ts';
import { componentId, epoch, objectId } from '../../../model/ids.ts';
import { promised } from '../../../ports/disk-calls.ts';
import { openComponent } from '../component.ts';
import { createComponentFiles, withFiles } from '../files.ts';
import { examine } from '../proof/examine.ts';

const MiB = 2 ** 20;
const id = componentId('disk.m0.s0');
const fence = { epoch: epoch(1), open: 1 };

/** A component of 1 TiB whose daemon was killed. Its log has 4 bytes for each of so many blocks, and then version 7. */
async function withLogOf(blocks: number) {
  const clock = new VirtualClock();
  const device = new TestDisk(clock);
  const disk = device.attach();
  const identity = { component: id, object: objectId('disk'), sizeBytes: 2 ** 40, fence };
  await clock.wait(createComponentFiles(disk, identity, { format: 2 }));
  const component = await clock.wait(openComponent(disk, id, () => 'token'));
  await clock.wait(component.fence(fence));
  await clock.wait(promised((done) => component.writeBad('token', 0, blocks * 4096, done)));
  component.noteVersions('token', { version: 7, confirmed: 0 });
  await clock.wait(promised((done) => component.flush('token', done)));
  const reads: number[] = [];
  device.latencyMs = ({ kind, file, bytes }) => {
    if (kind === 'read' && file.endsWith('.data')) reads.push(bytes);
    return bytes === 16 * MiB ? 1000 : 0;
  };
  const version = () =>
    withFiles(disk, id, async (files) => (await examine(disk, files)).log?.version);
  return { clock, reads, version };
}

it('reads only the beginning of a short log', async () => {
  const { clock, reads, version } = await withLogOf(1000);
  expect(await clock.wait(version())).toBe(7);
  expect(reads).toEqual([MiB / 4, MiB / 4]);
});

it.each([65_000, 65_260, 65_262, 65_264, 65_266, 70_000])(
  'finds the last record behind %i entries, wherever the beginning ends',
  async (blocks) => {
    const { clock, version } = await withLogOf(blocks);
    expect(await clock.wait(version())).toBe(7);
  },
);

it('has four long logs in memory while all replicas of a device are opened at once', async () => {
  const { clock, reads, version } = await withLogOf(70_000);
  const all = Array.from({ length: 6 }, version);
  await clock.run(500);
  expect(reads.filter((bytes) => bytes === 16 * MiB)).toHaveLength(2 * 4);
  expect(await clock.wait(Promise.all(all))).toEqual(all.map(() => 7));
});
