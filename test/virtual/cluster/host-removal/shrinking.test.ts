// Clusters shrink in any sensible order. Where a step is refused, the test does what the hint says, and nothing else.

import { expect, it } from 'vitest';
import { asHoldfastError } from '../../../../src/model/errors.ts';
import { hostId } from '../../../../src/model/ids.ts';
import { uefiBuilds } from '../../../../src/model/vm/firmware.ts';
import { AddressSegment } from '../../../support/address-segment.ts';
import { Cluster, type ClusterOptions, MiB } from '../../../support/cluster.ts';
import { firstOf, seedCount } from '../../../support/effort.ts';
import { SitePair } from '../standby/site-pair.ts';
import { offer } from '../vm/support.ts';

const address = '192.0.2.100/24';

class ShrinkingCluster extends Cluster {
  readonly segment = new AddressSegment(this);
  readonly followed: string[] = [];

  /** host-1 always stays. */
  get manager() {
    return this.machine('host-1').manager;
  }

  async create(name: string, more: object = {}): Promise<void> {
    const request = { name, memoryBytes: 96 * MiB, disks: [{ sizeBytes: MiB }], ...more };
    await this.wait(this.manager.createVm(request));
  }

  /** Of the VM's namespace object. */
  voters(name: string): readonly string[] {
    const objects = this.manager.objects({});
    return objects.find((it) => it.vmName === name && it.kind === 'namespace')!.voters;
  }

  async finish(begun: Promise<unknown>): Promise<void> {
    await this.wait(this.manager.tasks.resultOf((await this.wait(begun)) as never));
  }

  /** One of each thing that has objects or names a host. `web` runs on the last host. */
  async populate(policy: string): Promise<void> {
    const { manager } = this;
    const last = this.machines.at(-1)!.name;
    await this.wait(manager.policies.setDefault(policy));
    await this.create('web', { affinity: { hosts: [last], required: false } });
    await this.create('off', { firmware: 'uefi' });
    await this.create('pinned', { affinity: { hosts: [last], required: true } });
    await this.create('template', { template: true });
    await this.create('asleep');
    await this.wait(manager.startVm('web', { on: last }));
    await this.wait(manager.startVm('asleep', { on: last }));
    await this.run(1000);
    await this.finish(manager.snapshots.create('web', { name: 'before', memory: true }, null));
    await this.finish(manager.suspendVm('asleep', null));
    const iso = { name: 'base', kind: 'iso', sizeBytes: MiB, source: 'base' } as const;
    const image = await this.wait(manager.images.begin(iso));
    image.finish();
    await this.wait(image.done);
    await this.wait(manager.address.set(address));
    await this.wait(manager.capacity.admission.set({ hostFailures: 1, action: 'refuse' }));
    await this.run(2000);
  }

  /** As the manual does it. */
  async lowerPolicies(policy: string): Promise<void> {
    for (const { vmName, label, kind } of this.manager.objects({})) {
      if (kind === 'disk' && !/^memory|-s\d+$/.test(label))
        await this.wait(this.manager.setDiskPolicy(vmName, label, policy));
    }
  }

  async evacuate(host: string, force = false): Promise<void> {
    const { maintenance } = this.manager;
    const request = { on: true, evacuateData: true, force };
    const error = await this.wait(maintenance.set(host, request).then(() => null, asHoldfastError));
    if (error !== null) {
      const isForced = error.actions.length === 0 && error.hint.includes('use --force');
      expect(isForced || error.actions.length > 0, `${error.message}. ${error.hint}`).toBe(true);
      this.followed.push(isForced ? '--force' : error.hint);
      for (const { route, params, body } of error.actions) {
        if (route.endsWith('/resume')) await this.machine('host-1').startVm(params.vm);
        else await this.wait(this.manager.setDiskPolicy(params.vm, params.disk, body.policy));
      }
      await this.run(1000);
      return this.evacuate(host, isForced);
    }
    for (let round = 0; round < 120; round += 1) {
      const { vms, replicas, votes, dataProblem } = await this.wait(maintenance.status(host));
      expect(dataProblem).toBeNull(); // the command would give up
      if (vms.length + replicas + votes === 0) return;
      await this.run(1000);
    }
    const left = this.manager.objects({}).filter(({ voters }) => voters.includes(host));
    expect(left.map((it) => `${it.vmName}/${it.label}: ${it.problems.join()}`)).toEqual([]);
  }

