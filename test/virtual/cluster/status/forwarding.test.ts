// While the storage network is split, a host forwards its user's requests to a host that reaches the VM's objects.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';

const disks = [{ sizeBytes: 4 * MiB }];
const far = ['host-1', 'host-2', 'host-3'];

/** `web` is on the first three hosts, and the user is on host-4, which reaches only itself on the storage network. */
async function split() {
  const cluster = await Cluster.started({ hosts: 4 });
  await cluster.makeWeb({ disks });
  cluster.world.isolate('storage', 'host-4');
  await cluster.run(4000);
  const { manager } = cluster.machine('host-4');
  expect(manager.vm('web').accessible).toBe(false);
  return { cluster, manager, other: cluster.machine('host-2').manager };
}

it('carries out every request about a VM', async () => {
  const { cluster, manager, other } = await split();
  const started = await cluster.wait(manager.startVm('web', { on: hostId('host-3') }));
  expect(started).toMatchObject({ power: 'running', host: 'host-3' });
  await cluster.run(1000);
  await cluster.wait(manager.resetVm('web'));
  await cluster.wait(manager.rebootVm('web'));
  expect(cluster.boots('web')).toBe(2);
  await cluster.run(1000);
  await cluster.wait(manager.stopVm('web', { force: true }));
  expect(cluster.running('web')).toEqual([]);
  await cluster.wait(manager.setRequired('web', 'disk0', false));
  await cluster.wait(manager.setBoot('web', 'counter'));
  await cluster.wait(manager.unpinDisks('web'));
  await cluster.wait(manager.setDiskPolicy('web', 'disk0', 'single'));
  await cluster.wait(manager.changeVm('web', { name: 'www' }));
  expect(await cluster.wait(manager.showVm('www'))).toMatchObject({
    accessible: true,
    note: expect.stringContaining('because host-4 cannot reach its objects'),
    spec: { boot: 'counter', disks: [{ required: false, policy: { failuresToTolerate: 0 } }] },
  });
  await cluster.run(5000);
  await cluster.wait(manager.removeVm(started.id));
  await cluster.run(1000);
  expect(other.vms()).toEqual([]);
});

it('creates a VM where enough hosts are, and finds it there by its name', async () => {
  const { cluster, manager } = await split();
  await cluster.wait(manager.createVm({ name: 'db', memoryBytes: 96 * MiB, disks }));
  const { host } = await cluster.wait(manager.startVm('db', {}));
  expect(far).toContain(host);
  expect(cluster.running('db')).toEqual([host]);
});

it('divides a metadata request between the sides', async () => {
  const { cluster, manager } = await split();
  await cluster.makeWeb(
    { name: 'near', disks, policy: 'single', hosts: [hostId('host-4')] },
    'host-4',
  );
  const change = (vm: string) => ({ vm, service: 's', key: 'k', value: vm, expected: null });
  const outcomes = await cluster.wait(manager.setMetadata(['near', 'none', 'web'].map(change)));
  expect(outcomes.map(({ vm, code }) => [vm, code])).toEqual([
    ['near', null],
    ['none', 'unknown-vm'],
    ['web', null],
  ]);
  const { values } = await cluster.wait(manager.readMetadata('s', 'k', ['near', 'web']));
  expect(values.map(({ value }) => value)).toEqual(['near', 'web']);
});

it('returns the error of the proxy with its hint', async () => {
  const { cluster, manager } = await split();
  await cluster.wait(manager.startVm('web', {}));
  await cluster.run(1000);
  await expect(cluster.wait(manager.removeVm('web'))).rejects.toMatchObject({
    code: 'lock-held',
    message: expect.stringMatching(/^Forwarded to host-1: VM web is running/),
    hint: 'Stop it first: `holdfast vm stop web`.',
  });
});

it('names a host on which a disk can be served', async () => {
  const { cluster, manager } = await split();
  const request = { disk: 'disk0', socket: '/s', readOnly: true, onEnded() {} };
  await expect(cluster.wait(manager.serveDisk('web', request))).rejects.toMatchObject({
    code: 'inaccessible',
    hint: expect.stringContaining('Run the command on host-1'),
  });
});

