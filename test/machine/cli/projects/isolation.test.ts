// Calls every route of the table as the member of one project, and aims it at the things of another.

import { expect, it, onTestFinished } from 'vitest';
import { type Route, routeList } from '../../../../src/api/routes/route-list.ts';
import { replyFilters } from '../../../../src/api/server/projects/reply-filters.ts';
import { requestChecks } from '../../../../src/api/server/projects/request-checks.ts';
import { Scope } from '../../../../src/api/server/projects/scope.ts';
import { shareSerial } from '../../../../src/model/vm/share.ts';
import { SeededRandom } from '../../../support/seeded-random.ts';
import { fixedHints } from '../api/route-world.ts';
import { type Schema, Values } from '../api/schema-values.ts';
import { twoProjects, type World } from './two-projects.ts';

/** Values by the name of a parameter or key. */
type Aim = Record<
  'vm' | 'id' | 'object' | 'backup' | 'project' | 'image' | 'after' | 'group' | 'item',
  string
>;

const nothing: Aim = {
  vm: 'no-vm',
  id: 'host-1.none',
  object: 'no-object',
  backup: '20200101-000000-00000000',
  project: 'no-project',
  image: 'no-image',
  after: 'no-vm',
  group: 'no-group',
  item: 'no-item',
  pool: 'no-pool',
  network: 'no-network',
};

/** Gives the other project a running VM with a past, and a removed one whose name the member's VM now has. */
async function furnish({ manager, addVm, runVm, ended, cluster }: World) {
  const project = 'secret-team';
  const backUp = async (vm: string) =>
    ended(await manager.createBackup(vm, { repository: 'nas' }, 'secret-user'));
  const former = await addVm('web', { project });
  await backUp('web');
  await manager.removeVm('web');
  await runVm('web', 'host-1', { project: 'shop' });
  await manager.firewall.create({ name: 'common' });
  await manager.pools.create({ name: 'secret-pool', bus: 'pci' });
  await manager.firewall.create({ name: 'secret-group', project });
  await manager.privateNetworks.create({ name: 'secret-net', project });
  const nics = [{ bridge: 'br1', firewall: { groups: ['common', 'secret-group'] } }];
  await runVm('secret-db', 'host-2', { project, nics });
  await addVm('secret-moved', { project, nics });
  await manager.changeVm('secret-moved', { project: null });
  await addVm('secret-unowned');
  await ended(await manager.snapshots.create('secret-unowned', { name: 'secret-state' }, null));
  const share = {
    share: true,
    boot: 'disk',
    disks: [{ sizeBytes: 2 ** 20, serial: shareSerial }],
    cloudInit: {},
  };
  await addVm('secret-files', { ...share, project, nics: [{ bridge: 'br1' }] });
  await addVm('files', { ...share, project: 'shop', nics: [{ bridge: 'br0', vlan: 20 }] });
  const removed = await addVm('secret-removed', { project });
  await manager.discardVm('secret-removed');
  await ended(
    (await manager.migrations.start('secret-db', { to: cluster.machine('host-1').name }))[0]!,
  );
  const task = await backUp('secret-db');
  await manager.backupSchedules.set('secret-db', 'nightly', {
    repository: 'nas',
    calendar: 'daily',
  });
  const job = { repository: 'nas', calendar: 'daily' };
  await manager.backupJobs.set('secret-job', { ...job, project });
  await manager.backupJobs.set('all', { ...job, exclude: ['secret-unowned'] });
  await manager.policies.create('secret-policy', { failuresToTolerate: 1, stripes: 2 });
  const image = await manager.images.begin({
    name: 'secret-image',
    kind: 'disk',
    sizeBytes: 2 ** 20,
    source: 'a.img',
  });
  image.finish();
  await cluster.wait(image.done);
  await cluster.run(25_000);
  const { id, objects } = manager.vm('secret-db');
  const [old = '', backup = ''] = (
    await manager.repository.list({ repository: 'nas' })
  ).backups.map((one) => one.id);
  const byName = {
    vm: 'secret-db',
    id: task.id,
    object: objects.at(-1)!.object,
    backup,
    project,
    image: 'secret-image',
    after: 'secret-db',
    group: 'secret-group',
    item: 'secret-removed',
    pool: 'secret-pool',
    network: 'secret-net',
  };
  const aims: Aim[] = [
    byName,
    { ...byName, vm: id, backup: old, item: removed.id },
    { ...byName, vm: 'SECRET-DB' },
    { ...byName, vm: 'secret-unowned' },
  ];
  // The bridge counts only as a whole word, because the random token of a login link may contain its letters.
  // `disksConverted` counts the disks of all projects.
  const words = ['secret-', '\\bbr1\\b', 'disksConverted":\\d'];
  const traces = [...words, id, former.id, task.id, old, backup];
  return { aims, traces: new RegExp(traces.join('|'), 'i') };
}

