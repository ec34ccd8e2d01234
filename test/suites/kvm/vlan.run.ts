// Faults of guest networks that need VLAN filtering and bonding, on three hosts with a switch between them. The steps
// build on each other.

import { afterAll, afterEach, expect, it } from 'vitest';
import { KvmMachine } from './kvm-machine.ts';

const machine = new KvmMachine();
const { api } = machine;
const missing = [{ bridge: 'br0', vlan: 20, cause: 'unheard' }];

async function faults() {
  const hosts = await api.hosts();
  return Object.fromEntries(
    hosts.flatMap(({ name, capabilities }) =>
      capabilities?.networkFaults === undefined ? [] : [[name, capabilities.networkFaults]],
    ),
  );
}

const untilFaultsOn = (hosts: string) =>
  machine.until(`the hosts with faults are [${hosts}]`, async () => {
    const found = await faults();
    return Object.keys(found).join() === hosts && found;
  });

/** The guest's boot id, which it tells over VLAN 20. */
const boot = (): Promise<string> =>
  machine.until(
    'the guest answers',
    async () => JSON.parse(await machine.sh('curl -sS --max-time 20 http://192.0.2.10')).boot,
  );

afterEach(async ({ task }) => {
  if (task.result?.state !== 'fail') return;
  const logs = await machine.run('journalctl --lines 80 --output cat; bridge fdb show br guests');
  console.error(`${machine.console().slice(-1500)}\n${logs.out}`);
});
afterAll(() => machine.remove());

it('boots three hosts on one switch', async () => {
  await machine.install('switched');
  await machine.boot();
  await machine.until('the hosts are connected', async () =>
    (await api.hosts()).every(
      ({ state, storage, capabilities }) =>
        ['master', 'connectedToMaster'].includes(state) &&
        storage === 'reachable' &&
        Boolean(capabilities?.machineTypes.length),
    ),
  );
  expect(await faults()).toEqual({});
});

it("finds a VLAN that a bridge's own filter keeps from its uplink, before any guest runs", async () => {
  await machine.sh('bridge -netns h3 vlan del vid 20 dev eth1');
  await machine.createVm({
    body: {
      name: 'web',
      memoryBytes: 128 * 2 ** 20,
      disks: [{ sizeBytes: 8 * 2 ** 20 }],
      nics: [{ bridge: 'br0', vlan: 20 }, { bridge: 'br0' }],
      cloudInit: { ip: { nic0: { address: '192.0.2.10/24' } } },
    },
  });
  expect(await untilFaultsOn('h3')).toEqual({ h3: missing });
  await machine.sh('bridge -netns h3 vlan add vid 20 dev eth1');
  await untilFaultsOn('');
});

it('keeps a guest on a bond that has lost a leg', async () => {
  await machine.until('the guest has started', async () => {
    if ((await api.vm('web')).host === 'h2') return true;
    return api.call('POST /v1/vms/:vm/start', { vm: 'web', body: { on: 'h2' } });
  });
  await boot();
  await machine.sh('ip link set port2 down');
  await boot();
  expect(await faults()).toEqual({});
  expect(await api.vm('web')).toMatchObject({ host: 'h2' });
});

it('gives a bridge that is made again its guest, in the same VLAN', async () => {
  const before = await boot();
  await machine.sh(`ip -netns h2 link del br0
    ip -netns h2 link add br0 up type bridge vlan_filtering 1
    ip -netns h2 link set bond0 master br0
    bridge -netns h2 vlan add vid 20 dev bond0`);
  expect(await boot()).toBe(before);
  await untilFaultsOn('');
  expect(await api.vm('web')).toMatchObject({ host: 'h2' });
});

it('reports a VLAN that the switch port lacks, and migrates the guest', async () => {
  const before = await boot();
  await machine.sh('bridge vlan del vid 20 dev spare2');
  expect(await untilFaultsOn('h2')).toEqual({ h2: missing });
  const { warnings } = await api.call('GET /v1/cluster');
  expect(JSON.stringify(warnings)).toContain('VLAN 20 of bridge br0');
  const migrations = () => api.call('GET /v1/migrations');
  await machine.until('a migration has begun', async () => (await migrations()).length > 0);
  await machine.until('the VM has left h2', async () => (await api.vm('web')).host !== 'h2');
  // An emulated machine may be too slow for the first attempt.
  for (const { error } of await migrations()) if (error) console.log(`Tried again: ${error}`);
  expect(await boot()).toBe(before);
  expect(await faults()).toEqual({ h2: missing });
});
