import { expect, it } from 'vitest';
import type { VirtualDisk } from '../../world/disk/disk.ts';
import type { Machine } from '../../world/machine.ts';
import { TornRegions } from './torn-regions.ts';

const mebibyte = 2 ** 20;
const host = {} as Machine;

/** Each write is a region and a time in seconds. */
function written(...writes: [region: number, atS: number][]): TornRegions {
  const torn = new TornRegions();
  for (const [region, atS] of writes) torn.wrote(host, 'file', region * mebibyte, atS * 1000);
  return torn;
}

const hides = (torn: TornRegions, region: number, rottedS = 0, foundS = Infinity): boolean =>
  torn.mayHide('file', region * mebibyte, rottedS * 1000, foundS * 1000);

it('lets a crash hide rot only in the 16 MiB around a write', () => {
  const torn = written([1, 10]);
  expect(hides(torn, 1)).toBe(false);
  torn.crashed({} as Machine, 11_000);
  expect(hides(torn, 1)).toBe(false);
  torn.crashed(host, 11_000);
  expect([1, 15, 16].map((region) => hides(torn, region))).toEqual([true, true, false]);
});

it('ends that 15 s after the write on an idle disk, and after a minute on a busy one', () => {
  const idle = written([0, 10]);
  const busy = written([0, 10], [16, 30], [32, 74]);
  idle.crashed(host, 25_000);
  busy.crashed(host, 75_000);
  expect([hides(idle, 0), hides(busy, 0), hides(busy, 16)]).toEqual([false, false, true]);
});

it('does not count the time for which the device has been full', () => {
  const torn = written([0, 10], [16, 70]);
  const drive = { isFull: false, has: () => true } as unknown as VirtualDisk;
  torn.filled(drive, 75_000);
  drive.isFull = true;
  torn.crashed(host, 500_000);
  expect([hides(torn, 0), hides(torn, 16)]).toEqual([false, true]);
});

it('hides no rot that a read has found before the crash, or that comes when the replica is settled again', () => {
  const torn = written([0, 10]);
  torn.crashed(host, 11_000);
  torn.inUse('file', 20_000);
  expect([hides(torn, 0, 5, 9), hides(torn, 0, 30), hides(torn, 0, 36)]).toEqual([
    false,
    true,
    false,
  ]);
});

it('lets a damaged page of the head file hide rot in what was written last, however long ago', () => {
  const torn = written([0, 10], [1, 100]);
  torn.headPageDamaged('file', 9_000_000);
  expect([0, 1, 2].map((region) => hides(torn, region))).toEqual([false, true, false]);
});
