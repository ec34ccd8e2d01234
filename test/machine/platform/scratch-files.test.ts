// Scratch files on small file systems.

import { execFileSync } from 'node:child_process';
import {
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmdirSync,
  statfsSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import type { HoldfastError } from '../../../src/model/errors.ts';
import { createScratchFiles } from '../../../src/platform/capture/scratch-files.ts';
import { clusterBytes } from '../../../src/ports/capture/copy-before-write.ts';
import { canMount } from '../../support/can-mount.ts';
import { until } from '../qemu/support.ts';

const MiB = 2 ** 20;
const clusterAt = (offset: number) => Buffer.alloc(clusterBytes, `secret ${offset} `);
const freeIn = (folder: string) => statfsSync(folder).bavail * statfsSync(folder).bsize;
const usedIn = (folder: string) =>
  statfsSync(folder).blocks * statfsSync(folder).bsize - freeIn(folder);

function drive(sizeMiB: number, options = 'rw'): string {
  const folder = mkdtempSync(join(tmpdir(), 'hf-scratch-'));
  execFileSync('mount', ['-t', 'tmpfs', '-o', `${options},size=${sizeMiB}m`, 'tmpfs', folder]);
  onTestFinished(() => {
    execFileSync('umount', ['--lazy', folder]);
    rmdirSync(folder);
  });
  return folder;
}

function host(dataDir: string, devices: readonly string[], allowed = devices) {
  const shortage = Promise.withResolvers<HoldfastError>();
  const files = createScratchFiles({
    ...{ dataDir, runDir: dataDir, nearFullAtPercent: 85, fullAtPercent: 95 },
    devices: devices.map((path) => ({ name: path, path })),
  });
  const file = files.create(allowed, shortage.resolve);
  onTestFinished(() => file.close());
  const offsets: number[] = [];
  async function fill(bytes: number): Promise<void> {
    for (let done = 0; done < bytes; done += clusterBytes) {
      const offset = offsets.length * clusterBytes;
      await file.write(offset, clusterAt(offset));
      offsets.push(offset);
    }
  }
  const isIntact = async (at: number) => clusterAt(at).equals(await file.read(at, clusterBytes));
  return { files, file, offsets, fill, isIntact, shortage: shortage.promise };
}

/** The file has no name, so this is the only way to it. */
function openFileIn(folder: string): string {
  const paths = readdirSync('/proc/self/fd').map((fd) => `/proc/self/fd/${fd}`);
  return paths.find((path) => {
    try {
      return readlinkSync(path).startsWith(folder);
    } catch {
      return false;
    }
  }) as string;
}

describe.runIf(canMount)('a scratch file', () => {
  test('fills the emptiest device, the others, and the system drive, but none to its end', async () => {
    const [system, small, large] = [drive(32), drive(8), drive(16)];
    const { file, offsets, fill, isIntact } = host(system, [small, large]);
    await fill(4 * MiB);
    expect([usedIn(system), usedIn(small)]).toEqual([0, 0]);
    await fill(12 * MiB);
    expect(usedIn(small)).toBeGreaterThan(0);
    expect(usedIn(system)).toBe(0);
    await expect(fill(64 * MiB)).rejects.toMatchObject({ code: 'disk-full' });
    expect(offsets.length * clusterBytes).toBeGreaterThan(45 * MiB);
    for (const folder of [system, small, large]) {
      expect(freeIn(folder)).toBeGreaterThan(0.08 * usedIn(folder));
      expect(readdirSync(folder)).toEqual([]);
    }
    expect(await Promise.all(offsets.map(isIntact))).not.toContain(false);
    await file.close();
    await until(() => [system, small, large].every((folder) => usedIn(folder) === 0));
  });

  test('leaves the space that operations have reserved', async () => {
    const [system, device] = [drive(8), drive(16)];
    const { files, fill } = host(system, [device]);
    files.setReserved({ main: 4 * MiB, [device]: 10 * MiB });
    await expect(fill(24 * MiB)).rejects.toMatchObject({ code: 'disk-full' });
    expect(freeIn(system)).toBeGreaterThan(4.7 * MiB);
    expect(freeIn(device)).toBeGreaterThan(11.5 * MiB);
    files.setReserved({});
    await fill(10 * MiB);
  });

  test('frees what is discarded, and no longer reads it', async () => {
    const system = drive(8);
    const { file, offsets, fill, isIntact } = host(system, []);
    await fill(MiB);
    for (const offset of offsets) if (offset !== clusterBytes) file.discard(offset);
    await until(() => usedIn(system) === clusterBytes + 4096);
    expect(await isIntact(clusterBytes)).toBe(true);
    await expect(isIntact(0)).rejects.toThrow('was not preserved');
  });

  test('passes over devices that are missing, read-only or not allowed', async () => {
    const [system, readOnly, draining] = [drive(8), drive(64, 'ro'), drive(32)];
    const usable = [readOnly, join(system, 'missing')];
    const { fill, isIntact } = host(system, [...usable, draining], usable);
    await fill(MiB);
    expect(usedIn(draining)).toBe(0);
    expect(await isIntact(0)).toBe(true);
  });

  test('takes the last cluster of a disk of 62 TiB', async () => {
    const { file, isIntact } = host(drive(8), []);
    const offset = 62 * 2 ** 40 - clusterBytes;
    await file.write(offset, clusterAt(offset));
    expect(await isIntact(offset)).toBe(true);
  });

  test('is encrypted, and notices damage', async () => {
    const system = drive(8);
    const { fill, isIntact } = host(system, []);
    await fill(clusterBytes);
    const path = openFileIn(system);
    const stored = readFileSync(path);
    expect(stored.length).toBeGreaterThan(clusterBytes);
    expect(stored.includes('secret')).toBe(false);
    stored[100] ^= 1;
    writeFileSync(path, stored);
    await expect(isIntact(0)).rejects.toThrow('is damaged');
  });

  test('gives way when the store needs its room', async () => {
    const system = drive(8);
    const { fill, shortage } = host(system, []);
    await fill(4 * MiB);
    writeFileSync(join(system, 'replica'), Buffer.alloc(freeIn(system) - 4096));
    expect(await shortage).toMatchObject({ code: 'disk-full' });
  });
});
