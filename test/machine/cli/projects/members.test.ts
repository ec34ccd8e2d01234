// What the members of a project can do, and what becomes of that when VMs move and grants end.

import { once } from 'node:events';
import { expect, it } from 'vitest';
import { routeList } from '../../../../src/api/routes/route-list.ts';
import { roles } from '../../../../src/model/settings/access.ts';
import { createSecrets } from '../../../../src/platform/secrets.ts';
import { password } from '../access/remote-host.ts';
import { webVm } from '../served-cluster.ts';
import { twoProjects } from './two-projects.ts';

const repository = 'nas';

it('does not let a member separate the VMs of other projects by site', async () => {
  const { ann, addVm } = await twoProjects();
  await addVm('secret-db', { project: 'secret-team', separate: 'db' });
  await addVm('db', { project: 'shop', separate: 'db' });
  await addVm('web', { project: 'shop', separate: 'shop/web' });
  const refused = await ann('PATCH /v1/vms/db', { separateBy: 'site' });
  expect(refused).toMatchObject({ status: 403 });
  expect(refused.body.message).toContain('Separating the group db by site');
  expect((await ann('PATCH /v1/vms/db', { separateBy: 'host' })).status).toBe(200);
  expect((await ann('PATCH /v1/vms/web', { separateBy: 'site' })).status).toBe(200);
});

it('lets a member create, back up and restore VMs, within what the project allows', async () => {
  const { ann, ended, run, manager, addVm, cluster } = await twoProjects();
  cluster.allowViolation('removed-by-user'); // a restore in place deletes the former disk
  const mac = '52:54:00:00:00:07';
  await addVm('secret-db', { project: 'secret-team', nics: [{ bridge: 'br1', mac }] });
  const web = { ...webVm, nics: [{ bridge: 'br0', vlan: 25 }], separate: 'shop/web' };
  expect((await ann('POST /v1/vms', web)).body).toMatchObject({ spec: { project: 'shop' } });
  expect((await ann('POST /v1/plans', { vms: [web] })).body).toMatchObject([{ action: 'none' }]);
  expect((await ann('GET /v1/vms/web/stats?after=1')).status).toBe(200);
  for (const [route, body, message] of [
    ['PATCH ', { addNics: [{ bridge: 'br0' }] }, 'may not use the network br0'],
    ['PATCH ', { addNics: [{ bridge: 'br0', vlan: 30 }] }, 'may not use the network br0:30'],
    [
      'PATCH ',
      { addNics: [{ bridge: 'br0', vlan: 20, mac }] },
      'is already taken. The details are hidden',
    ],
    ['PATCH ', { name: 'Secret-DB' }, 'The name Secret-DB is not available'],
    ['PATCH ', { after: ['secret-db'] }, 'project shop has no VM'],
    ['PATCH ', { together: 'db' }, 'begin with its name'],
    ['PATCH ', { project: null }, 'needs a role for the cluster'],
    ['POST /disks', { path: '/shared/disk' }, 'needs the role admin'],
    ['PATCH ', { disks: { disk0: { identity: null } } }, 'needs the role admin'],
    ['PATCH ', { disks: { disk0: { path: '/dev/sda' } } }, 'needs the role admin'],
    ['PATCH ', { disks: { disk0: { unfenced: true } } }, 'needs the role admin'],
    ['POST /disks', { from: 'image:other' }, 'has no image other'],
    [
      'POST /disks/disk0/policy',
      { policy: { failuresToTolerate: 0, stripes: 1 } },
      'this storage policy',
    ],
    ['POST /disks/disk0/move', { to: 'pool' }, 'the storage pool'],
    ['POST /backups', { repository: '/shared/nas' }, 'at a path'],
    [
      'PUT /backup-schedules/a',
      { repository, calendar: 'daily', copyTo: 'far' },
      'the repository far',
    ],
  ] as const) {
    expect
      .soft((await ann(route.replace(' ', ' /v1/vms/web'), body)).body.message)
      .toContain(message);
  }
  await manager.backupJobs.set('near', { repository, calendar: 'daily', exclude: ['secret-db'] });
  await manager.backupJobs.set('path', { repository: '/shared/nas', calendar: 'daily' });
  expect((await ann('POST /v1/vms/web/backup-jobs/path/run')).status).toBe(403);
  expect((await ann('POST /v1/backup-jobs/near/run')).status).toBe(403);
  expect((await ann('POST /v1/vms/web/backup-jobs/near/run')).body).toMatchObject({
    vms: [{ vmName: 'web', state: 'waiting' }],
    exclude: [],
    excludedNames: [],
  });
  for (const job of ['near', 'path']) await cluster.wait(manager.backupJobs.remove(job));
  async function result(route: string, body: object) {
    const begun = await ann(route, body);
    expect(begun).toMatchObject({ status: 202 });
    const task = (await ann(`GET /v1/tasks/${(await ended(begun.body)).id}`)).body;
    return task.result ?? task.error;
  }
  const { id: backup } = await result('POST /v1/vms/web/backups', { repository });
  expect(await result('POST /v1/vms/web/restore', { repository, backup })).toMatchObject({
    backup,
  });
  const foreign = await ended(await manager.createBackup('secret-db', { repository }, null));
  const stolen = { repository, backup: (foreign.result as { id: string }).id };
  expect((await ann('POST /v1/vms/web/restore', stolen)).body.code).toBe('unknown-backup');
  await run('project set shop --cpus 1');
  const restore = () => result(`POST /v1/backups/${backup}/restore`, { repository, name: 'again' });
  expect(await restore()).toMatchObject({ code: 'quota-exceeded' });
  await ann('DELETE /v1/vms/web');
  expect((await ann('GET /v1/history?vm=web')).text).toContain('vm.removed');
  expect(await restore()).toMatchObject({ name: 'again' });
  expect((await run('project show shop')).out).toMatch(/vCPUs: +1 of 1.*user ann \(operator\)/s);

  expect((await run('project remove shop')).err).toContain('still has VMs');
  await manager.removeVm('again');
  await run('project remove shop');
  await run('project create shop --repositories nas');
  expect((await ann('GET /v1/vms')).status).toBe(403);
  await run('project grant shop --user ann --role operator');
  for (const path of ['history', 'tasks', 'backups?repository=nas']) {
    expect((await ann(`GET /v1/${path}`)).text).toMatch(/"(events|tasks|backups)":\[\]/);
  }
});

