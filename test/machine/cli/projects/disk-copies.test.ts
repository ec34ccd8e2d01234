// Who may copy which disk into a VM, and what the command line makes of its options.

import { expect, it } from 'vitest';
import { password } from '../access/remote-host.ts';
import { twoProjects } from './two-projects.ts';

async function withBackups() {
  const world = await twoProjects();
  const { run, manager, ended } = world;
  const backups: Record<string, string> = {};
  for (const [name, project] of [
    ['web', 'shop'],
    ['db', 'shop'],
    ['secret-db', 'secret-team'],
  ] as const) {
    await run(`vm create ${name} --project ${project} --memory 96M --disk 2M`);
    const { result } = await ended(await manager.createBackup(name, { repository: 'nas' }, null));
    backups[name] = (result as { id: string }).id;
  }
  const ofBackup = (vm: string) => ({ backup: backups[vm], repository: 'nas', disk: 'disk0' });
  return { ...world, backups, ofBackup };
}

it('lets a member copy only from the own project, and within its quota', async () => {
  const { ann, run, manager, ended, ofBackup } = await withBackups();
  const add = (copyOf: object, vm = 'web') => ann(`POST /v1/vms/${vm}/disks`, { copyOf });
  const codeOf = async (...request: Parameters<typeof add>) => (await add(...request)).body.code;
  for (const vm of ['secret-db', manager.vm('secret-db').id, 'db,secret-db'])
    expect(await codeOf({ vm, disk: 'disk0' })).toBe('unknown-vm');
  expect(await codeOf({ vm: 'db', disk: 'disk0' }, 'secret-db')).toBe('unknown-vm');
  expect(await codeOf(ofBackup('secret-db'))).toBe('unknown-backup');
  expect(await codeOf({ ...ofBackup('db'), repository: '/shared/nas' })).toBe('forbidden');
  await run('project grant secret-team --user ann --role viewer');
  expect(await codeOf({ vm: 'secret-db', disk: 'disk0' })).toBe('forbidden');
  expect(await codeOf(ofBackup('secret-db'))).toBe('unknown-backup');

  const own = [{ vm: 'db', disk: 'disk0' }, { vm: 'web', disk: 'disk0' }, ofBackup('db')];
  for (const copyOf of own) expect((await ended((await add(copyOf)).body)).error).toBeNull();
  expect(manager.vm('web').spec.disks).toHaveLength(4);
  expect(await run('project set shop --disk 11M')).toMatchObject({ status: 0 });
  for (const copyOf of own) expect(await codeOf(copyOf)).toBe('quota-exceeded');
});

it('needs an admin of the cluster to read a backup, as a restore does', async () => {
  const { access, as, ofBackup } = await withBackups();
  await access.users.create({ name: 'otto', role: 'operator', password });
  const otto = as(await access.logins.login('otto', password, 'set-up'));
  const add = (copyOf: object) => otto('POST /v1/vms/web/disks', { copyOf });
  expect((await add(ofBackup('db'))).body.message).toContain('needs the role admin');
  expect((await add({ vm: 'db', disk: 'disk0' })).status).toBe(202);
});

it('takes the source from options, and the rest from the definition', async () => {
  const { run, manager, backups } = await withBackups();
  expect((await run('disk add web --copy db/disk0')).out).toContain('file system UUIDs');
  await run(`disk add web label=old --backup ${backups['db']}/disk0 --from nas`);
  await run('project set shop --policies mirror,single');
  await run('disk add web 3M,policy=single --copy db/disk0');
  expect(manager.vm('web').spec.disks.slice(1)).toMatchObject([
    { sizeBytes: 2 * 2 ** 20 },
    { sizeBytes: 2 * 2 ** 20, label: 'old' },
    { sizeBytes: 3 * 2 ** 20, policy: { failuresToTolerate: 0 } },
  ]);
  const mistakes = {
    '': 'Expected a definition',
    'label=old': 'Expected a size',
    '--copy db': 'Expected VM/DISK',
    'from=a.raw --copy db/disk0': 'excludes from=',
    '1M --snapshot one': '--snapshot needs --copy',
    '1M --from nas': 'need --backup',
    '--backup a --from nas': 'Expected BACKUP/DISK',
    '--copy db/disk0 --backup a/disk0': 'cannot be used with',
  };
  for (const [words, text] of Object.entries(mistakes)) {
    const { status, err } = await run(`disk add web ${words}`.trim());
    expect([status, err], words).toEqual([2, expect.stringContaining(text)]);
  }
});
