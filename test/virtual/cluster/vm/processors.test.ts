// The processor that a VM gets, hosts whose processors differ, and the limits of a VM's size.

import { afterEach, expect, it } from 'vitest';
import type { VmRequest } from '../../../../src/manager/api.ts';
import { withOfferedHardware } from '../../../../src/manager/vms/definition/parts/hardware.ts';
import { Cluster } from '../../../support/cluster.ts';
import { disks, MiB, offer, threeHosts } from './support.ts';

function kvm(vendor: string, models: string[], own: string[], addressBits = 46) {
  const flags = ['ssbd', 'smep', 'topoext', 'kvm-pv-unhalt', 'arch-capabilities', ...own];
  return { accelerator: 'kvm', cpu: { vendor, models, flags, missingFlags: ['hle'], addressBits } };
}

const haswell = kvm('GenuineIntel', ['Haswell-v2', 'Haswell-v4'], ['pcid', 'vmx'], 39);
const skylake = kvm('GenuineIntel', ['Haswell-v4', 'Skylake-Server-v5'], ['pcid', 'vmx', 'mds-no']);
const rome = kvm('AuthenticAMD', ['EPYC-v3', 'EPYC-Rome', 'EPYC-Rome-v2'], ['ibpb']);
const web = { name: 'web', memoryBytes: 96 * MiB, disks };

let cluster: Cluster;
afterEach(() => cluster.assertSafe());

const manager = () => cluster.machine('host-1').manager;
const hardware = (name = 'web') => manager().vm(name).spec.hardware;
const create = (request: Partial<VmRequest> = {}) =>
  cluster.wait(manager().createVm({ ...web, ...request }));
const change = (wanted: object) => cluster.wait(manager().changeVm('web', wanted));

it.each([
  ['Haswell-v4', '+arch-capabilities +kvm-pv-unhalt +pcid +ssbd', [skylake, haswell, skylake]],
  ['EPYC-Rome-v2', '+ibpb +kvm-pv-unhalt +ssbd +topoext', [rome, rome, rome]],
  ['x86-64-v3', '+kvm-pv-unhalt +smep +ssbd +topoext', [rome, skylake, rome]],
  ['x86-64-v2-AES', undefined, [rome, {}, rome]],
])('gives a new VM %s with the flags %s', async (model, flags, hosts) => {
  cluster = await threeHosts(hosts);
  await create({ topology: { threads: 2 } });
  expect([hardware().cpuModel, hardware().baseCpuFlags?.join(' ')]).toEqual([model, flags]);
});

it('refuses what no host can run, and names the hosts', async () => {
  cluster = await threeHosts([haswell, haswell, haswell]);
  const refusals: [Partial<VmRequest>, string][] = [
    [{ cpuModel: 'EPYC' }, 'host-1, host-2, host-3 have no CPU model EPYC'],
    [{ cpuFlags: ['+hle'] }, 'host-3 have no CPU flag hle'],
    [{ cpuFlags: ['-enforce'] }, 'have no CPU flag enforce'],
    [{ cpuFlags: ['+vmx', '-vmx'] }, '+vmx and -vmx exclude each other'],
    [{ memoryBytes: 2 ** 40 }, 'have no processor with the 42 address bits'],
    [{ topology: { sockets: 3, cores: 65 } }, 'take 321 APIC ids'],
    [{ cpus: 198, numaNodes: 3 }, '3 nodes of 66 vCPUs take 322 APIC ids'],
    [{ cpus: 255 }, '254'],
  ];
  for (const [request, text] of refusals) await expect(create(request)).rejects.toThrow(text);
  await expect(create({ cpuModel: 'haswell' })).rejects.toMatchObject({
    hint: expect.stringContaining('Haswell-v2, Haswell-v4'),
  });
  expect(manager().vms()).toEqual([]);
});

it('counts the APIC ids whenever the vCPUs or the NUMA nodes change', async () => {
  cluster = new Cluster({ hosts: 3 });
  for (const { virtual } of cluster.machines) virtual.cpus = 384;
  await cluster.start();
  await create({ memoryBytes: 192 * MiB, cpus: 192, numaNodes: 3 });
  await expect(change({ cpus: 198 })).rejects.toThrow('take 322 APIC ids');
  await change({ cpus: 216, numaNodes: 4 });
  await expect(change({ numaNodes: 6 })).rejects.toThrow('take 356 APIC ids');
});

it("keeps the base flags when the user's flags change, and in a clone", async () => {
  cluster = await threeHosts([skylake, skylake, skylake]);
  await create({ cpuFlags: ['+vmx'] });
  const before = hardware();
  const wanted = { cpuFlags: ['-mds_no', '-hle'] };
  await change({ ...wanted, cpuModel: before.cpuModel });
  expect(hardware()).toEqual({ ...before, cpuFlags: ['-hle', '-mds-no'] });
  const [plan] = await cluster.wait(manager().planVms([{ ...web, ...wanted, cpuModel: 'auto' }]));
  expect(plan.differences).toEqual([]);
  await cluster.wait(manager().cloneVm('web', { name: 'copy' }, null));
  await cluster.run(3000);
  expect(hardware('copy')).toEqual(hardware());

  const dropped: string[] = [];
  const elsewhere = [{ ...cluster.machine('host-1').virtual.capabilities, ...rome }];
  const restored = withOfferedHardware(hardware(), elsewhere, (_, value) => dropped.push(value));
  expect([restored.cpuModel, restored.baseCpuFlags, restored.cpuFlags]).toEqual([
    undefined,
    undefined,
    ['-hle'],
  ]);
  expect(dropped).toEqual(['Skylake-Server-v5 with its flags', '-mds-no']);
});

