// HA counts the PCI and USB devices of pools. The golden scenario `device-pools` has priorities and a plain failover.

import { afterEach, expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { inOwnTurn, settlePromises } from '../../../../src/platform/promises.ts';
import { readScenario } from '../../../../src/scenario/read.ts';
import { writeScenario } from '../../../../src/scenario/write.ts';
import { scenarioOf } from '../../../../src/simulator/rehearsal/model-scenario.ts';
import { rehearse } from '../../../../src/simulator/rehearsal/rehearse.ts';
import { play } from '../../../../src/simulator/run/script.ts';
import { type Cluster, GiB } from '../../../support/cluster.ts';
import { slowWrites } from '../../../support/effort.ts';
import { disks, MiB, threeHosts } from '../vm/support.ts';

let cluster: Cluster;
afterEach(() => cluster.assertSafe());

const manager = () => cluster.machine('host-3').manager;
const start = (name: string, on?: string) =>
  cluster.wait(manager().startVm(name, on ? { on: hostId(on) } : {}));
const create = (name: string, more: object) =>
  cluster.wait(manager().createVm({ name, memoryBytes: 96 * MiB, disks, ...more }));
const passed = (name: string) =>
  cluster.machine(cluster.running(name)[0]).virtual.guest(name).passed.listed;
const losses = async (host: string) =>
  (await cluster.wait(manager().capacity.whatIf({ hosts: [host] }))).failures[0].lost;

async function addDevice(host: string, kind = 'gpu'): Promise<void> {
  const { address } = cluster.machine(host).virtual.passthrough.add(kind);
  await cluster.wait(manager().pools.add(kind, { host, address }));
}

/** The pool is named after the kind of its devices. */
async function withPool(counts: number[], kind = 'gpu'): Promise<void> {
  cluster = await threeHosts();
  cluster.workload.intervalMs = slowWrites(2000);
  await cluster.wait(manager().pools.create({ name: kind, bus: kind === 'usb' ? 'usb' : 'pci' }));
  for (const [index, count] of counts.entries()) {
    for (let left = count; left > 0; left -= 1) await addDevice(`host-${index + 1}`, kind);
  }
  await cluster.run(1500);
}

async function run(name: string, on: string, more: object = { pci: ['gpu'] }): Promise<void> {
  await create(name, more);
  await start(name, on);
  await cluster.run(1000);
}

async function fail(host: string): Promise<void> {
  cluster.machine(host).virtual.cutPower();
  await cluster.run(15_000);
}

it('never gives two simultaneous starts the same device', async () => {
  await withPool([1, 1]);
  const names = ['a', 'b', 'c'];
  for (const name of names) await create(name, { pci: ['gpu'] });
  await cluster.run(500);
  const starts = names.map((name, index) =>
    cluster.machine(`host-${index + 1}`).manager.startVm(name, {}),
  );
  const results = await cluster.wait(Promise.allSettled(starts));
  expect(results.filter(({ status }) => status === 'rejected')).toMatchObject([
    { reason: { code: 'no-capacity', message: expect.stringContaining('device of pool gpu') } },
  ]);
  expect(names.flatMap((name) => cluster.running(name)).sort()).toEqual(['host-1', 'host-2']);
});

it('waits without attempts, says who has the device, and starts when the pool grows', async () => {
  await withPool([1, 1]);
  await run('web', 'host-1', { pci: ['gpu'], maxRestarts: 1 });
  await run('holder', 'host-2');
  await run('plain', 'host-1', { priority: 'lowest' });
  expect(await losses('host-1')).toMatchObject([{ name: 'web', cause: 'devices' }]);
  await fail('host-1');
  await cluster.run(30_000);
  expect(cluster.running('plain')).toHaveLength(1);
  const text = 'no available host has a free device of pool gpu (too few are free on host-2)';
  expect(manager().status().waiting).toMatchObject([{ name: 'web', reason: 'capacity', text }]);
  const [finding] = (await cluster.wait(manager().why.vm('web'))).findings;
  expect(finding.obstacle).toContain(text);
  expect(finding.actions).toContainEqual(
    expect.objectContaining({
      command: 'holdfast vm stop holder',
      subjects: [expect.objectContaining({ name: 'holder' })],
    }),
  );
  expect(JSON.stringify({ ...finding, actions: [] })).not.toContain('holder');
  const events = cluster.machines.flatMap((one) => one.events.map((event) => event.text));
  expect(events.filter((one) => one.includes('web is placed'))).toEqual([]);
  await addDevice('host-3');
  await cluster.run(2500);
  expect(cluster.running('web')).toEqual(['host-3']);
});

it('gives a device that becomes free to the most important of the waiting VMs', async () => {
  await withPool([2, 1]);
  await run('low', 'host-1', { pci: ['gpu'], priority: 'low' });
  await run('high', 'host-1', { pci: ['gpu'], priority: 'high' });
  await run('holder', 'host-2');
  await fail('host-1');
  await cluster.wait(manager().stopVm('holder', { force: true }));
  await cluster.run(3000);
  expect([cluster.running('high'), cluster.running('low')]).toEqual([['host-2'], []]);
});

it('keeps the memory of the only host with devices for the group that needs them', async () => {
  await withPool([3, 3, 2]);
  const memoryBytes = 2 * GiB;
  await run('a', 'host-1', { memoryBytes, together: 'g', pci: ['gpu', 'gpu'], priority: 'low' });
  await run('b', 'host-1', { memoryBytes, together: 'g', pci: ['gpu'], priority: 'low' });
  await run('plain', 'host-1', { memoryBytes: 3 * GiB, affinity: { hosts: ['host-2'] } });
  await run('filler', 'host-2', { memoryBytes });
  await fail('host-1');
  expect(['a', 'b', 'plain'].flatMap((name) => cluster.running(name))).toEqual([
    'host-2',
    'host-2',
    'host-3',
  ]);
});

it('lets a required request come before an optional one on the same host', async () => {
  await withPool([2, 1]);
  const affinity = { hosts: ['host-1', 'host-2'], required: true };
  await run('wishes', 'host-1', { pci: ['gpu:optional'], priority: 'highest', affinity });
  await run('needs', 'host-1', { pci: ['gpu'], priority: 'lowest' });
  await fail('host-1');
  expect([passed('needs'), passed('wishes')]).toMatchObject([
    [{ isPresent: true }],
    [{ address: null }],
  ]);
});

it.each([
  ['pci', 'gpu', 1],
  ['usb', 'usb', 1],
  ['pci', 'gpu', 2],
])('keeps a %s device (%s, 1 of %i) for a VM that starts later', async (bus, pool, count) => {
  await withPool([2, count], pool);
  const affinity = { hosts: ['host-1', 'host-2'], required: true };
  await run('wishes', 'host-1', { [bus]: [`${pool}:optional`], affinity });
  await run('slow', 'host-1', { after: ['wishes'], readyWhen: 'heard' });
  await run('needs', 'host-1', { [bus]: [pool], after: ['slow'] });
  await fail('host-1');
  await cluster.run(5000);
  expect(cluster.running('needs')).toEqual(['host-2']);
  expect(passed('wishes')).toMatchObject([{ isPresent: count === 2 }]);
});

it('restarts two VMs that each require one device and wish for another', async () => {
  await withPool([4, 2]);
  for (const name of ['a', 'b']) await run(name, 'host-1', { pci: ['gpu', 'gpu:optional'] });
  await fail('host-1');
  expect([cluster.running('a'), cluster.running('b')]).toEqual([['host-2'], ['host-2']]);
});

it('spreads VMs with optional requests over the hosts that have a device', async () => {
  await withPool([0, 1, 1]);
  await run('filler', 'host-3', { memoryBytes: 6 * GiB });
  for (const name of ['a', 'b']) await run(name, 'host-1', { pci: ['gpu:optional'] });
  await fail('host-1');
  expect([...passed('a'), ...passed('b')]).toMatchObject([
    { isPresent: true },
    { isPresent: true },
  ]);
});

it('keeps a reserve of devices, which binds only the VMs of that pool', async () => {
  await withPool([1, 1]);
  await cluster.wait(manager().capacity.admission.set({ hostFailures: 1, action: 'refuse' }));
  await run('web', 'host-1');
  await create('needs', { pci: ['gpu'] });
  await expect(start('needs')).rejects.toThrow(/would break the reserve .* pool gpu/);
  await create('wishes', { pci: ['gpu:optional'] });
  await expect(start('wishes', 'host-2')).rejects.toThrow(/would break the reserve/);
  await cluster.wait(manager().capacity.admission.set({ action: 'warn' }));
  await start('needs');
  await cluster.wait(manager().capacity.admission.set({ action: 'refuse' }));
  await run('plain', 'host-3', {});
  expect(cluster.running('plain')).toEqual(['host-3']);
});

it('admits a USB device for a running VM as it admits a start', async () => {
  await withPool([2, 1], 'usb');
  await cluster.wait(manager().capacity.admission.set({ hostFailures: 1, action: 'refuse' }));
  await run('licence', 'host-1', { usb: ['usb'] });
  await run('beside', 'host-1', { usb: ['usb:optional'] });
  await run('spare', 'host-2', {});
  const change = (name: string, body: object) => cluster.wait(manager().changeVm(name, body));
  const refusal = /Adding a USB device to VM \w+ would break the reserve .* pool usb/;
  await expect(change('beside', { usb: ['usb'] })).rejects.toThrow(refusal);
  await expect(change('spare', { addUsb: ['usb'] })).rejects.toThrow(refusal);
  await expect(change('spare', { addUsb: ['usb:optional'] })).rejects.toThrow(refusal);
  expect(passed('spare')).toEqual([]);

  await cluster.wait(manager().capacity.admission.set({ action: 'warn' }));
  expect(JSON.stringify(await change('spare', { addUsb: ['usb'] }))).toContain(
    'breaks the reserve',
  );
  await cluster.wait(manager().capacity.admission.set({ action: 'refuse' }));
  await change('beside', { usb: [] });
  await addDevice('host-3', 'usb');
  await addDevice('host-3', 'usb');
  await cluster.run(1500);
  await change('beside', { addUsb: ['usb'] });
  expect(passed('beside')).toMatchObject([{ isPresent: true }]);
});

it('reserves nothing for a device that no other host has', async () => {
  await withPool([1], 'usb');
  await cluster.wait(manager().capacity.admission.set({ hostFailures: 1, action: 'refuse' }));
  await run('licence', 'host-1', { usb: ['usb'] });
  expect(await losses('host-1')).toMatchObject([
    { cause: 'rules', text: 'no available host has a free device of pool usb' },
  ]);
});

it('tries no failback or migration of a guest with a device', async () => {
  await withPool([1, 1]);
  await run('web', 'host-2', { pci: ['gpu'], affinity: { hosts: ['host-1'], failback: true } });
  await expect(cluster.wait(manager().migrations.start('web', {}))).rejects.toMatchObject({
    code: 'conflict',
  });
  await cluster.run(130_000);
  const events = cluster.machines.flatMap((one) => one.events.map((event) => event.text));
  expect(events.filter((one) => /migrat/i.test(one))).toEqual([]);
});

it('exports a model whose scenario has the pools', async () => {
  await withPool([2, 1], 'nic');
  await run('router', 'host-1', { pci: ['nic', 'nic:optional'] });
  const scenario = scenarioOf(await cluster.wait(manager().capacity.model()));
  expect(readScenario(writeScenario(scenario))).toMatchObject({
    cluster: {
      pools: { nic: 'nic' },
      hosts: [{ poolDevices: { nic: 2 } }, { poolDevices: { nic: 1 } }, {}],
    },
    vms: [{ pci: ['nic', 'nic:optional'] }],
  });
});

it('keeps the device of a VM that reboots or crashes from a less important one', async () => {
  await withPool([1, 1]);
  await run('waits', 'host-1', { pci: ['gpu'], priority: 'low' });
  await run('holder', 'host-2');
  await fail('host-1');
  await cluster.wait(manager().rebootVm('holder', {}));
  await cluster.run(3000);
  cluster.machine('host-2').virtual.guest('holder').exit(false, 'it crashed');
  await cluster.run(5000);
  expect([cluster.running('holder'), cluster.running('waits')]).toEqual([['host-2'], []]);
});

it('counts the devices that a running VM has got since its start, or gets at its next', async () => {
  await withPool([1, 0, 1], 'usb');
  await run('web', 'host-1', {});
  await cluster.wait(manager().changeVm('web', { usb: ['usb'] }));
  await cluster.run(1000);
  await create('other', { usb: ['usb'] });
  await expect(start('other', 'host-1')).rejects.toThrow('host-1 has no free device of pool usb');
  await fail('host-1');
  expect(cluster.running('web')).toEqual(['host-3']);
  await expect(start('other')).rejects.toThrow('no available host has a free device of pool usb');
  await cluster.wait(manager().changeVm('web', { usb: [] }));
  await cluster.run(1000);
  await start('other');
});

it('predicts that a guest which is killed at its deadline frees its device', async () => {
  await withPool([1, 1], 'nic');
  const onHost1 = { policy: 'single', hosts: ['host-1'] };
  await run('stranded', 'host-2', { pci: ['nic'], ...onHost1 });
  await run('router', 'host-1', { pci: ['nic'] });
  expect(await losses('host-1')).toMatchObject([{ name: 'stranded', cause: 'storage' }]);
  await fail('host-1');
  expect(cluster.running('router')).toEqual(['host-2']);
});

it('rehearses a failure that leaves too few devices, and finds the cure', async () => {
  await withPool([1, 1]);
  await run('web', 'host-1');
  await run('batch', 'host-2', { pci: ['gpu'], priority: 'low' });
  const web = await cluster.wait(manager().why.vm('web'));
  expect(JSON.stringify(web)).toContain('no other host in service has the PCI or USB devices free');
  const model = await cluster.wait(manager().capacity.model());
  const { result } = await inOwnTurn(() =>
    play(rehearse({ model, id: 'host:host-1' }, { settle: settlePromises() })),
  );
  expect(result).toMatchObject({
    problems: [],
    vms: [
      { name: 'batch', outcome: 'unaffected' },
      { outcome: 'down', weakness: { cures: [{ command: 'holdfast vm stop batch' }] } },
    ],
  });
});

it.each([
  [[], ['gpu'], 'down'],
  [['gpu:optional'], ['gpu'], 'down'],
  [['gpu'], [], 'restarted'],
])('rehearses a VM that runs with %j and restarts with %j', async (pci, next, outcome) => {
  await withPool([1]);
  await run('web', 'host-1', { pci });
  await cluster.wait(manager().changeVm('web', { pci: next }));
  await cluster.run(1000);
  expect(await losses('host-1')).toHaveLength(outcome === 'down' ? 1 : 0);
  const model = await cluster.wait(manager().capacity.model());
  const { vms, steps } = readScenario(writeScenario(scenarioOf(model)));
  expect([vms[0].pci ?? [], steps]).toMatchObject([pci, [{ kind: 'setVm', pci: next }]]);
  const { result } = await inOwnTurn(() =>
    play(rehearse({ model, id: 'host:host-1' }, { settle: settlePromises() })),
  );
  expect(result).toMatchObject({ problems: [], vms: [{ outcome }] });
});

it('lets a guest that would be killed at its deadline take longer than a lease to come up', async () => {
  await withPool([1], 'nic');
  cluster.machine('host-1').virtual.comesUpMs = 6000;
  await run('router', 'host-1', { pci: ['nic'] });
  await cluster.run(5000);
  expect([cluster.running('router'), cluster.boots('router')]).toEqual([['host-1'], 1]);
});
