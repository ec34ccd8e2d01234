// `cluster rehearse` finds planted weaknesses, and the commands that it suggests cure them.
// @longRun

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, it } from 'vitest';
import type { RehearsedCase } from '../../../src/model/ha/rehearsal.ts';
import { hostId } from '../../../src/model/ids.ts';
import { readScenario } from '../../../src/scenario/read.ts';
import { writeScenario } from '../../../src/scenario/write.ts';
import { Cluster, GiB, MiB } from '../../support/cluster.ts';
import { firstOf, isLongRun } from '../../support/effort.ts';
import { rehearseHere, withoutRehearsalWorkers } from './rehearsal-thread.ts';
import { type Served, served } from './served-cluster.ts';

// test/machine/manual/cluster.test.ts rehearses its drill on a worker thread.
beforeEach(() => {
  if (!isLongRun) withoutRehearsalWorkers();
});

const single = { policy: 'single', objectHosts: { disk0: [hostId('host-2')] } };

async function rehearsed({ send }: Served, id: string) {
  const model = JSON.parse((await send('GET /v1/cluster/model')).body);
  const { result, scenario } = await rehearseHere({ model, id });
  expect(result.problems).toEqual([]);
  const { cluster, vms, steps } = scenario;
  expect(readScenario(writeScenario(scenario))).toMatchObject({ cluster, vms, steps });
  return { ...result, scenario };
}

const outcomes = ({ vms }: RehearsedCase) =>
  Object.fromEntries(
    vms.map((vm) => [vm.name, `${vm.outcome} ${vm.weakness?.cause ?? ''}`.trim()]),
  );

async function cure({ run, cluster }: Served, { vms }: RehearsedCase): Promise<string[]> {
  const commands = new Set(
    vms.flatMap((vm) => vm.weakness?.cures ?? []).flatMap((it) => it.command ?? []),
  );
  for (const command of commands)
    expect(await run(command.split(' ').slice(1))).toMatchObject({ status: 0 });
  await cluster.run(20_000);
  return [...commands];
}

it('follows rules about sites that a user has named', async () => {
  const api = await served(new Cluster({ hosts: 3, witnesses: ['host-3'] }));
  for (const line of ['east host-1', 'west host-2']) await api.run(`site set ${line}`);
  const apart = { separate: 'db', separateBy: 'site' } as const;
  await api.runVm('must', 'host-2', { affinity: { hosts: [], sites: ['west'], required: true } });
  await api.runVm('db', 'host-2', apart);
  await api.run('cluster admission --site-failure yes');
  const lost = await rehearsed(api, 'site:west');
  expect(outcomes(lost)).toEqual({ db: 'restarted', must: 'down rule' });
  expect(lost.scenario).toMatchObject({ cluster: { admission: { siteFailure: true } } });
  expect(lost.scenario.vms).toMatchObject([apart, { affinity: { sites: ['west'] } }]);
});

it('cuts the link between two sites, or gives it a delay before another failure', async () => {
  const sites = ['east', 'west', 'third'];
  const api = await served(new Cluster({ hosts: 3, sites, witnesses: ['host-3'] }));
  await api.runVm('db', 'host-2');
  const cut = await rehearsed(api, 'site-link:west/east');
  expect([cut.id, outcomes(cut)]).toEqual(['site-link:east/west', { db: 'unaffected' }]);
  await api.run('ha preferred-site east');
  expect((await rehearsed(api, cut.id)).vms).toMatchObject([
    { outcome: 'restarted', to: 'host-1' },
  ]);
  const timeOf = async (delay: string) =>
    (await rehearsed(api, `delay:east/third=${delay}+site:west@5s`)).vms[0]?.runsAfterMs ?? 0;
  expect(await timeOf('200ms')).toBeGreaterThan((await timeOf('0s')) + 400);
  for (const word of ['site-link:east/east', 'site-link:east/north', 'delay', 'delay:east/west'])
    expect((await api.run(`cluster rehearse ${word}`)).err).toContain(
      'Name two of the sites east, third, west',
    );
  expect((await api.run('cluster rehearse delay:east/west=1h')).err).toContain('the most is 10s');
});