  async remove(host: string): Promise<void> {
    this.machine(host).crash();
    await this.run(6000);
    const error = await this.wait(this.manager.removeHost(host).then(() => null, asHoldfastError));
    if (error === null) return this.run(3000);
    if (error.code === 'rule-violation') {
      expect(error.message).toMatch(/could run on any host.*: pinned$/);
      for (const { params, body } of error.actions)
        await this.wait(this.manager.changeVm(params.vm, body));
      await this.wait(this.manager.removeHost(host));
      return this.run(3000);
    }
    expect(error.hint).toContain(`Start ${host} again, run \`holdfast host maintenance on ${host}`);
    this.followed.push(error.hint);
    await this.machine(host).boot();
    await this.run(3000);
    await this.evacuate(host);
    return this.remove(host);
  }

  /** No advice asks for a host that is no member. */
  async expectSoundAdvice(): Promise<void> {
    const { warnings } = this.manager.status();
    const texts = warnings.map(({ fix }) => fix);
    for (const { name } of this.manager.vms()) {
      const { findings } = await this.wait(this.manager.why.vm(name));
      texts.push(...findings.flatMap((it) => [it.next ?? '', JSON.stringify(it.actions)]));
    }
    const members = this.manager.hosts().map(({ name }) => name);
    const removed = this.machines.flatMap(({ name }) => (members.includes(name) ? [] : name));
    expect(texts.join('\n')).not.toMatch(new RegExp(['ring back', 'return', ...removed].join('|')));
  }

  async expectWell(): Promise<void> {
    const { manager } = this;
    const problems = () =>
      manager.objects({ problems: true }).filter(({ vmName }) => vmName !== 'cluster:address');
    await this.until(() => problems().length === 0, 90_000, 1000).catch(() => undefined);
    expect(problems().map((it) => [it.vmName, it.label, it.problems])).toEqual([]);
    await this.expectSoundAdvice();
    await this.wait(manager.capacity.admission.set({ action: 'warn' }));
    for (const name of ['off', 'pinned', 'asleep']) await this.wait(manager.startVm(name, {}));
    await this.finish(manager.cloneVm('pinned', { name: 'clone' }, null));
    await this.run(1000);
    for (const name of ['web', 'off', 'pinned', 'asleep'])
      expect(this.running(name), name).toHaveLength(1);
    expect(this.boots('asleep')).toBe(1);
    expect(this.segment.holder(address)).toBeDefined();
  }
}

async function started(options: ClusterOptions): Promise<ShrinkingCluster> {
  const cluster = new ShrinkingCluster({ writeIntervalMs: 5000, ...options });
  for (const { name } of cluster.machines) offer(cluster, name, { firmwares: uefiBuilds });
  await cluster.start();
  await cluster.run(1000);
  return cluster;
}

it.each(
  firstOf(2, [
    { hosts: 3, steps: 'single, evacuate 3, remove 3, evacuate 2, remove 2' },
    { hosts: 3, steps: 'remove 3, remove 2' },
    { hosts: 5, steps: 'evacuate 5, remove 5, evacuate 4, remove 4' },
    { hosts: 3, steps: 'evacuate 3, evacuate 2, remove 3, remove 2' },
    { hosts: 3, steps: 'single, remove 3, evacuate 2, remove 2' },
    { hosts: 3, steps: 'remove 3, single' },
    { hosts: 3, steps: 'evacuate 3, remove 3' },
    { hosts: 3, steps: 'single, remove 3, remove 2' },
    { hosts: 5, steps: 'remove 5, remove 4, mirror' },
    { hosts: 5, steps: 'mirror, remove 5, remove 4' },
    { hosts: 5, steps: 'evacuate 5, evacuate 4, remove 4, remove 5' },
  ]),
)('$hosts hosts: $steps', async ({ hosts, steps }) => {
  const cluster = await started({ hosts, seed: seedCount(1) });
  await cluster.populate(hosts === 5 ? 'mirror-3' : 'mirror');
  for (const [verb = '', number] of steps.split(', ').map((step) => step.split(' '))) {
    if (verb === 'evacuate') await cluster.evacuate(`host-${number}`);
    else if (verb !== 'remove') await cluster.lowerPolicies(verb);
    else await cluster.remove(`host-${number}`).then(() => cluster.expectSoundAdvice());
  }
  await cluster.expectWell();
  if (steps.startsWith('single, evacuate')) expect(cluster.followed).toEqual([]);
  if (steps.includes(`evacuate ${hosts}`)) expect(cluster.boots('web')).toBe(1);
});

