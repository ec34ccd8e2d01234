// Devices that do not give back one block, and work otherwise. That costs only the block, and no copy.

import { beforeEach, expect, it } from 'vitest';
import type { HostId } from '../../../../src/model/ids.ts';
import { DiskError } from '../../../../src/ports/disk.ts';
import type { OpenDisk } from '../../../../src/storage/disk/open-disk.ts';
import { DiskWorld, type Session } from '../../../support/disk-world.ts';

const block = 4096;
let world: DiskWorld;
let one: HostId;
let two: HostId;

/** The disk has copies on hosts 1 and 2, full of sevens, and is open on host 1. */
beforeEach(async () => {
  world = new DiskWorld({ seed: 1 });
  await world.start();
  [one, two] = world.hosts as [HostId, HostId];
  world.open(one);
  await world.clock.until(() => world.session?.disk != null, 5000);
  await write(7, 0, 6 * block);
});

const disk = () => (world.session as Session).disk as OpenDisk;

function write(value: number, offset: number, length: number): Promise<unknown> {
  const bytes = new Uint8Array(length).fill(value);
  const written = new Promise((resolve) => disk().write(offset, bytes, false, resolve));
  return world.clock.wait(written, 20_000);
}

function flushed(): Promise<unknown> {
  return world.clock.wait(new Promise((resolve) => disk().flush(resolve)), 20_000);
}

/** Resolves to the first byte of each half of a block, or to the error's code. */
function read(offset: number): Promise<unknown> {
  const found = new Promise((resolve) =>
    disk().read(offset, block, (error, bytes) =>
      resolve(error === null ? [bytes[0], bytes[block / 2]] : error.code),
    ),
  );
  return world.clock.wait(found, 20_000);
}

/** Makes a block unreadable until it is written, as drives do. `takesMs`: how long the device needs to say so. */
function losesBlock(host: HostId, lost: number, takesMs = 0): void {
  let isLost = true;
  world.disk(host).fault = ({ kind, file, offset, bytes }) => {
    if (!file.endsWith('.data') || offset > lost || offset + bytes <= lost) return null;
    if (kind === 'write') isLost = false;
    return isLost && kind === 'read' ? new DiskError('failed', 'injected') : null;
  };
  const { latencyMs } = world.disk(host);
  world.disk(host).latencyMs = (operation) => {
    const { kind, file, offset, bytes } = operation;
    const isIt = file.endsWith('.data') && offset <= lost && offset + bytes > lost;
    return isLost && kind === 'read' && isIt ? takesMs : latencyMs(operation);
  };
}

const said = (text: string) => world.trace.filter((line) => line.includes(text)).length;

it('come from another copy, and are written anew', async () => {
  losesBlock(one, 2 * block);
  expect(await read(2 * block)).toEqual([7, 7]);
  expect(said('repaired from another replica')).toBe(1);
  world.crash(two, true);
  expect(await read(2 * block)).toEqual([7, 7]);
  expect(said('copyLost')).toBe(0);
});

it('come from another copy, though a part of them was written meanwhile', async () => {
  losesBlock(one, 2 * block);
  await write(8, 2 * block, block / 2);
  expect(await read(2 * block)).toEqual([8, 7]);
  expect(world.difference()).toBe(null);
  expect(said('copyLost')).toBe(0);
});

it('are errors for whoever reads them where no other copy is, until they are overwritten', async () => {
  world.crash(two, true);
  await write(7, 0, block);
  losesBlock(one, 2 * block);
  expect(await read(2 * block)).toBe('bad-block');
  expect(await read(3 * block)).toEqual([7, 7]);
  await write(8, 2 * block, block / 2);
  expect(await read(2 * block)).toBe('bad-block');
  await write(9, 2 * block, block);
  expect(await read(2 * block)).toEqual([9, 9]);
});

it('are not what a device has that gives back nothing: its copy counts no more', async () => {
  world.disk(one).fault = ({ kind }) =>
    kind === 'read' ? new DiskError('failed', 'injected') : null;
  expect(await read(2 * block)).toEqual([7, 7]);
  await world.clock.until(() => said('copyLost') === 1, 5000);
});

it('cost nothing where they held checksums: these are made anew', async () => {
  await flushed();
  world.crash(one, false);
  losesBlock(one, 6 * block);
  world.startHost(one);
  world.open(one);
  await world.clock.until(() => world.session?.disk != null, 5000);
  expect(await read(2 * block)).toEqual([7, 7]);
  await flushed();
  world.crash(two, true);
  expect(await read(3 * block)).toEqual([7, 7]);
  expect(said('copyLost')).toBe(0);
});

// Drives need 7 s with error recovery control, and a minute without. No request waits for so long.
it.each([10, 7000])(
  'are healed from another copy where the device says so after %d ms',
  async (takesMs) => {
    losesBlock(one, 2 * block, takesMs);
    for (let times = 0; times < 20; times += 1) {
      expect(await read(2 * block)).toEqual([7, 7]);
      await world.clock.run(60_000);
    }
    expect(said('repaired from another replica')).toBe(1);
    world.crash(two, true);
    expect(await read(2 * block)).toEqual([7, 7]);
  },
);

it.each([10, 7000])(
  'cost a guest whose other copy is away only themselves, where the device says so after %d ms',
  async (takesMs) => {
    world.crash(two, true);
    await write(7, 0, block);
    losesBlock(one, 2 * block, takesMs);
    let bad: unknown = 'no answer';
    void new Promise((resolve) =>
      disk().read(2 * block, block, (error) => resolve(error?.code ?? 'read')),
    ).then((code) => {
      bad = code;
    });
    await world.clock.run(300_000);
    expect(bad).toBe('bad-block');
    expect(await read(4 * block)).toEqual([7, 7]);
  },
);

it.each([10, 7000])(
  'do not keep the other copy from being made whole, where the device says so after %d ms',
  async (takesMs) => {
    world.crash(two, true);
    await write(7, 0, block);
    losesBlock(one, 2 * block, takesMs);
    world.startHost(two);
    await world.clock.run(600_000);
    expect(said('copyRestored')).toBe(1);
  },
);
