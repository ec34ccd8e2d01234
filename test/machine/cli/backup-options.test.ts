// Disks with `backup=no`, pins and notes, and the only repository, through the command line.

import { expect, it } from 'vitest';
import { Repositories } from '../manual/repositories.ts';

async function withWeb() {
  const repositories = new Repositories();
  const api = await repositories.serve();
  await api.prepare(
    'backup repository add nas /mnt/backup',
    'vm create web --memory 128M --disk 4M --disk 4M,backup=no --boot counter',
  );
  return { ...api, repositories };
}

it('leaves out a disk with backup=no, says so, and keeps it in a restore', async () => {
  const { run, json, prepare, manager } = await withWeb();
  const objectOf = () => manager.objects('web').find(({ name }) => name === 'disk1')?.object;
  const said = 'It has no disk1, which backups leave out (backup=no)';
  await prepare('vm start web');
  expect((await run('backup create web')).out).toContain(said);
  const [{ id, disks, missingDisks }] = await json('backup list');
  expect([disks.length, missingDisks]).toEqual([1, undefined]);
  expect((await run('backup list')).out).toContain('ok, without disk1');
  expect((await run(`backup restore ${id} --as copy`)).err).toContain(said);
  await prepare('vm stop web');
  const before = objectOf();
  expect((await run(`backup restore ${id} --replace web --yes`)).err).toContain(
    'Its disk1 is not in the backup (backup=no), and is unchanged',
  );
  expect([objectOf()]).toEqual([before ?? 'missing']);
  expect((await run('vm show web')).out).toContain('backup=no');
  expect((await run('disk list')).out).toMatch(/web\/disk1 .*not backed up/);
  await prepare('vm clone web twin');
  expect((await json('vm show twin')).spec.disks).toMatchObject([{}, { backup: false }]);
  await prepare('disk set web/disk1 --backup yes');
  expect(await json('backup create web')).not.toHaveProperty('excludedDisks');
});

it('makes no backup without a disk, which would displace those that can be restored', async () => {
  const { run, json, prepare } = await withWeb();
  await prepare('disk set web/disk0 --backup no');
  const { status, err } = await run('backup create web');
  expect([status, err]).toEqual([
    1,
    expect.stringContaining('no disk to back up besides disk0, disk1'),
  ]);
  expect(await json('backup list')).toEqual([]);
  await prepare('disk set web/disk0 --backup yes', 'backup create web');
});

it('follows `backup` in a VM file', async () => {
  const { run, json, file } = await withWeb();
  const apply = (more: string) =>
    run(`apply -f ${file('db.yaml', `name: db\nmemory: 128M\ndisks: [{ size: 4M${more} }]\n`)}`);
  for (const backup of [false, undefined, false]) {
    expect(await apply(backup === false ? ', backup: false' : '')).toMatchObject({ status: 0 });
    expect((await json('vm show db')).spec.disks[0].backup).toBe(backup);
  }
});

it('pins and notes backups, and asks for a repository once there are two', async () => {
  const { run, json, prepare } = await withWeb();
  const { id } = await json('backup create web --pin --note first');
  await prepare('backup create web', 'backup create web');
  expect((await run('backup list')).out).toMatch(/ok, pinned.* first\n/);
  expect((await run('backup prune --keep-yearly 1 --yes')).out).toContain(
    'Left 1 pinned backup alone.\nRemoved 1 backup, kept 2',
  );
  expect((await run(['backup', 'note', id, 'two\nlines'])).err).toContain('one line');
  await prepare(`backup unpin ${id}`, 'backup prune --keep-hourly 1 --yes');
  expect(await json('backup list')).toHaveLength(1);
  await prepare('backup repository add far /mnt/offsite');
  expect((await run('backup create web')).err).toMatch(/several repositories, so give --to/);
});

it('shows a stopped VM as powered off, and not as pending, during its backup', async () => {
  const { manager, cluster, json, repositories } = await withWeb();
  repositories.hangs = true;
  const before = (await json('vm show web')).protection;
  await manager.createBackup('web', { repository: 'nas' }, null);
  await cluster.run(3000);
  expect(await json('vm show web')).toMatchObject({ host: 'h1', power: 'off', protection: before });
});