it.each(firstOf(1, ['evacuate', 'stop']))(
  'a witness takes the place of a host: %s',
  async (how) => {
    const cluster = await started({ hosts: 4, witnesses: ['host-4'] });
    const { manager } = cluster;
    await cluster.wait(
      manager.policies.create('triple', { failuresToTolerate: 1, replicas: 3, stripes: 1 }),
    );
    await cluster.create('web', { hosts: ['host-3', 'host-2', 'host-1'] });
    await cluster.create('db', { policy: 'triple' });
    await cluster.machine('host-1').startVm('web');
    if (how === 'evacuate') await cluster.evacuate('host-3');
    await cluster.remove('host-3');
    if (how === 'stop') {
      expect(
        manager
          .status()
          .warnings.map(({ fix }) => fix)
          .join(),
      ).toContain('db/disk0 mirror');
      await cluster.lowerPolicies('mirror');
    } else expect(cluster.followed.join()).toContain('db/disk0 mirror');
    await cluster.until(() => manager.objects({ problems: true }).length === 0, 60_000, 1000);
    expect(manager.vms().map(({ redundancy }) => redundancy.tolerates)).toEqual([1, 1]);
  },
);

it('a VM on shared storage gives up its tolerance only by force, and gets it back', async () => {
  const cluster = await started({ hosts: 3 });
  const { manager } = cluster;
  await cluster.create('web', { disks: [{ path: '/shared/web.raw', format: 'raw' }] });
  await cluster.machine('host-1').startVm('web');
  await cluster.evacuate('host-3');
  expect(cluster.followed).toEqual(['--force']);
  expect(manager.vm('web').redundancy.state).toBe('degraded');
  await cluster.wait(manager.maintenance.set('host-3', { on: false }));
  await cluster.until(() => manager.vm('web').redundancy.state === 'redundant', 20_000);
});

it('a VM with a `single` disk gets its voters back after an evacuation', async () => {
  const cluster = await started({ hosts: 3 });
  const { manager } = cluster;
  const disks = [{ sizeBytes: MiB, policy: 'single' }];
  await cluster.create('web', { disks, objectHosts: { disk0: ['host-1'] } });
  await cluster.create('chosen', {
    disks,
    objectHosts: { disk0: ['host-1'], namespace: ['host-2'] },
  });
  await cluster.machine('host-1').startVm('web');
  await cluster.finish(manager.snapshots.create('web', { name: 'before', memory: true }, null));
  await cluster.evacuate('host-3');
  expect(cluster.followed).toEqual([]);
  expect(cluster.voters('web')).toEqual(['host-1']);
  await cluster.wait(manager.migrations.start('web', { to: hostId('host-2') })); // closes the saved memory
  await cluster.run(5000);
  await cluster.wait(manager.maintenance.set('host-3', { on: false }));
  await cluster.until(() => cluster.voters('web').length === 3, 20_000, 500);
  await cluster.until(() => manager.objects({ problems: true }).length === 0, 60_000, 1000);
  expect(cluster.voters('chosen')).toEqual(['host-2']);
  expect(cluster.boots('web')).toBe(1);
});

it('a VM gets its voters back when a cluster that has shrunk grows again', async () => {
  const cluster = new ShrinkingCluster({ hosts: 4 });
  const { world, machines } = cluster;
  const all = world.members;
  world.members = all.slice(0, 3);
  for (const { virtual } of machines.slice(0, 3)) virtual.powerOn();
  await cluster.run(5000);
  await cluster.create('web', { policy: 'single', objectHosts: { disk0: ['host-1'] } });
  await cluster.evacuate('host-3');
  await cluster.remove('host-3');
  expect(cluster.voters('web')).toEqual(['host-1']);
  world.members = all;
  await cluster.machine('host-4').boot();
  for (const { host } of machines) host?.membersChanged();
  await cluster.until(() => cluster.voters('web').length === 3, 30_000, 500);
  expect(cluster.voters('web').toSorted()).toEqual(['host-1', 'host-2', 'host-4']);
});

