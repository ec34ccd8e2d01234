import { execFileSync } from 'node:child_process';
import { mkdirSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { openLocalDisk } from '../../../src/platform/disk/disk.ts';
import { cleanUp, temporaryFolder } from './fixture.ts';

const MiB = 2 ** 20;

it('measures what sparse files take, and finds the mount point', async () => {
  const folder = await temporaryFolder();
  const disk = await openLocalDisk(folder);
  cleanUp(() => disk.close());
  expect((await disk.allocation('components')).files.size).toBe(0);
  mkdirSync(join(folder, 'components'));
  const file = join(folder, 'components/a.data');
  writeFileSync(file, Buffer.alloc(MiB, 'data'));
  truncateSync(file, 1024 * MiB);
  const { files, mountPoint } = await disk.allocation('components');
  expect((files.get('components/a.data') ?? 0) / MiB).toBeCloseTo(1, 0);
  writeFileSync(join(folder, 'components/a.head'), 'head');
  const some = await disk.allocation('components', (name) => name.endsWith('.head'));
  expect([...some.files.keys()]).toEqual(['components/a.head']);
  expect(mountPoint).toBe(execFileSync('stat', ['-c', '%m', folder], { encoding: 'utf8' }).trim());
});
