// Huge pages with real QEMU. The tests take none of the machine's: the driver reads a pool that a test has written, and
// QEMU is asked for more than any machine has, or gets the same kind of memory with small pages.

import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { totalmem } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { vmId } from '../../../src/model/ids.ts';
import { hugepageArguments, readHugepagePools } from '../../../src/qemu/hugepages.ts';
import { runFiles } from '../../../src/qemu/run-files.ts';
import { isLongRun } from '../../support/effort.ts';
import { patience } from '../../support/guest-conformance.ts';
import { beginMigration, twoHosts } from '../../support/guest-migration.ts';
import { launchOf, needGuestImage } from '../../support/guests.ts';
import { askQemu, bootCode, qemuDriver } from './hardware-support.ts';
import { tempFolder, until } from './support.ts';

const [MiB, GiB] = [2 ** 20, 2 ** 30];

function pools(
  counts: Record<number, { nr: number; free?: number; resv?: number; surplus?: number }>,
): string {
  const dir = tempFolder();
  for (const [kibibytes, { nr, free = nr, resv = 0, surplus = 0 }] of Object.entries(counts)) {
    const pool = join(dir, `hugepages-${kibibytes}kB`);
    mkdirSync(pool);
    for (const [name, count] of Object.entries({ nr, free, resv, surplus }))
      writeFileSync(join(pool, `${name}_hugepages`), `${count}\n`);
  }
  return dir;
}

const hugeLaunch = (memoryBytes: number, more = {}) =>
  launchOf(null, { memoryBytes, settings: { hugepages: true, balloon: true }, ...more });

test('guests can have the pool, less what other programs use or have reserved', () => {
  const dir = pools({ 2048: { nr: 100, free: 70, resv: 20 }, 1048576: { nr: 1 } });
  expect(readHugepagePools(30 * MiB, dir)).toEqual({
    allBytes: GiB + 200 * MiB,
    forGuestsBytes: 130 * MiB,
  });
  // A guest that has just exited may still be counted.
  expect(readHugepagePools(GiB, dir).forGuestsBytes).toBe(200 * MiB);
  expect(readHugepagePools(0, join(dir, 'none'))).toEqual({ allBytes: 0, forGuestsBytes: 0 });
});

test('pages that a guest still holds of a pool that was made smaller are not offered again', () => {
  const shrunk = (surplus: number) => pools({ 2048: { nr: 32, free: 0, surplus } });
  expect(readHugepagePools(64 * MiB, shrunk(32)).forGuestsBytes).toBe(0);
  expect(readHugepagePools(64 * MiB, shrunk(12)).forGuestsBytes).toBe(40 * MiB);
});

test("the pools are read as the kernel's own summary has them", () => {
  const [, kibibytes = 0] = /^Hugetlb: *(\d+)/m.exec(readFileSync('/proc/meminfo', 'latin1')) ?? [];
  expect(readHugepagePools(0).allBytes).toBe(1024 * Number(kibibytes));
});

test('a host offers its pool apart from its ordinary memory', async () => {
  const options = { runDir: tempFolder(), hugepagesDir: pools({ 2048: { nr: 128 } }) };
  const driver = await qemuDriver(options);
  expect(driver.capabilities().hugepageBytes).toBe(256 * MiB);
  expect(driver.capacity().memoryBytes).toBe(Math.floor(0.9 * (totalmem() - 256 * MiB)));
  const configured = await qemuDriver({ ...options, capacity: { memoryBytes: totalmem() } });
  expect(configured.capacity().memoryBytes).toBe(totalmem() - 256 * MiB);
  await expect(driver.start(hugeLaunch(512 * MiB))).rejects.toMatchObject({
    code: 'no-capacity',
    message: expect.stringContaining('512 MiB of huge pages, this host has 256 MiB free'),
  });
});

test('QEMU builds the RAM block `pc.ram` from pages of 2 MiB', () => {
  const [, backend, ...rest] = hugepageArguments(hugeLaunch(64 * MiB));
  // Without a reservation, a stopped machine needs no page.
  const object = ['-object', `${backend},reserve=off`];
  const stopped = '-M q35 -m 64M -S -nodefaults -display none -monitor stdio'.split(' ');
  const said = execFileSync('qemu-system-x86_64', [...stopped, ...object, ...rest], {
    input: 'info ramblock\nquit\n',
  });
  expect(String(said)).toMatch(/ pc\.ram +2 MiB /);
});

test('a start fails for lack of capacity if Linux lacks the pages after all', async () => {
  needGuestImage();
  const hugepagesDir = pools({ 2048: { nr: 2 ** 18 } });
  const driver = await qemuDriver({ runDir: tempFolder(), hugepagesDir });
  await expect(driver.start(hugeLaunch(512 * GiB))).rejects.toMatchObject({
    code: 'no-capacity',
    message: expect.stringContaining('Cannot allocate memory'),
  });
});

test('a guest in such a memfd boots, holds its pages and migrates', {
  timeout: patience,
}, async () => {
  needGuestImage();
  const qemuPath = join(tempFolder(), 'qemu');
  const script = 'exec qemu-system-x86_64 "${@/,hugetlb=on,hugetlbsize=2097152/}"';
  writeFileSync(qemuPath, `#!/bin/bash\n${script}\n`, { mode: 0o755 });
  const hugepagesDir = pools({ 2048: { nr: 64 } });
  const [one, two] = await twoHosts((options) =>
    qemuDriver({ ...options, qemuPath, hugepagesDir }),
  );
  const path = join(tempFolder(), 'disk');
  writeFileSync(path, bootCode('D'));
  const bootSector = { boot: 'disk', disks: [{ name: 'disk0', path, format: 'raw' }] };
  const launch = hugeLaunch(96 * MiB, isLongRun ? {} : bootSector);
  const files = ({ runDir }: { runDir: string }) => runFiles(runDir, launch.vm);
  const guest = await one.driver.start(launch);
  await until(() => readFileSync(files(one).serialLog, 'utf8') !== '');
  await expect(one.driver.start({ ...launch, vm: vmId('other') })).rejects.toThrow('32 MiB free');

  // The target builds the machine that the guest has, whatever its definition says by now.
  const { transfer } = await beginMigration(guest, one, two, { ...launch, settings: {} });
  expect(await askQemu(files(one), 'query-status')).toMatchObject({ running: false });
  await transfer();
  expect(await askQemu(files(two), 'query-memdev')).toMatchObject([
    { id: 'pc.ram', size: 96 * MiB, share: true },
  ]);
});
