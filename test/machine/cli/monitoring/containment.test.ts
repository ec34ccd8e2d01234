// A defect in the report of one VM, host or source leaves the rest of the status, the metrics and the lists intact.

import { expect, it, vi } from 'vitest';
import { failureShownMs } from '../../../../src/manager/services/containment.ts';
import { twoProjects } from '../projects/two-projects.ts';
import { served } from '../served-cluster.ts';

const defect = (): never => {
  throw new TypeError('a planted defect');
};

/** `lone` has the warning `vm-not-redundant`, which must outlast each defect. */
async function clusterWithVms() {
  const api = await served();
  api.cluster.allowViolation('no-unexpected-error');
  await api.runVm('web');
  await api.runVm('db', 'host-2');
  await api.runVm('lone', 'host-1', { policy: 'single', hosts: ['host-1'] });
  const { host } = api.cluster.machines[0];
  const get = async (path: string) => {
    const { status, body } = await api.send(`GET ${path}`);
    expect([path, status]).toEqual([path, 200]);
    return body;
  };
  /** Returns the titles of the problems that the defect has become. */
  async function reported(): Promise<string[]> {
    await get('/metrics');
    const metrics = await get('/metrics');
    expect(metrics).toContain('holdfast_warning_active{code="report-failed"} 1');
    expect(metrics).toContain('holdfast_host_up{host="host-3"} 1');
    expect(JSON.parse(await get('/v1/vms'))).toHaveLength(3);
    expect(JSON.parse(await get('/v1/hosts'))).toHaveLength(3);
    await get('/v1/vms/lone/why');
    const { problems } = JSON.parse(await get('/v1/cluster'));
    expect(problems.map(({ code }) => code)).toContain('vm-not-redundant');
    return problems.flatMap(({ code, title }) => (code === 'report-failed' ? title : []));
  }
  return { ...api, host, get, reported, db: (await api.manager.showVm('db')).id };
}

it('lists a VM whose state throws as unknown, until the defect has ended', async () => {
  const { cluster, host, json, get, reported, db } = await clusterWithVms();
  const real = host.catalog.redundancy.bind(host.catalog);
  const spy = vi
    .spyOn(host.catalog, 'redundancy')
    .mockImplementation((vm) => (vm === db ? defect() : real(vm)));
  expect(await reported()).toContain('host-1 cannot report the state of VM db: a planted defect');
  expect((await json('vm list')).map(({ power }) => power)).toEqual([
    'unknown',
    'running',
    'running',
  ]);
  spy.mockRestore();
  await cluster.run(failureShownMs + 1000);
  expect(await get('/v1/cluster')).not.toContain('report-failed');
});

it('leaves out only the VM that makes a source of warnings throw', async () => {
  const { host, reported, db } = await clusterWithVms();
  const real = host.catalog.redundancy.bind(host.catalog);
  const broken = { state: 'degraded', tolerates: 0, text: { toString: defect } };
  vi.spyOn(host.catalog, 'redundancy').mockImplementation((vm) => (vm === db ? broken : real(vm)));
  expect(await reported()).toEqual([expect.stringMatching(/ of VM db: a planted defect$/)]);
});

it('keeps the name and the state of a host whose description throws', async () => {
  const { host, get, reported } = await clusterWithVms();
  const { upgrade } = host.manager;
  const real = upgrade.versionOf.bind(upgrade);
  vi.spyOn(upgrade, 'versionOf').mockImplementation((it) =>
    it === 'host-2' ? defect() : real(it),
  );
  expect(await reported()).toContain('host-1 cannot report the state of host-2: a planted defect');
  expect(JSON.parse(await get('/v1/hosts'))[1]).toMatchObject({ storage: 'reachable' });
});

it.each([
  ['misplacedDisks', 'the placement warnings'],
  ['repairs', 'the repairs'],
  ['siteOutlook', 'the readiness'],
])('goes on without the source %s', async (method, part) => {
  const { host, reported } = await clusterWithVms();
  vi.spyOn(host.catalog, method).mockImplementation(defect);
  expect(await reported()).toEqual([`host-1 cannot report ${part}: a planted defect`]);
});

it('goes on without a source of metrics', async () => {
  const { manager, reported } = await clusterWithVms();
  manager.backupAges = defect;
  expect(await reported()).toEqual([
    'host-1 cannot report the metrics of backups: a planted defect',
  ]);
});

it('lists the rest of the recycle bin', async () => {
  const { cluster, host, run, json, get, db } = await clusterWithVms();
  cluster.allowViolation('removed-by-user');
  for (const name of ['web', 'db']) {
    await run(`vm stop ${name}`);
    await run(`vm remove ${name} --yes`);
  }
  const { bin } = host.catalog;
  const items = bin.vms().map((one) => (one.view.vm === db ? { ...one, mark: null } : one));
  vi.spyOn(bin, 'vms').mockReturnValue(items);
  expect(await json('bin list')).toMatchObject([{ name: 'web' }]);
  expect(await get('/v1/cluster')).toContain('cannot report the recycle bin of VM db');
});

it("gives a project's member the warnings of the other VMs", async () => {
  const { cluster, run, runVm, manager, ann } = await twoProjects();
  cluster.allowViolation('no-unexpected-error');
  await run('project set shop --policies single,default');
  await runVm('db', 'host-2', { project: 'shop' });
  await runVm('lone', 'host-1', { project: 'shop', policy: 'single', hosts: ['host-1'] });
  const [{ catalog }, db] = [cluster.machines[0].host, manager.vm('db').id];
  const real = catalog.redundancy.bind(catalog);
  const broken = { state: 'degraded', tolerates: 0, text: { toString: defect } };
  vi.spyOn(catalog, 'redundancy').mockImplementation((vm) => (vm === db ? broken : real(vm)));
  const { body } = await ann('GET /v1/cluster');
  expect(body.warnings.map(({ code }) => code)).toContain('vm-not-redundant');
});