it('counts a host that is down, and assumes little of one that it has never seen', async () => {
  cluster = await threeHosts([skylake, skylake, haswell]);
  cluster.machine('host-3').crash();
  await cluster.run(6000);
  await create({ name: 'db', allowDegraded: true });
  expect(hardware('db').cpuModel).toBe('Haswell-v4');
  cluster.machine('host-1').killDaemon();
  await cluster.machine('host-1').boot();
  await cluster.run(8000);
  await create({ allowDegraded: true });
  expect(hardware().cpuModel).toBe('x86-64-v2-AES');
  await expect(change({ cpuModel: 'auto' })).rejects.toThrow('the processor of host-3 is unknown');

  cluster.machine('host-3').virtual.powerOn();
  await cluster.run(10_000);
  const { findings } = await cluster.wait(manager().why.vm('web'));
  expect(findings.find(({ reason }) => reason === 'basic-cpu')?.text).toContain('Haswell-v4');
  await change({ cpuModel: 'auto' });
  expect(hardware().cpuModel).toBe('Haswell-v4');
});

it('suggests mitigations to a VM that was created while a host emulated', async () => {
  const emulating = { accelerator: 'tcg', cpu: { ...skylake.cpu, flags: ['smep'] } };
  cluster = await threeHosts([skylake, skylake, emulating]);
  await create();
  expect(hardware().baseCpuFlags).toEqual(['+smep']);
  const reasons = async () =>
    (await cluster.wait(manager().why.vm('web'))).findings.map(({ reason }) => reason);
  expect(await reasons()).not.toContain('basic-cpu');
  offer(cluster, 'host-3', skylake);
  await cluster.run(2000);
  expect(await reasons()).toContain('basic-cpu');
});

it('warns of a host that lacks the processor of a VM, and fails over to another', async () => {
  cluster = await threeHosts([skylake, skylake, skylake]);
  await cluster.runWeb({ disks });
  offer(cluster, 'host-2', haswell);
  await cluster.run(2000);
  expect(manager().status().warnings).toMatchObject([
    {
      code: 'host-lacks-cpu',
      text: 'host-2 cannot run web: it has no CPU model Skylake-Server-v5',
    },
  ]);
  cluster.machine('host-1').crash();
  await cluster.run(6000);
  expect(cluster.running('web')).toEqual(['host-3']);
});

it('restarts a VM on another vendor, but neither migrates nor resumes it there', async () => {
  cluster = await threeHosts([rome, skylake, skylake]);
  await cluster.runWeb({ disks, affinity: { hosts: ['host-2'] } });
  await expect(cluster.wait(manager().migrations.start('web', {}))).rejects.toThrow(
    'host-2 has a processor of GenuineIntel',
  );
  await cluster.wait(manager().suspendVm('web', null));
  await cluster.run(8000);
  await cluster.wait(manager().startVm('web', {}));
  expect(cluster.running('web')).toEqual(['host-1']);
  await cluster.run(2000);
  cluster.machine('host-1').crash();
  await cluster.run(6000);
  expect(cluster.running('web')).toEqual(['host-2']);
});

it("counts QEMU's own memory in a start, a prediction and a failover alike", async () => {
  cluster = await threeHosts([rome, rome, rome]);
  for (const { virtual } of cluster.machines) virtual.memoryBytes = 2200 * MiB;
  await cluster.run(1000);
  const start = (name: string, on?: string) => cluster.wait(manager().startVm(name, { on }));
  for (const name of ['a', 'b', 'c', 'd']) await create({ name, memoryBytes: 1024 * MiB });
  for (const [index, name] of ['a', 'b', 'c'].entries()) await start(name, `host-${index + 1}`);
  await cluster.run(2000);
  for (const on of ['host-1', undefined]) {
    await expect(start('d', on)).rejects.toThrow('1GiB (plus 140MiB for QEMU)');
  }
  const { failures } = await cluster.wait(manager().capacity.whatIf({ hosts: ['host-3'] }));
  expect(failures[0].lost).toMatchObject([{ name: 'c', cause: 'memory' }]);
  cluster.machine('host-3').crash();
  await cluster.run(8000);
  expect(cluster.running('c')).toEqual([]);
  cluster.machine('host-2').virtual.memoryBytes = 2 * (1024 + 140) * MiB;
  await cluster.until(() => cluster.running('c').length > 0, 10_000);
  expect(cluster.log.filter((line) => line.includes('could not be started'))).toEqual([]);
});
