// The header of a VM's swap as util-linux reads it, and its device in real QEMU.

import { execFileSync } from 'node:child_process';
import { readFileSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import { newHardware } from '../../../src/model/vm/hardware.ts';
import { swapHeader } from '../../../src/model/vm/swap.ts';
import { seedFiles } from '../../../src/qemu/devices/seed-files.ts';
import { runFiles } from '../../../src/qemu/run-files.ts';
import { patience } from '../../support/guest-conformance.ts';
import { migrate, twoHosts } from '../../support/guest-migration.ts';
import { disk, events, launchOf, needGuestImage, untilItCounts } from '../../support/guests.ts';
import { askQemu, qemuDriver } from './hardware-support.ts';
import { tempFolder } from './support.ts';

beforeAll(needGuestImage);

const MiB = 2 ** 20;
const uuid = '6f1d5a70-3c9b-4e52-8a47-d20e91b6f438';
const tool = (name, ...args) =>
  execFileSync(`/sbin/${name}`, args, { encoding: 'utf8', stdio: 'pipe' });
const served = async (name) => ({ name, socket: (await disk(tempFolder())).socket });

test.each([16 * MiB, 17 * MiB + 4096, 5000 * MiB])(
  'the header of %i bytes is that of mkswap',
  (size) => {
    const sparse = (content) => {
      const path = join(tempFolder(), 'swap');
      writeFileSync(path, content, { mode: 0o600 });
      truncateSync(path, size);
      return path;
    };
    const [ours, theirs] = [sparse(swapHeader(size)), sparse('')];
    expect(tool('blkid', '--probe', ours)).toContain(
      `LABEL="holdfast-swap" UUID="${uuid}" VERSION="1" TYPE="swap"`,
    );
    expect(tool('swaplabel', ours)).toContain('LABEL: holdfast-swap');
    tool('mkswap', '--label', 'holdfast-swap', '--uuid', uuid, theirs);
    truncateSync(theirs, 4096);
    expect(readFileSync(theirs).equals(swapHeader(size))).toBe(true);
  },
);

test('only the vendor data turns the swap on', () => {
  const userData = '#cloud-config\nmounts: []\n';
  const files = (settings) => seedFiles({ vm: '1', name: 'a', settings }, { userData });
  expect(files({})['vendor-data']).not.toContain('swapon');
  expect(files({ swapBytes: 16 * MiB })).toEqual({
    ...files({}),
    'vendor-data': expect.stringContaining('swapon LABEL=holdfast-swap'),
  });
});

const hardware = newHardware('pc-q35-7.2', 'qemu64', { disks: ['disk0', 'disk1'], nics: [] });
const attachments = { disk1: { bus: 'sata' } };

test.each([
  ['virtio disks', { hardware }, 'scsi-hd'],
  ['a SATA disk', { hardware, attachments }, 'virtio-blk-pci'],
  ['a SATA disk, without recorded hardware', { attachments }, 'virtio-blk-pci'],
])(
  'beside %s, the swap leaves the first disk its name, and the guest continues only with it',
  { timeout: patience },
  async (_, machine, type) => {
    const [one, two] = await twoHosts(qemuDriver);
    const disks = await Promise.all(['disk0', 'disk1', 'swap'].map(served));
    const launch = launchOf(null, { ...machine, disks, diskOrder: ['disk0', 'disk1'] });
    const guest = await one.driver.start(launch);
    await untilItCounts(events(guest));
    const lost = { ...launch, disks: disks.slice(0, 2), absentDisks: ['swap'] };
    await expect(migrate(guest, one, two, lost)).rejects.toThrow('disk swap is not available');

    const there = await migrate(guest, one, two, launch);
    await untilItCounts(there.seen);
    const ask = (command, args) => askQemu(runFiles(two.runDir, launch.vm), command, args);
    expect(await ask('qom-get', { path: 'virtio-swap', property: 'type' })).toBe(type);
    const written = (await ask('query-blockstats')).filter(({ stats }) => stats.wr_bytes > 0);
    expect(written.map((drive) => drive['node-name'])).toContain('disk0');
    expect(written.map((drive) => drive['node-name'])).not.toContain('swap');
    const waits = (await there.guest.diskIo())?.find(({ disk }) => disk === 'disk0')?.waits;
    expect(waits?.write.totalMs).toBeGreaterThan(0);
    await there.guest.kill();
  },
);