it('an only voter follows the disk', async () => {
  const cluster = await started({ hosts: 2 });
  await cluster.create('web', { policy: 'single', hosts: ['host-1'] });
  await cluster.machine('host-1').startVm('web');
  await cluster.run(1000);
  const move = { to: hostId('host-2'), moveReplicas: true };
  await cluster.wait(cluster.manager.migrations.start('web', move));
  await cluster.until(() => cluster.voters('web').join() === 'host-2', 30_000, 500);
  await cluster.run(3000);
  cluster.machine('host-1').crash();
  await cluster.run(15_000);
  expect(cluster.machine('host-2').manager.vm('web').accessible).toBeTruthy();
  expect([cluster.running('web'), cluster.boots('web')]).toEqual([['host-2'], 1]);
});

it('with two of three hosts lost, `vm why` names `vm recover` where a replica is left', async () => {
  const cluster = await started({ hosts: 3 });
  const { manager } = cluster;
  const affinity = { hosts: ['host-2'], required: false };
  await cluster.create('web', { hosts: ['host-1', 'host-2', 'host-3'], affinity });
  await cluster.create('db', { hosts: ['host-2', 'host-3', 'host-1'] });
  await cluster.machine('host-1').startVm('web');
  await cluster.run(1000);
  const lost = ['host-2', 'host-3'].map(hostId);
  for (const host of lost) cluster.machine(host).crash();
  await cluster.run(8000);
  async function expectAdvice(): Promise<void> {
    const advice = async (name: string) =>
      JSON.stringify((await cluster.wait(manager.why.vm(name))).findings[0]?.actions);
    expect(await advice('web')).toContain('holdfast vm recover web');
    expect(await advice('db')).not.toContain('vm recover');
    expect(await advice('db')).toContain('from a backup');
  }
  await expectAdvice();
  for (const host of lost) await cluster.wait(manager.removeHost(host, { force: true }));
  await cluster.run(3000);
  await expectAdvice();
  await cluster.expectSoundAdvice();
  await cluster.wait(manager.recoverVm('web', { name: 'web2', acceptDataLoss: true }));
  expect(manager.vm('web2').accessible).toBeTruthy();
});

it('saved memory that no policy can lower is named, and a disk that only a snapshot has', async () => {
  const cluster = await started({ hosts: 3, ceph: true });
  const { manager } = cluster;
  await cluster.addCeph();
  await cluster.run(2000);
  await cluster.create('rbd', { disks: [{ sizeBytes: 4 * MiB, storage: 'ceph' }] });
  await cluster.create('web', { disks: [{ sizeBytes: MiB }, { sizeBytes: MiB }] });
  await cluster.finish(manager.snapshots.create('web', { name: 'both' }, null));
  await cluster.finish(manager.removeDisk('web', 'disk1', null));
  await cluster.machine('host-1').startVm('rbd');
  await cluster.run(1000);
  await cluster.finish(manager.suspendVm('rbd', null));
  await cluster.evacuate('host-3');
  expect(cluster.followed.join()).toMatch(/web\/disk1 single.*vm resume rbd.*--force/);
});

it('backup schedules and standby VMs go on when both clusters have shrunk to one host', async () => {
  const pair = await new SitePair().start();
  const { first, second } = pair;
  const settings = { calendar: 'daily', repository: 'shared' };
  await pair.wait(first.manager.backupSchedules.set('web', 'nightly', settings));
  for (const site of [first, second]) {
    await site.wait(site.manager.setDiskPolicy('web', 'disk0', 'single'));
    const leaving = ['host-2', 'host-3'];
    for (const host of leaving)
      await site.wait(site.manager.maintenance.set(host, { on: true, evacuateData: true }));
    const isDone = () => site.manager.objects({}).every((it) => it.voters.join() === 'host-1');
    await site.until(isDone, 90_000, 1000);
    for (const host of leaving) {
      site.machine(host).crash();
      await site.run(6000);
      await site.wait(site.manager.removeHost(host));
    }
  }
  await pair.wait(first.manager.backupSchedules.run('web', 'nightly'));
  await pair.run(5000);
  const [schedule] = await pair.wait(first.manager.backupSchedules.list('web'));
  expect(schedule?.last).toMatchObject({ error: null });
  expect(await pair.wait(first.demote())).toEqual([]);
  expect(await pair.wait(second.promote())).toEqual([]);
  expect(pair.guests).toEqual([0, 1]);
});