it('finds both replicas at one site, exports the case, and cures it', async () => {
  const sites = ['west', 'east', 'east', 'third'];
  const api = await served(
    new Cluster({ hosts: 4, sites, witnesses: ['host-4'], timings: { repairDelayMs: 60_000 } }),
  );
  await api.runVm('db', 'host-2', { hosts: ['host-2', 'host-3', 'host-1'].map(hostId) });
  await api.runVm('web', 'host-3', {
    memoryBytes: 8 * GiB,
    priority: 'low',
    hosts: ['host-1', 'host-2', 'host-4'].map(hostId),
  });
  const file = join(api.folder, 'east.yaml');
  const { status, out } = await api.run(`cluster rehearse site:east --check --export ${file}`);
  expect(out).toContain(
    'db would stay down after site:east: disk0 would lose all its up-to-date copies',
  );
  expect(status).toBe(1);
  expect(readFileSync(file, 'utf8')).toContain('disk0: [host-2, host-3, host-1]');
  expect((await api.run(`sim run ${file} --no-trace`)).out).toMatch(/check FAILED: .*storage/);
  expect((await api.run('cluster rehearse site:north')).err).toContain(
    'site:east, site:third, site:west',
  );
  const exported = await api.run(`cluster rehearse --export ${file} --json`);
  expect(JSON.parse(exported.out)).toEqual({ file });
  expect((await api.run(`cluster rehearse host --export ${file}`)).status).toBe(2);

  expect(await cure(api, await rehearsed(api, 'site:east'))).toEqual([
    'holdfast disk unpin db',
    'holdfast vm set web --memory 8064MiB',
  ]);
  expect(outcomes(await rehearsed(api, 'site:east'))).toEqual({
    db: 'restarted',
    web: 'restarted',
  });
  await api.crash('host-2', 'host-3');
  expect(api.manager.vm('db')).toMatchObject({ power: 'running', host: 'host-1' });
});

it('cures a lack of memory without giving the same memory to two VMs', async () => {
  const api = await served();
  await api.runVm('a', 'host-2', { memoryBytes: 4 * GiB });
  await api.runVm('b', 'host-2', { memoryBytes: 4 * GiB });
  await api.runVm('big', 'host-1', { memoryBytes: 5 * GiB });
  await api.runVm('test', 'host-3', { memoryBytes: 7 * GiB, priority: 'low' });
  const found = await rehearsed(api, 'host:host-2');
  expect(outcomes(found)).toMatchObject({
    a: 'down capacity',
    b: 'down capacity',
    big: 'unaffected',
  });
  expect(await cure(api, found)).toEqual([
    'holdfast vm set a --memory 3GiB',
    'holdfast vm stop test',
  ]);
  expect((await rehearsed(api, 'host:host-2')).ok).toBe(true);
  await api.crash('host-2');
  expect(['a', 'b'].map((name) => api.manager.vm(name).power)).toEqual(['running', 'running']);
});

it('names what ties a VM to its host, and cures what a command can', async () => {
  const api = await served();
  const { virtual } = api.cluster.machine('host-2');
  virtual.capabilities = { ...virtual.capabilities, bridges: ['dmz'] };
  await api.runVm('bound', 'host-2', { affinity: { hosts: ['host-2'], required: true } });
  await api.runVm('bare', 'host-2', { protected: false });
  await api.runVm('lone', 'host-1', single);
  await api.runVm('gate', 'host-2', { nics: [{ bridge: 'dmz' }] });
  const found = await rehearsed(api, 'host:host-2');
  const gate = 'down requirement';
  expect(outcomes(found)).toEqual({
    bound: 'down rule',
    bare: 'down unprotected',
    lone: 'down storage',
    gate,
  });
  expect(JSON.stringify(found.vms)).toContain('host-1 has no bridge dmz');
  await cure(api, found);
  expect(outcomes(await rehearsed(api, 'host:host-2'))).toEqual({
    bound: 'restarted',
    bare: 'restarted',
    lone: 'unaffected',
    gate,
  });
});

it('accepts that a VM waits for the end of a split or a reboot', async () => {
  const api = await served();
  await api.runVm('web');
  await api.runVm('bound', 'host-1', { affinity: { hosts: ['host-1'], required: true } });
  const expected = {
    'split:storage': { web: 'restarted', bound: 'waits rule' },
    reboot: { web: 'migrated', bound: 'waits rule' },
    'split:ha': { web: 'unaffected', bound: 'unaffected' },
    'split:crossed': { web: 'restarted', bound: 'waits rule' },
    'vm:web': { web: 'restarted', bound: 'unaffected' },
  };
  for (const [id, vms] of firstOf(2, Object.entries(expected))) {
    const found = await rehearsed(api, id);
    expect([id, found.ok, outcomes(found)]).toEqual([id, true, vms]);
  }
});

it('reports once all that follows from a host that is down', async () => {
  const api = await served();
  await api.runVm('web', 'host-1');
  await api.runVm('db', 'host-1', { hosts: ['host-1', 'host-3', 'host-2'] });
  await api.crash('host-3');
  const { out } = await api.run('cluster rehearse host:host-2');
  expect(out).toContain('host-3 is down, so another failure could stop 2 VMs (db, web)');
  expect(out.match(/Bring back/g)).toHaveLength(1);
});

