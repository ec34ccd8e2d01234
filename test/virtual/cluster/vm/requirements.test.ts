// A VM runs only on hosts that have its bridges, machine type and CPU model.

import { afterEach, expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster } from '../../../support/cluster.ts';
import { disks, MiB, offer, threeHosts } from './support.ts';

const br0 = { bridges: ['br0'] };
const nics = [{ bridge: 'br0' }];
let cluster: Cluster;
afterEach(() => cluster.assertSafe());

it('restarts a VM on the host that has its bridge, with the same MAC address', async () => {
  cluster = await threeHosts([br0, {}, br0]);
  await cluster.runWeb({ disks, nics });
  const before = cluster.machine('host-1').manager.vm('web').spec.nics;
  expect(before).toEqual([
    { name: 'nic0', bridge: 'br0', model: 'virtio', mac: expect.stringMatching(/^52(:\w\w){5}$/) },
  ]);
  cluster.machine('host-1').crash();
  await cluster.run(6000);
  expect(cluster.running('web')).toEqual(['host-3']);
  expect(cluster.machine('host-3').manager.vm('web').spec.nics).toEqual(before);
  expect(cluster.log.filter((line) => line.includes('could not be started'))).toEqual([]);
});

it('names the missing bridge while the VM waits, and starts it when a host has it', async () => {
  cluster = await threeHosts([br0]);
  await cluster.runWeb({ disks, nics });
  cluster.machine('host-1').crash();
  await cluster.run(10_000);
  const { manager } = cluster.machine('host-2');
  expect(manager.vm('web').note).toMatch(/^host-\d, host-\d have no bridge br0$/);
  offer(cluster, 'host-2', br0);
  await cluster.until(() => cluster.running('web').length > 0, 2000);
  expect(cluster.running('web')).toEqual(['host-2']);
});

it('starts a waiting VM when its card is moved to a bridge that exists', async () => {
  cluster = await threeHosts([br0, {}, { bridges: ['br1'] }]);
  await cluster.runWeb({ disks, nics });
  cluster.machine('host-1').crash();
  await cluster.run(10_000);
  const { manager } = cluster.machine('host-2');
  await cluster.wait(manager.changeVm('web', { nics: { nic0: { bridge: 'br1' } } }));
  await cluster.until(() => cluster.running('web').length > 0, 3000);
  expect(cluster.running('web')).toEqual(['host-3']);
});

it('refuses a start on a host without the bridge, before the lock is taken', async () => {
  cluster = await threeHosts([br0]);
  await cluster.makeWeb({ disks, nics });
  const { manager } = cluster.machine('host-2');
  await expect(cluster.wait(manager.startVm('web', { on: hostId('host-2') }))).rejects.toThrow(
    'host-2 has no bridge br0',
  );
  expect(manager.vm('web').epoch).toBe(1);
  expect((await cluster.wait(manager.startVm('web', {}))).host).toBe('host-1');
});

it.each([
  [{ nics: [{ bridge: 'br9' }] }, 'host-1, host-2, host-3 have no bridge br9'],
  [{ nics: [{ bridge: 'br0', vlan: 5 }] }, 'host-1 has no VLAN filtering on bridge br0'],
  [{ nics: [{ bridge: 'br0', mtu: 9000 }] }, 'host-1 has no MTU of 9000 on bridge br0'],
  [{ nics: [{ bridge: 'br0', user: true }] }, 'expected either a bridge or `user`'],
  [{ nics: [{ user: true, mac: '01:00:00:00:00:01' }] }, 'is not a unicast MAC address'],
  [{ nics: [{ user: true, queues: 2 }] }, 'only a virtio card on a bridge has `queues`'],
  [{ machineType: 'pc-q35-99.0' }, 'have no machine type pc-q35-99.0'],
  [{ boot: 'disk', bootOrder: ['cdrom'] }, 'the VM has no CD-ROM'],
  [{ cloudInit: { ip: { nic0: 'dhcp' } } }, 'the VM has no network card nic0'],
  [{ nics, cloudInit: { ip: { nic0: { address: '192.0.2.300/24' } } } }, 'expected ADDRESS/PREFIX'],
  [
    { nics, cloudInit: { ip: { nic0: { address: '192.0.2.5/24', gateway: '192.0.3.1' } } } },
    'is outside the subnet',
  ],
  [{ cloudInit: { sshKeys: [`ssh-ed25519 ${'A'.repeat(68)} a\nruncmd: x`] } }, 'expected one line'],
  [{ cloudInit: { userData: 'packages: [vim]' } }, 'it has no header line'],
  [
    { boot: undefined, os: 'linux', disks: [{ sizeBytes: 2 ** 20, required: false }] },
    'must be required',
  ],
])('creates nothing for %j', async (request, refusal) => {
  cluster = await threeHosts([br0]);
  await expect(cluster.makeWeb({ disks, ...request })).rejects.toThrow(refusal);
  expect(cluster.machine('host-1').manager.vms()).toEqual([]);
});

it('refuses a MAC address that another VM has, in any spelling', async () => {
  cluster = await threeHosts();
  await cluster.makeWeb({ disks, nics: [{ user: true, mac: '52:54:00:AB:00:01' }] });
  const request = { name: 'db', memoryBytes: 96 * MiB, disks };
  const twin = cluster
    .machine('host-2')
    .manager.createVm({ ...request, nics: [{ user: true, mac: '52-54-00-ab-00-01' }] });
  await expect(cluster.wait(twin)).rejects.toThrow('52:54:00:ab:00:01 is in use by nic0 of VM web');
});

it('pins the newest machine type and the best CPU model that all hosts have', async () => {
  const newer = { machineTypes: ['pc-q35-7.2', 'pc-q35-9.2', 'pc-q35-10.0', 'pc-q35-10.1'] };
  const older = { machineTypes: newer.machineTypes.slice(0, 3), cpuModels: ['x86-64-v2'] };
  cluster = await threeHosts([newer, older, newer]);
  await cluster.makeWeb({ disks });
  expect(cluster.machine('host-3').manager.vm('web').spec.hardware).toMatchObject({
    machineType: 'pc-q35-10.0',
    cpuModel: 'x86-64-v2',
    physicalBlockBytes: 4096,
    nicQueueLimit: 8,
  });
});

it('reports a host that fell back to emulation once, and uses it last', async () => {
  const kvm = { accelerator: 'kvm' };
  cluster = await threeHosts([kvm, { accelerator: 'tcg', fallbackReason: 'no /dev/kvm' }, kvm]);
  await cluster.runWeb({ disks }); // host-2 has a replica, and host-3 has none
  offer(cluster, 'host-2', { bridges: ['br5'] });
  cluster.machine('host-1').crash();
  await cluster.run(6000);
  expect(cluster.running('web')).toEqual(['host-3']);
  const events = cluster.machine('host-2').manager.events();
  expect(events.filter(({ type }) => type === 'host.emulating')).toHaveLength(1);
  cluster.machine('host-1').virtual.powerOn();
  await cluster.run(10_000);
  const [, emulating] = cluster.machine('host-1').manager.hosts();
  expect(emulating?.capabilities?.fallbackReason).toBe('no /dev/kvm');
});
