// What operators and viewers may do with backups, and that they learn no path of a host.

import { expect, it } from 'vitest';
import { noRepository } from '../../../../src/backup/worker/store/store.ts';
import { password } from '../access/remote-host.ts';
import { twoProjects } from './two-projects.ts';

const nas = { repository: 'nas' };

async function withRoles() {
  const world = await twoProjects();
  const { access, as, addVm, run } = world;
  async function user(name: string, role: 'admin' | 'operator' | 'viewer' | 'none') {
    await access.users.create({ name, role, password });
    if (role === 'none') await run(`project grant shop --user ${name} --role viewer`);
    return as(await access.logins.login(name, password, 'set-up'));
  }
  await addVm('web', { project: 'shop' });
  await addVm('secret-db', { project: 'secret-team' });
  return {
    ...world,
    admin: await user('ada', 'admin'),
    operator: await user('otto', 'operator'),
    viewer: await user('vera', 'viewer'),
    member: await user('max', 'none'),
  };
}

it('lets operators make, pin and run backups, and viewers list them', async () => {
  const { operator, viewer, member, ann, admin, ended, run, json, cluster } = await withRoles();
  const backUp = async (vm: string) =>
    (await ended((await operator(`POST /v1/vms/${vm}/backups`, nas)).body)).result.id;
  const [own, foreign] = [await backUp('web'), await backUp('secret-db')];
  await run('backup job set nightly --calendar 02:30 --keep-hourly 2 --keep-yearly 1');
  expect(await json('backup job show nightly')).toMatchObject({
    ...nas,
    keep: { hourly: 2, yearly: 1 },
  });
  const list = 'GET /v1/backups?repository=nas';
  expect((await viewer(list)).body.backups).toHaveLength(2);
  expect((await member(list)).body.backups).toMatchObject([{ id: own }]);
  expect((await operator(`POST /v1/backups/${own}/pin`, nas)).body.pinned).toBe(true);
  expect((await ann(`PUT /v1/backups/${own}/note`, { ...nas, note: 'x' })).body.note).toBe('x');
  expect((await ann(`POST /v1/backups/${foreign}/pin`, nas)).status).toBe(404);

  const settings = { ...nas, calendar: 'daily', keep: { last: 1 } };
  const refusals = [
    viewer('POST /v1/vms/web/backups', nas),
    viewer('POST /v1/backup-jobs/nightly/run', {}),
    viewer(`POST /v1/backups/${own}/pin`, nas),
    viewer('GET /v1/backups?repository=/shared/nas'),
    viewer(`${list}&keyFile=/shared/key`),
    operator('POST /v1/vms/web/backups', { repository: '/shared/other' }),
    operator(`POST /v1/backups/${own}/pin`, { repository: '/shared/nas' }),
    operator(`POST /v1/backups/${own}/unpin`, nas),
    ann(`POST /v1/backups/${own}/unpin`, nas),
    operator('POST /v1/backups/prune', { ...nas, keep: { last: 1 } }),
    operator('PUT /v1/backup-jobs/nightly', settings),
    operator('PUT /v1/vms/web/backup-schedules/own', settings),
  ];
  expect((await Promise.all(refusals)).map(({ status }) => status)).toEqual(
    refusals.map(() => 403),
  );
  expect((await run(`backup prune ${own} --yes`)).err).toContain('is pinned');
  expect((await admin(`POST /v1/backups/${own}/unpin`, nas)).body).not.toHaveProperty('pinned');

  expect((await operator('POST /v1/backup-jobs/nightly/run', {})).status).toBe(200);
  await cluster.run(30_000);
  expect((await viewer(list)).body.backups).toMatchObject(Array(4).fill({ schedule: null }));
});

it("names a repository's directory only to admins", async () => {
  const { operator, viewer, ann, admin, ended, repository } = await withRoles();
  repository.failure = noRepository('/shared/nas');
  await ended((await operator('POST /v1/vms/web/backups', nas)).body);
  const routes = ['backups?repository=nas', 'backup-repositories', 'tasks', 'events', 'history'];
  for (const route of routes.map((path) => `GET /v1/${path}`)) {
    expect((await admin(route)).text, route).toContain('/shared/nas');
    for (const user of [operator, viewer, ann])
      expect((await user(route)).text, route).not.toContain('/shared');
  }
  const { body } = await viewer('GET /v1/backups?repository=nas');
  expect(body.message).toBe('There is no backup repository at nas');
});

it("leaves a repository's directory in what users have written", async () => {
  const { operator, addVm } = await withRoles();
  await addVm('nfs', { cloudInit: { userData: '#!/bin/sh\nmount srv:/x /shared/nas\n' } });
  const file = await operator('GET /v1/vms/nfs/file/with-secrets');
  expect(file.body.text).toContain('mount srv:/x /shared/nas');
  const value = { from: '/shared/nas/a', location: '/shared/nas' };
  await operator('PUT /v1/metadata', { changes: [{ vm: 'nfs', service: 's', key: 'k', value }] });
  expect((await operator('GET /v1/metadata?service=s&key=k')).body.values).toMatchObject([
    { value },
  ]);
});
