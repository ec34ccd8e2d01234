// A salvage yields every byte outside the ranges that it lists, and zeros inside them.

import {
  closeSync,
  openSync,
  readFileSync,
  readSync,
  rmSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { expect, test } from 'vitest';
import { call, digest, KiB, MiB, noise, Site, sourceOf } from './fixture.ts';

const [chunk, segment] = [64 * KiB, 64 * MiB];
const sizeBytes = 3 * segment + chunk;
const offsets = [0, chunk, segment, 2 * segment, 3 * segment];

async function backedUp() {
  const site = await Site.create();
  const source = await site.disk(Buffer.alloc(0), sizeBytes);
  const descriptor = openSync(source.file, 'r+');
  for (const at of offsets) writeSync(descriptor, noise(`${at}`, chunk), 0, chunk, at);
  closeSync(descriptor);
  const { id: backup } = await call(site.at, 'write', sourceOf([source]));
  async function expectLost(...lost: (readonly [start: number, end: number])[]): Promise<void> {
    const target = await site.disk(Buffer.alloc(0), sizeBytes);
    const result = await call(site.at, 'restore', { backup, targets: [target], salvage: true });
    expect(
      result?.ranges.map((it) => [it.offsetBytes, it.offsetBytes + it.lengthBytes]) ?? [],
    ).toEqual(lost);
    const restored = openSync(target.file, 'r');
    const data = Buffer.alloc(chunk);
    for (const at of offsets) {
      readSync(restored, data, 0, chunk, at);
      const isLost = lost.some(([start, end]) => at >= start && at < end);
      expect
        .soft(digest(data), `at ${at}`)
        .toBe(digest(isLost ? Buffer.alloc(chunk) : noise(`${at}`, chunk)));
    }
    closeSync(restored);
  }
  return { site, backup, expectLost };
}

test('a corrupt byte costs its chunk, and a missing pack its chunks', async () => {
  const { site, backup, expectLost } = await backedUp();
  await expectLost();
  const pack = `${site.at.path}/packs/${site.names('packs')[0]}`;
  writeFileSync(pack, readFileSync(pack).fill(0, 100, 108));
  await expectLost([0, chunk]);
  expect((await call(site.at, 'read', backup)).backup.damaged).toBe(true);
  rmSync(pack);
  await expectLost([0, 2 * chunk], ...offsets.slice(2).map((at) => [at, at + chunk] as const));
});

test('the frames behind damage to a map are found', async () => {
  const { site, backup, expectLost } = await backedUp();
  const file = `${site.at.path}/backups/${backup}/map-0`;
  const map = readFileSync(file);
  const after = (start: number): number => start + 4 + map.readUInt32BE(start);
  const [second, third] = [after(0), after(after(0))];
  const overwrite = (start: number, end: number) =>
    writeFileSync(file, Buffer.from(map).fill(255, start, end));
  overwrite(0, 4);
  await expectLost([0, segment]);
  overwrite(second + 45, third + 45);
  await expectLost([segment, 3 * segment]);
  writeFileSync(file, map.subarray(0, third + 50));
  await expectLost([2 * segment, sizeBytes]);
  rmSync(file);
  await expectLost([0, sizeBytes]);
});

test('a backup that is removed meanwhile does not become zeros', async () => {
  const { site, backup } = await backedUp();
  const targets = [await site.disk(Buffer.alloc(0), sizeBytes)];
  const remove = () =>
    rmSync(`${site.at.path}/backups/${backup}`, { recursive: true, force: true });
  await expect(
    call(site.at, 'restore', { backup, targets, salvage: true }, remove),
  ).rejects.toMatchObject({ code: 'unknown-backup' });
});