/** The reply, without what it repeats of the request. */
async function replyTo({ ann }: World, route: Route, aim: Partial<Aim>): Promise<string> {
  const named = {
    ...aim,
    ...(route.url === '/v1/shares' && { image: `image:${aim.image}` }),
    repository: 'nas',
    name: 'fresh',
    password: 'wrong',
    currentPassword: 'wrong',
    offset: '0',
    data: 'AA==',
  };
  const hints = Object.fromEntries(Object.entries(named).map(([key, value]) => [key, [value]]));
  const values = new Values(new SeededRandom(1), { ...fixedHints, ...hints });
  const fill = ({ properties = {}, required = [] }: Schema = {}) =>
    Object.fromEntries(
      Object.entries(properties)
        .filter(([key]) => required.includes(key) || (key in aim && key !== 'image'))
        .map(([key, schema]) => [key, values.valid(schema, key, 0) as string]),
    );
  const params = fill(route.params);
  const path = route.url.replace(/:(\w+)/g, (_, key) => encodeURIComponent(params[key] ?? 'x'));
  const query = new URLSearchParams(fill(route.query)).toString();
  const { status, text } = await ann(
    `${route.method} ${path}?${query}`,
    route.body && {
      ...fill(route.body),
      ...(route.url === '/v1/batches' && { action: 'stop', vms: [aim.vm] }),
    },
  );
  const repeated = (status ?? 0) < 400 ? [] : Object.values(aim);
  return repeated.reduce((rest, value) => rest.replaceAll(value, 'X'), `${status} ${text}`);
}

async function leaksOf(
  world: World,
  { aims, traces }: Awaited<ReturnType<typeof furnish>>,
  routes: readonly Route[],
): Promise<string[]> {
  const leaks: string[] = [];
  for (const route of routes) {
    const { key, members, params } = route;
    const isList = members === 'filtered' && params === undefined;
    const isAimed = members !== 'open' && !isList && key !== 'POST /v1/plans';
    const absent = members ? await replyTo(world, route, nothing) : null;
    for (const aim of members === undefined || members === 'open' ? aims.slice(0, 1) : aims) {
      const reply = await replyTo(world, route, aim);
      // Status 400 would mean that the request has not reached the check.
      const isRight =
        absent === null
          ? reply.startsWith('403')
          : isAimed
            ? reply === absent && reply.startsWith('404')
            : reply.startsWith(absent.slice(0, 3));
      if (!isRight || traces.test(reply)) leaks.push(`${key}: ${reply.slice(0, 300)}`);
    }
    const isOfVm = members !== undefined && route.url.includes(':vm');
    if (route.method !== 'GET' || !(isList || isOfVm) || route.role === 'operator') continue;
    const vm = route.url.startsWith('/v1/shares') ? 'files' : 'web';
    for (const own of isList ? [{}, { vm }] : [{ vm }]) {
      const reply = await replyTo(world, route, own);
      if (!reply.startsWith('200') || traces.test(reply))
        leaks.push(`own ${key}: ${reply.slice(0, 300)}`);
    }
  }
  return leaks;
}

it('finds no access to another project and no trace of it, unless a check is removed', async () => {
  const world = await twoProjects();
  const other = await furnish(world);
  // Logging out would end the token.
  const routes = routeList.filter(
    ({ key, role }) => role !== 'anyone' && key !== 'DELETE /v1/session',
  );
  const state = () => world.manager.vms().map(({ spec, power }) => ({ spec, power }));
  const before = state();
  expect(await leaksOf(world, other, routes)).toEqual([]);
  expect(state()).toEqual(before);

  async function plant(
    table: object,
    name: string,
    bug: unknown,
    isAffected: (route: Route) => boolean,
  ) {
    const original: unknown = Reflect.get(table, name);
    const mend = () => void Reflect.set(table, name, original);
    onTestFinished(mend);
    Reflect.set(table, name, bug);
    const leaks = await leaksOf(world, { ...other, aims: other.aims.slice(0, 1) }, [
      routes.find(isAffected)!,
    ]);
    expect.soft(leaks, `without ${name}`).not.toEqual([]);
    mend();
  }
  // `why` names other VMs only while memory is short, and `run` needs a job: members.test.ts has those cases.
  // firewall.test.ts has those of a group that both projects use.
  for (const [name, filter] of Object.entries(replyFilters)) {
    if (filter !== null && !/\/(why|run|:group|:pool|:network|adopt)$/.test(name))
      await plant(replyFilters, name, null, ({ key }) => key === name);
  }
  await plant(
    Scope.prototype,
    'events',
    (event: unknown) => [event],
    ({ url }) => url === '/v1/events',
  );
  await plant(
    Scope.prototype,
    'hasVm',
    () => true,
    ({ url }) => url === '/metrics',
  );
  await plant(
    Scope.prototype,
    'projectOfTask',
    () => 'shop',
    ({ url }) => url === '/v1/tasks',
  );
  // members.test.ts has the other marks.
  for (const [mark, route] of Object.entries({
    vm: 'GET /v1/vms/:vm',
    task: 'GET /v1/tasks/:id',
    object: 'GET /v1/objects/:object',
    backup: 'GET /v1/backups/:backup/screenshot',
    project: 'GET /v1/projects/:project',
    image: 'GET /v1/images/:image',
    firewallGroup: 'GET /v1/firewall-groups/:group',
    devicePool: 'GET /v1/device-pools/:pool',
    privateNetwork: 'GET /v1/private-networks/:network',
  })) {
    await plant(requestChecks, mark, null, ({ key }) => key === route);
  }
});
