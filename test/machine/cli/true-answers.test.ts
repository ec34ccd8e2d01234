// What the cluster says before and after a change agrees with what happens.

import { expect, it } from 'vitest';
import { generalRoutes } from '../../../src/api/routes/table.ts';
import { VirtualHistoryFiles } from '../../../src/simulator/world/disk/history-files.ts';
import { Cluster, GiB } from '../../support/cluster.ts';
import { twoProjects } from './projects/two-projects.ts';
import { served } from './served-cluster.ts';

function withHistory(hosts = 3) {
  const cluster = new Cluster({ hosts });
  for (const { virtual } of cluster.machines) virtual.history = new VirtualHistoryFiles();
  return served(cluster);
}

/** The other hosts have room for one of the two VMs on host-1. */
async function crowded() {
  const world = await served();
  const { memoryBytes = 0 } = world.manager.hosts()[0] ?? {};
  const share = (part: number) => ({ memoryBytes: Math.floor((part * memoryBytes) / GiB) * GiB });
  await world.runVm('other2', 'host-2', share(0.4));
  await world.runVm('other3', 'host-3', share(0.8));
  for (const name of ['a', 'b']) await world.runVm(name, 'host-1', share(0.4));
  return world;
}

const noRoom =
  /VM b cannot leave host-1: host-2 has [\d.]+ GiB of free memory, and it needs [\d.]+ GiB/;

it('warns of the VM for which the others leave no room, before a maintenance', async () => {
  const { run, json, manager } = await crowded();
  const { stuck, estimate } = await json('host maintenance status host-1');
  expect(stuck).toMatchObject([{ name: 'b' }]);
  expect(estimate.bytes).toBeLessThanOrEqual(manager.vm('a').spec.memoryBytes);
  const { err } = await run('host maintenance on host-1');
  expect(err.split('\n')[0]).toMatch(noRoom);
  expect(err).toContain('Migrating the other VMs of host-1 takes about');
  const after = await json('host maintenance status host-1');
  expect(after).toMatchObject({ away: ['a'], vms: [{ name: 'b', state: 'blocked' }] });
  expect(after.estimate).toBeUndefined();
});

it('names the VMs that cannot leave a site, as its maintenance does', async () => {
  const { run, json } = await crowded();
  await run('site set east host-1');
  await run('site set west host-2 host-3');
  const { stuck } = await json('site maintenance status east');
  expect(stuck).toMatchObject([{ name: 'b' }]);
  expect((await run('site maintenance on east')).err).toContain('VM b cannot leave it');
});

it('tells the return after a maintenance from the move before it', async () => {
  const { run, json, runVm, cluster } = await withHistory();
  await runVm('web');
  await run('host maintenance on host-1');
  expect((await json('host maintenance off host-1')).returning).toMatchObject([{ name: 'web' }]);
  await cluster.run(20_000);
  expect((await json('host maintenance status host-1')).returning).toBeUndefined();
  expect((await json('vm timeline web')).entries).toMatchObject([
    { text: expect.stringContaining('its host was entering maintenance') },
    { text: expect.stringContaining('It returned after the maintenance of host-1') },
  ]);
});

it('never shows the name that the record of a removed VM has', async () => {
  const { run, json, runVm, crash, send, manager } = await withHistory(4);
  await runVm('db');
  const { id } = manager.vm('db');
  await run('vm stop db');
  await run('vm remove db --yes');
  const paths = Object.keys(generalRoutes)
    .filter((route) => /^GET (?!.*(stream|follow|events|openapi|bundle))/.test(route))
    .map((route) => route.replace(':host', 'host-1').replace(':vm', id))
    .filter((route) => !route.includes(':'));
  async function expectNoRecordName(): Promise<void> {
    for (const route of [...paths, 'GET /v1/cluster/ok-to-stop?hosts=host-1,host-3'])
      expect.soft((await send(route)).body, route).not.toContain('bin:db');
  }
  await crash('host-2');
  await expectNoRecordName();
  await run('host remove host-2 --force --yes');
  await crash();
  await expectNoRecordName();
  expect(manager.events().map(({ text }) => text)).toContainEqual(
    expect.stringContaining('db (removed)'),
  );
  expect(await json(`vm timeline ${id}`)).toMatchObject({ name: 'db', isRemoved: true });
});

it('warns of a default policy for which the cluster has too few hosts', async () => {
  const { run, json } = await served(new Cluster({ hosts: 4 }));
  const warning = 'Policy mirror-3 needs 5 hosts, and the cluster has 4.';
  expect((await run('policy default mirror-3')).err).toContain(`Warning: ${warning}`);
  expect((await json('policy default mirror')).warning).toBeUndefined();
});

it('warns of each thing that a project may use, and that does not exist', async () => {
  const { run, json } = await twoProjects();
  const names = '--repositories vault --images deb --policies gold --storages ceph --pools gpu';
  const { err } = await run(`project create lab ${names}`);
  const missing = ['repository vault', 'image deb', 'policy gold', 'storage ceph', 'pool gpu'];
  for (const thing of missing) expect(err).toContain(`${thing}. The project can use it once`);
  const known =
    '--repositories nas --policies default,single --storages default,builtin --images *';
  expect((await json(`project set shop ${known}`)).warnings).toBeUndefined();
  expect((await run('project set shop --repositories nsa')).err).toContain('no repository nsa');
});

it('names the line that a removed device leaves in fstab', async () => {
  const nvme = { name: 'nvme', class: 'fast', diskBytes: GiB } as const;
  const cluster = new Cluster({ hosts: 3, devices: [nvme, { ...nvme, name: 'other' }] });
  cluster.machine('host-2').virtual.device('nvme').fstabLine = 'UUID=42 /mnt/nvme';
  const { run } = await served(cluster);
  expect((await run('host remove-device host-2 nvme')).err).toContain(
    '/etc/fstab of host-2 still has the line that begins with `UUID=42 /mnt/nvme`',
  );
  expect(await run('host remove-device host-2 other')).toMatchObject({ status: 0, err: '' });
});
