// Snapshots, backups, moves and migrations under a writing guest, on the QEMU that is installed.

import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { hasDefect } from '../../../src/model/qemu/defects.ts';
import { tempFolder } from '../../machine/qemu/support.ts';
import { buildProgramWith } from '../../virtual/simulator/planted-bug-search.ts';
import { unguardedMirror } from '../../virtual/simulator/planted-bugs.ts';
import { Writer } from './writer.ts';

const said = execFileSync('qemu-system-x86_64', ['--version'], { encoding: 'utf8' });
const version = /version (\d+\.\d+\.\d+)/.exec(said)?.[1] ?? '';

/** Each returns the blocks that were lost. */
const mirrors = {
  async 'the merge of the top qcow2 layer'(program?: string) {
    const writer = await Writer.started('qcow2 layers', program);
    await writer.ask('snapshot', 'create', 'db', 'first');
    await writer.writesEverywhere();
    await writer.migrate();
    await writer.ask('snapshot', 'remove', 'db', 'first');
    return writer.lost(await writer.stop());
  },
  async 'the move of a qcow2 file into the store'(program?: string) {
    const writer = await Writer.started('qcow2', program);
    await writer.migrate();
    await writer.ask('disk', 'move', 'db/disk0', '--to', 'builtin');
    return writer.lost(await writer.stop());
  },
};

const twoCpusWith = (...disks: string[]) => [
  '--cpus',
  '2',
  ...disks.flatMap((it) => ['--disk', `16MiB,${it}`]),
];
const shapes = [
  ['one disk', {}],
  ['three virtio disks', { options: twoCpusWith('iops=50', 'bus=virtio') }],
  [
    'a shared SCSI controller',
    { bus: 'scsi', options: twoCpusWith('bus=virtio', 'bus=scsi,iops=50') },
  ],
  [
    'a SCSI controller for each disk',
    { bus: 'scsi', options: ['--scsi-per-disk', ...twoCpusWith('bus=scsi,iops=50', 'bus=virtio')] },
  ],
] as const;

describe(`QEMU ${version}`, () => {
  it('is the one that was asked for', () => {
    expect(`${version}.`.startsWith(`${process.env['QEMU_VERSION'] ?? version}.`)).toBe(true);
  });

  for (const [what, lose] of Object.entries(mirrors)) {
    it(`loses no write in ${what}`, async () => {
      expect(await lose()).toEqual([]);
    });

    // Where the table calls a version sound, the test above has run without the remedy.
    if (!hasDefect(version, 'mirror-scan')) continue;
    it(`loses writes in ${what} without the remedy`, async () => {
      const lost = await lose(await buildProgramWith(unguardedMirror, tempFolder()));
      console.log(`The control has lost ${lost.length} writes in ${what}.`);
      expect(lost).not.toEqual([]);
    });
  }

  it.each(shapes)(
    'keeps every write through snapshots, backups, migrations and moves, with %s',
    async (_, shape) => {
      const writer = await Writer.started('store', undefined, shape);
      const { folder } = writer.cluster;
      const repository = join(folder, 'repository');
      const backups: { id: string; last: number }[] = [];
      const backUp = async () => {
        const last = writer.durable;
        const made = await writer.cluster.json(
          writer.host,
          'backup',
          'create',
          'db',
          '--to',
          repository,
        );
        backups.push({ ...made, last });
      };
      const snapshot = async (name: string) => {
        const last = writer.durable;
        await writer.ask('snapshot', 'create', 'db', name);
        await writer.writesEverywhere();
        return last;
      };

      await snapshot('lower');
      const inUpper = await snapshot('upper');
      await backUp();
      await writer.migrate();
      await backUp();
      await writer.migrate();
      await writer.ask('snapshot', 'remove', 'db', 'lower');
      expect(await writer.lost(inUpper, 'db', 'upper')).toEqual([]);
      await writer.ask('snapshot', 'remove', 'db', 'upper');
      await writer.ask('disk', 'move', 'db/disk0', '--to', join(folder, 'disk.raw'));
      await backUp();
      await writer.migrate();
      await writer.ask('disk', 'move', 'db/disk0', '--to', 'builtin');
      expect(await writer.lost(await writer.stop())).toEqual([]);

      expect(backups.slice(0, 2)).toMatchObject([{ incremental: false }, { incremental: true }]);
      for (const [index, { id, last }] of backups.entries()) {
        const name = `restored-${index}`;
        await writer.ask('backup', 'restore', id, '--from', repository, '--as', name);
        expect(await writer.lost(last, name)).toEqual([]);
      }
    },
  );
});