it('checks the limits in a plan, with its VMs together', async () => {
  const { ann, run } = await twoProjects();
  await ann('POST /v1/vms', webVm);
  await run('project set shop --cpus 2 --disk 1G');
  const named = (name: string, more = {}) => ({ ...webVm, name, ...more });
  const plan = async (...vms: object[]) => (await ann('POST /v1/plans', { vms })).body;
  const refusal = (code: string) => ({ refusals: [{ code }] });
  expect(
    await plan(named('a', { nics: [{ bridge: 'br1' }] }), named('b'), named('c'), webVm),
  ).toMatchObject([
    refusal('forbidden'),
    { action: 'create' },
    refusal('quota-exceeded'),
    { action: 'none' },
  ]);
  expect(await plan(named('web', { cpus: 2 }))).toMatchObject([{ action: 'update' }]);
  await run('project set shop --disk 1M');
  expect(await plan(named('web', { disks: [{ sizeBytes: 2 ** 25 }] }))).toMatchObject([
    refusal('quota-exceeded'),
  ]);
  expect((await plan(named('WEB', { disks: [{ from: 'image:other' }] }))).message).toBe(
    'Your project has no image other',
  );
});

it('binds no projects through a reused name, and restores a moved VM into its new project', async () => {
  const { ann, run, addVm, manager, ended } = await twoProjects();
  const specOf = (name: string) => manager.vms().find((vm) => vm.name === name)?.spec;
  await addVm('secret-web', { project: 'secret-team', after: ['gone'] });
  await addVm('web', { project: 'shop', after: ['db', 'cache'] });
  expect((await ann('POST /v1/vms', { ...webVm, name: 'gone' })).body.code).toBe('name-in-use');
  for (const route of ['PATCH /v1/vms/web', 'POST /v1/vms/web/clone'])
    expect((await ann(route, { name: 'gone' })).body.code).toBe('name-in-use');
  const { result } = await ended(await manager.createBackup('web', { repository }, null));
  const { id } = result as { id: string };
  await ann('PATCH /v1/vms/web', { after: null });
  await addVm('db', { project: 'secret-team' });
  await ended((await ann(`POST /v1/backups/${id}/restore`, { repository, name: 'again' })).body);
  expect(specOf('again')?.after).toEqual(['cache']);
  await run('vm set web --project secret-team');
  await run(`backup restore ${id} --from nas --as moved`);
  expect(specOf('moved')?.project).toBe('secret-team');
});

it('ends a console when its VM moves, and a stream when the grant ends', async () => {
  const { ann, run, manager } = await twoProjects();
  const key = { 'idempotency-key': 'one' };
  const stream = await ann.open('GET /v1/history/stream');
  let events = '';
  stream.on('data', (chunk) => (events += chunk)).on('error', () => {});
  await ann('POST /v1/vms', webVm, key);
  await ann('POST /v1/vms/web/start');
  manager.consoles.readLog = () => new Promise(() => {});
  const { socket, statusCode } = await ann.open('GET /v1/vms/web/console/websocket', undefined, {
    connection: 'upgrade',
    upgrade: 'websocket',
    'sec-websocket-version': '13',
    'sec-websocket-key': `${'A'.repeat(22)}==`,
  });
  expect(statusCode).toBe(101);
  await Promise.all([
    once(socket.resume(), 'close'),
    run('vm set web --project secret-team --name secret-web'),
  ]);
  expect((await ann('POST /v1/vms', webVm, key)).body.code).toBe('idempotency-key-reused');
  await Promise.all([
    new Promise((resolve) => stream.once('close', resolve)),
    run('project revoke shop --user ann'),
  ]);
  expect(events).toContain('vm.started');
  expect(events).not.toContain('secret');
});