it('copies the master, settings, missing hosts and external disks, and no secret', async () => {
  const api = await served(new Cluster({ hosts: 5, ceph: true }));
  await api.cluster.addCeph();
  await api.runVm('rbd', 'host-2', {
    disks: [{ sizeBytes: 4 * MiB, storage: 'ceph' }, { sizeBytes: 4 * MiB }],
  });
  await api.runVm('nfs', 'host-2', { disks: [{ path: '/shared/nfs', unfenced: true }] });
  await api.manager.ha.setTimingProfile('fast');
  await api.manager.maintenance.set('host-4', { on: true });
  await api.crash('host-5');
  const { body } = await api.send('GET /v1/cluster/model');
  expect(body).not.toMatch(/key|shared/);
  const found = await rehearsed(api, 'host:host-2');
  expect(found.scenario.steps.map(({ kind }) => kind)).toEqual([
    'crash',
    'maintenance',
    'timing',
    'crash',
  ]);
  expect(found.vms.map(({ runsAfterMs }) => (runsAfterMs ?? Infinity) < 3000)).toEqual([
    true,
    true,
  ]);

  const model = { ...JSON.parse(body), master: 'host-3', isDisarmed: true };
  const { result } = await rehearseHere({ model, id: 'vm:nfs' });
  expect(result.problems).toEqual([]);
  expect(result.vms[0]?.weakness).toMatchObject({
    cause: 'disarmed',
    cures: [{ command: 'holdfast ha arm' }],
  });
});

it('knows which VMs on shared storage restart by themselves, and when', async () => {
  const api = await served();
  await api.runVm('lun', 'host-2', { disks: [{ sizeBytes: 4 * MiB }, { path: '/dev/lun' }] });
  await api.runVm('nfs', 'host-2', { disks: [{ path: '/nfs4/a.img' }] });
  const [lun, nfs] = (await rehearsed(api, 'host:host-2')).vms;
  expect(lun).toMatchObject({ outcome: 'down', weakness: { cause: 'fence' } });
  expect(lun?.weakness?.cures[0]?.command).toContain('holdfast host fence-agent set host-2');
  expect(nfs?.runsAfterMs).toBeGreaterThan(85_000);

  api.cluster.machine('host-2').virtual.addFenceAgent();
  await api.cluster.run(5000);
  const [fenced] = (await rehearsed(api, 'host:host-2')).vms;
  expect(fenced?.outcome).toBe('restarted');
  expect(fenced?.runsAfterMs).toBeLessThan(30_000);
});

it('knows that a VM stays down whose disk no other host has', async () => {
  const api = await served();
  await api.runVm('nfs', 'host-2', { disks: [{ path: '/nfs4/a.img' }] });
  for (const host of ['host-1', 'host-3'])
    api.cluster.machine(host).virtual.sharedStorageProblem = 'No such file or directory';
  await api.cluster.run(65_000);
  expect((await rehearsed(api, 'host:host-2')).vms).toMatchObject([{ outcome: 'down' }]);
  expect((await api.run('vm list')).out).toContain('no failover');
});

it('finds that faults of the storage network interrupt guests, and cures that with the second path', async () => {
  const api = await served(new Cluster({ hosts: 3 }));
  await api.runVm('web', 'host-1');
  expect((await api.run('cluster rehearse link')).err).toContain('There is no case link');
  const model = JSON.parse((await api.send('GET /v1/cluster/model')).body);
  const withTwoNetworks = {
    send: async () => ({ body: JSON.stringify({ ...model, secondPath: false }) }),
  };
  const ofLink = await rehearsed(withTwoNetworks, 'link:host-1');
  const ofSwitch = await rehearsed(withTwoNetworks, 'switch:storage');
  expect([ofLink, ofSwitch].map(outcomes)).toEqual([
    { web: 'restarted storage' },
    { web: 'waits storage' },
  ]);

  expect(await cure(api, ofLink)).toEqual(['holdfast ha second-path on']);
  expect((await api.run('ha status')).out).toMatch(/Second path:? +on/);
  expect(outcomes(await rehearsed(api, 'link:host-1'))).toEqual({ web: 'migrated' });
  expect(outcomes(await rehearsed(api, 'switch:storage'))).toEqual({ web: 'unaffected' });
});

it('asks for more hosts where one was removed', async () => {
  const api = await served();
  await api.runVm('web', 'host-2');
  await api.crash('host-3');
  await api.manager.removeHost('host-3');
  const { vms } = await rehearsed(api, 'host:host-2');
  expect(vms[0]?.weakness?.cures).toMatchObject([{ text: expect.stringMatching(/^Add hosts/) }]);
});

it('finds the VM that stays behind a dead uplink, and cures it', async () => {
  const cluster = new Cluster({ hosts: 3 });
  for (const machine of cluster.world.machines)
    machine.capabilities = { ...machine.capabilities, bridges: ['br0'] };
  const api = await served(cluster);
  const nics = [{ bridge: 'br0' }];
  await api.runVm('web', 'host-1', { nics });
  await api.runVm('db', 'host-1', { nics, whenNetworkFails: 'stay' });
  const before = await rehearsed(api, 'uplink:host-1');
  expect(outcomes(before)).toEqual({ web: 'migrated', db: 'waits network-faulty' });
  expect(await cure(api, before)).toEqual(['holdfast vm set db --when-network-fails migrate']);
  expect(outcomes(await rehearsed(api, 'uplink:host-1'))).toEqual({
    web: 'migrated',
    db: 'migrated',
  });
});
