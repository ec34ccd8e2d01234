// A survey of a component: what it counts as used, and which blocks it settles.

import { beforeEach, expect, it } from 'vitest';
import { SeededRandom } from '../../../test/support/seeded-random.ts';
import { TestDisk, VirtualClock } from '../../../test/support/virtual-ports.ts';
import { componentId, epoch, objectId } from '../../model/ids.ts';
import { lengthOf, type Range } from '../block/piece-map.ts';
import { cutAt, differenceOf, intersectionOf, unionOf } from '../block/range-lists.ts';
import { type OpenComponent, openComponent } from './component.ts';
import { createComponentFiles } from './files.ts';

const MiB = 2 ** 20;
const name = 'disk.m0.s0';
const sizeBytes = 2048 * MiB;
const all = [{ offset: 0, length: sizeBytes }];
let clock: VirtualClock;
let device: TestDisk;
let component: OpenComponent;

async function reopen() {
  component = await clock.wait(openComponent(device.attach(), name, () => 't'));
  return fence();
}

const fence = () => clock.wait(component.fence({ epoch: epoch(1), open: 1 }));
const write = (offset: number, value: number, fua = false) =>
  new Promise((done) => component.write('t', offset, new Uint8Array(4096).fill(value), fua, done));
const errorAt = (offset: number) =>
  clock.wait(
    new Promise((done) => component.read('t', offset, 4096, false, (it) => done(it?.code))),
  );

async function surveyAll(): Promise<Range[]> {
  const used: Range[] = [];
  for (let rest = all; rest.length > 0;) {
    const found = await clock.wait(component.queries.survey('t', rest));
    used.push(...found.used);
    rest = differenceOf(rest, cutAt(rest, found.end));
  }
  return unionOf(used);
}

beforeEach(async () => {
  clock = new VirtualClock();
  device = new TestDisk(clock);
  const first = { epoch: epoch(0), open: 0 };
  const meta = { component: componentId(name), object: objectId('disk'), sizeBytes, fence: first };
  await clock.wait(createComponentFiles(device.attach(), meta));
  await reopen();
});

it('finds all that a crash has left of data and checksums, and settles the rest', async () => {
  const random = new SeededRandom(1);
  const blocks = Array.from({ length: 900 }, () => random.below(sizeBytes / 4096) * 4096);
  await clock.wait(new Promise((done) => component.mark('t', 0, sizeBytes, done)));
  // The crash takes the checksums of the later ones.
  for (const [at, offset] of blocks.entries()) await clock.wait(write(offset, 1, at < 400));
  device.cutPower('keep');
  expect((await reopen()).response.isUnsettled).toBe(true);
  const used = await surveyAll();
  const written = unionOf(blocks.map((offset) => ({ offset, length: 4096 })));
  expect(intersectionOf(used, written)).toEqual(written);
  expect(lengthOf(used)).toBeLessThan(1.5 * lengthOf(written));
  expect(await errorAt(blocks[899] as number)).toBe('unsettled-block');
  for (const { offset, length } of used)
    await clock.wait(new Promise((done) => component.read('t', offset, length, true, done)));
  expect((await fence()).response.isUnsettled).toBe(false);
});

it('does not settle a block whose write fails meanwhile', async () => {
  await clock.wait(new Promise((done) => component.mark('t', 0, MiB, done)));
  const offset = 64 * 4096;
  device.latencyMs = ({ kind }) => (kind === 'seek' ? 100 : 0.1);
  const survey = component.queries.survey('t', all);
  await clock.run(50);
  device.fitting = (_file, at, length) => (at === offset ? 0 : length);
  expect(await clock.wait(write(offset, 1))).toMatchObject({ code: 'disk-full' });
  expect((await clock.wait(survey)).used).toEqual([{ offset, length: 4096 }]);
  expect(await errorAt(offset)).toBe('unsettled-block');
});
