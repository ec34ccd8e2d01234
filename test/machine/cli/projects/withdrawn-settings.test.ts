// What an admin has taken from a VM does not come back to a member from its backups and snapshots.

import { expect, it } from 'vitest';
import { webVm } from '../served-cluster.ts';
import { twoProjects } from './two-projects.ts';

const repository = 'nas';
const card = { bridge: 'br0', vlan: 20 };
const forwards = [{ hostPort: 8080, guestPort: 80 }];

async function world() {
  const all = await twoProjects();
  const { manager, ann, ended, run, cluster } = all;
  await run('project set shop --networks br0:20-29,user --addresses 10.9.0.0/24');
  for (const { virtual } of cluster.machines)
    virtual.capabilities = { ...virtual.capabilities, bootImages: ['counter', 'rescue'] };
  async function result(route: string, body: object) {
    const reply = await ann(route, body);
    expect(reply.status, reply.text).toBe(202);
    return (await ended(reply.body)).result as { id: string; notes: string[] };
  }
  const backUp = async () => (await result('POST /v1/vms/web/backups', { repository })).id;
  return { ...all, result, backUp, spec: () => manager.vm('web').spec };
}

it('restores a VM without what only an admin may set', async () => {
  const { manager, ann, run, result, backUp, spec, cluster } = await world();
  cluster.allowViolation('removed-by-user'); // the restore in place replaces the disk
  const mac = '52:54:00:12:34:56';
  const filtered = { ...card, filter: 'ip' as const, addresses: ['10.9.0.5'] };
  const nics = [
    { ...filtered, mac, floating: ['10.1.0.20'] },
    { user: true, forwards },
  ];
  await manager.createVm({ ...webVm, project: 'shop', boot: 'rescue', nics });
  const id = await backUp();

  await manager.changeVm('web', { boot: 'disk' });
  await result('POST /v1/vms/web/restore', { repository, backup: id });
  expect(spec().boot).toBe('disk');

  await ann('DELETE /v1/vms/web');
  const { notes } = await result(`POST /v1/backups/${id}/restore`, { repository });
  expect(notes.join()).toMatch(/boot image rescue.*nic0 has no floating.*nic1 is without/);
  expect(spec()).toMatchObject({ boot: 'disk', nics: [{ ...filtered, mac }, { restrict: true }] });
  expect(JSON.stringify(spec())).not.toMatch(/floating|forwards/);

  await ann('DELETE /v1/vms/web');
  await run('project set shop --filter ip');
  await result(`POST /v1/backups/${id}/restore`, { repository });
  expect(spec().nics?.[0]?.mac).toMatch(/^52:48:/);
});

it('refuses a snapshot that has such a setting, once the VM has lost it', async () => {
  const { manager, ann, run, result, spec } = await world();
  await manager.createVm({ ...webVm, project: 'shop', nics: [{ user: true, forwards }] });
  await result('POST /v1/vms/web/snapshots', { name: 'open' });
  const revert = 'POST /v1/vms/web/snapshots/open/revert';
  await result(revert, {});
  const clone = (name: string) => ann('POST /v1/vms/web/clone', { name, snapshot: 'open' });

  await manager.changeVm('web', { nics: { nic0: { forwards: null } } });
  expect((await ann(revert, {})).body.message).toContain('the forward of tcp port 127.0.0.1:8080');
  await result('POST /v1/vms/web/clone', { name: 'twin', snapshot: 'open' });

  await manager.changeVm('web', { nics: { nic0: { user: true, restrict: true } } });
  expect((await clone('triplet')).body.message).toContain('user networking without `restrict`');
  expect((await run('snapshot revert web open --yes')).status).toBe(0);
  expect(spec().nics).toMatchObject([{ forwards }]);
});

it('leaves the CPU weight and limit to those with a role for the cluster', async () => {
  const { manager, ann, result, backUp, spec } = await world();
  await manager.createVm({ ...webVm, project: 'shop', cpuWeight: 500 });
  const id = await backUp();
  const share = { cpuWeight: 50, cpuLimit: 0.5 };
  await manager.changeVm('web', share);

  const plan = (vm: object) => ann('POST /v1/plans', { vms: [{ ...webVm, ...vm }] });
  for (const reply of [
    await ann('PATCH /v1/vms/web', { cpuWeight: 100 }),
    await ann('PATCH /v1/vms/web', { cpuLimit: 2 }),
    await ann('PATCH /v1/vms/web', { cpuLimit: null }),
    await ann('POST /v1/vms', { ...webVm, name: 'twin', cpuWeight: 1000 }),
    await plan({}),
  ])
    expect(reply.body.message).toBe('Choosing a CPU weight or limit needs a role for the cluster');
  expect((await plan(share)).status).toBe(200);
  expect((await ann('PATCH /v1/vms/web', { ...share, tags: ['a'] })).status).toBe(200);
  expect((await ann('PATCH /v1/vms/web', { tags: [] })).status).toBe(200);

  await result(`POST /v1/backups/${id}/restore`, { repository, name: 'twin' });
  expect(manager.vm('twin').spec).toMatchObject(share);
  await ann('DELETE /v1/vms/web');
  const { notes } = await result(`POST /v1/backups/${id}/restore`, { repository });
  expect([spec().cpuWeight, notes.join()]).toEqual([undefined, expect.stringContaining('CPU')]);
});

it('reports a revocation that no host could save as an error, and obeys it', async () => {
  const { ann, run, cluster } = await world();
  for (const { virtual } of cluster.machines) virtual.config.fault = 'read-only';
  expect(await run('project revoke shop --user ann')).toMatchObject({
    status: 1,
    err: expect.stringContaining('in force, but no host could save it'),
  });
  expect((await ann('GET /v1/vms')).status).toBe(403);
});