it('lets a member import a VM', async () => {
  const { ann, cluster, manager } = await twoProjects();
  manager.tasks.during = (work) => work; // virtual time must not run while the import waits for its client
  const lines = await ann.open('POST /v1/imports', webVm);
  const { id } = JSON.parse(String(await once(lines, 'data')));
  expect((await ann(`POST /v1/imports/${id}/finish`)).status).toBe(200);
  await Promise.all([once(lines, 'end'), cluster.run(1000)]);
  expect((await ann('GET /v1/tasks')).body.tasks).toMatchObject([{ vm: id, state: 'succeeded' }]);
});

it('does not name the VMs that are in the way', async () => {
  const { ann, manager, runVm, addVm } = await twoProjects();
  const memoryBytes = Math.floor((manager.hosts()[0]!.memoryBytes * 0.6) / 2 ** 20) * 2 ** 20;
  await runVm('secret-db', 'host-1', { memoryBytes, priority: 'lowest' });
  await addVm('web', {
    project: 'shop',
    memoryBytes,
    affinity: { hosts: ['host-1'], required: true },
  });
  expect(JSON.stringify(await manager.why.vm('web'))).toContain('secret-db');
  for (const route of ['GET /v1/vms/web/why', 'POST /v1/vms/web/start', 'GET /v1/tasks']) {
    const { text } = await ann(route);
    expect(text).toContain('memory');
    expect(text).not.toContain('secret');
  }

  // Nor do the search, the failed tasks and the total of the report.
  expect((await ann('GET /v1/vms?search=secret')).body).toEqual([]);
  const failedSince = async (at: number) =>
    (await ann(`GET /v1/tasks?active=true&failedSince=${at}`)).body.tasks;
  const failed = await failedSince(0);
  expect(failed).toMatchObject([{ vmName: 'web', state: 'failed' }]);
  expect(await failedSince(Math.floor(failed[0].endedAt) + 1)).toEqual([]);
  const { vms, total } = (await ann('GET /v1/availability')).body;
  expect(vms).toMatchObject([{ name: 'web', ...total }]);
});

it('adds the roles of groups to that for the cluster, and narrows a token to one project', async () => {
  const { access, as, run, addVm, settings, cluster } = await twoProjects();
  for (const project of ['shop', 'secret-team']) {
    await addVm(project, {
      project,
      cloudInit: { userData: `#cloud-config\n# key of ${project}` },
    });
  }
  const { id } = await access.users.create({ name: 'bob', role: 'viewer', password });
  await cluster.wait(settings.set('userGroups', { groups: ['devs'] }, id));
  await run('project grant shop --group devs --role operator');
  const tokenWith = async (more: object) =>
    as(await access.tokens.create(null, { name: 't', user: 'bob', ...more }));
  for (const [more, statuses, keys] of [
    [{}, [200, 403], ['key of shop']],
    [{ role: 'viewer' }, [403, 403], null],
    [{ project: 'shop' }, [200, 404], ['key of shop']],
    [{ project: 'shop', role: 'viewer' }, [403, 403], null],
  ] as const) {
    const call = await tokenWith(more);
    const change = async (vm: string) => (await call(`PATCH /v1/vms/${vm}`, { cpus: 1 })).status;
    expect([await change('shop'), await change('secret-team')]).toEqual(statuses);
    expect((await call('GET /v1/vms')).text.match(/key of \w+/g)).toEqual(keys);
  }
  await expect(tokenWith({ project: 'secret-team' })).rejects.toThrow('has no role');
});

it('keeps the access of users and tokens that release 0.3.0 has stored', async () => {
  const { as, addVm, settings, cluster } = await twoProjects();
  await addVm('web', { project: 'shop' });
  const digest = createSecrets().digest('s');
  for (const [role, limit] of [
    ['viewer', null],
    ['operator', 'admin'],
    ['admin', 'viewer'],
    ['admin', null],
  ] as const) {
    const id = `${role}${limit}`;
    await cluster.wait(settings.set('user', { name: id, createdAt: 0 }, id));
    await cluster.wait(settings.set('userRole', { role }, id));
    const stored = {
      user: id,
      name: 't',
      digest,
      role: limit,
      password: null,
      createdAt: 0,
      expiresAt: 2 ** 50,
      revoked: false,
    };
    await cluster.wait(settings.set('apiToken', stored, id));
    const call = as({ token: `holdfast-api-v1.${id}.s` });
    const rank = Math.min(roles.indexOf(role), roles.indexOf(limit ?? role));
    for (const { key } of routeList.filter(
      (route) => roles.findIndex((one) => one === route.role) > rank,
    )) {
      expect((await call(key.replace(/:\w+/g, 'web'))).status, `${key} as ${id}`).toBe(403);
    }
    const tries = [
      ['GET /v1/vms/web'],
      ['POST /v1/vms/web/boot', { boot: 'disk' }],
      ['GET /v1/users'],
    ] as const;
    for (const [route, body] of tries.slice(0, rank + 1))
      expect((await call(route, body)).status).toBe(200);
  }
});