it('does not send a request again when the answer of its proxy is lost', async () => {
  const { cluster, manager } = await split();
  await cluster.wait(manager.startVm('web', { on: hostId('host-2') }));
  await cluster.run(1000);
  cluster.world.observe({
    emitted: (_, { type }) => {
      if (type === 'vm.started') cluster.world.block('ha', 'host-1', 'host-4');
    },
  });
  await expect(cluster.wait(manager.rebootVm('web'))).rejects.toMatchObject({
    code: 'outcome-unknown',
  });
  await cluster.run(10_000);
  expect(cluster.boots('web')).toBe(2);
});

it('refuses at once, and forwards in no circle, when no host reaches the VM', async () => {
  const { cluster, manager } = await split();
  cluster.world.partition('storage', [['host-1'], ['host-2'], ['host-3'], ['host-4']]);
  // The other hosts have not noticed yet, so the first request is still forwarded.
  await expect(cluster.wait(manager.setBoot('web', 'disk'))).rejects.toThrow(
    /^Forwarded to host-1: (?!.*Forwarded)/,
  );
  await cluster.run(4000);
  await expect(cluster.wait(manager.startVm('web', {}))).rejects.toMatchObject({
    code: 'inaccessible',
    message: expect.stringMatching(/^VM web: /),
  });
});

it('leaves alone another VM that has the same name on the other side', async () => {
  const { cluster, manager, other } = await split();
  await cluster.wait(other.removeVm('web'));
  await cluster.run(1000);
  await cluster.makeWeb({ disks });
  await expect(cluster.wait(manager.removeVm('web'))).rejects.toMatchObject({
    message: expect.not.stringContaining('Forwarded'),
  });
  expect(other.vms()).toHaveLength(1);
});

it('removes a VM that it does not know only by its id', async () => {
  const { cluster, manager, other } = await split();
  const { id } = await cluster.wait(other.createVm({ name: 'db', memoryBytes: 96 * MiB, disks }));
  await cluster.run(1000);
  await expect(cluster.wait(manager.removeVm('db'))).rejects.toMatchObject({
    code: 'unknown-vm',
    hint: expect.stringContaining(id),
  });
  await cluster.wait(manager.removeVm(id));
  await cluster.run(1000);
  expect(other.vms().map(({ name }) => name)).toEqual(['web']);
});

it('leaves alone a VM that gets the name during the probe', async () => {
  const name = 'db';
  const { cluster, manager } = await split();
  await cluster.makeWeb(
    { name: 'near', disks, policy: 'single', hosts: [hostId('host-4')] },
    'host-4',
  );
  const { id } = manager.vm('near');
  for (const host of far) cluster.world.block('ha', host, 'host-4'); // the probes take their full second
  const change = { vm: name, service: 's', key: 'k', value: 'v', expected: null };
  let isAnswered = false;
  const requests = Promise.allSettled([
    manager.setMetadata([change]).finally(() => (isAnswered = true)),
    manager.setBoot(name, 'counter'),
    manager.removeVm(name),
  ]);
  await cluster.wait(manager.changeVm(id, { name }));
  expect(isAnswered).toBe(false);
  const code = 'unknown-vm';
  expect(await cluster.wait(requests)).toMatchObject([
    { value: [{ vm: name, code }] },
    { reason: { code } },
    { reason: { code } },
  ]);
  expect(manager.vm(id).name).toBe(name);
});

it('refuses a name that stands for different VMs on other hosts', async () => {
  const { cluster, manager } = await split();
  cluster.world.partition('storage', [['host-1', 'host-2'], ['host-3'], ['host-4']]);
  await cluster.run(4000);
  for (const host of ['host-1', 'host-3']) {
    await cluster.makeWeb({ name: 'db', disks, policy: 'single', hosts: [hostId(host)] }, host);
  }
  await expect(cluster.wait(manager.startVm('db', {}))).rejects.toMatchObject({
    code: 'conflict',
    message: expect.stringContaining('2 VMs named db'),
  });
});
