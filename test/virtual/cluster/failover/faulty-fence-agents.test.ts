// What the predictions, the status and `vm why` make of a fence agent that does not work.

import { beforeEach, expect, it } from 'vitest';
import { fenceTimings } from '../../../../src/model/ha/fence-agent.ts';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster } from '../../../support/cluster.ts';

const login = { agent: 'fence_redfish', username: 'fence', password: 'secret' } as const;
let cluster: Cluster;

const manager = () => cluster.machine('host-3').manager;
const fenced = () => cluster.machine('host-1').virtual;
const set = (address = 'host-1') =>
  cluster.wait(manager().fenceAgents.set('host-1', { ...login, address }));
const test = () => cluster.wait(manager().fenceAgents.test('host-1'));
const why = () => cluster.wait(manager().why.vm('web'));

async function predicted() {
  const { failures } = await cluster.wait(manager().capacity.whatIf({ hosts: ['host-1'] }));
  const { survival } = await cluster.wait(manager().showVm('web'));
  return {
    lost: failures.flatMap(({ lost }) => lost.map(({ cause }) => cause)),
    survives: survival?.survives,
    isWarned: manager()
      .status()
      .warnings.some(({ code }) => code === 'vm-needs-fence'),
  };
}
const staysDown = { lost: ['fence'], survives: false, isWarned: true };
const restarts = { lost: [], survives: true, isWarned: false };

beforeEach(async () => {
  cluster = await Cluster.started({ hosts: 4 });
  await cluster.runWeb({ disks: [{ path: '/dev/san/web' }] });
  await set();
  await cluster.run(fenceTimings.promiseMs);
});

it('counts on no agent that fails its check or controls another machine', async () => {
  expect(await predicted()).toEqual(restarts);
  fenced().isControllerUp = false;
  await test();
  expect(await predicted()).toEqual(staysDown);
  fenced().isControllerUp = true;
  await test();
  expect(await predicted()).toEqual(restarts);
  cluster.machine('host-4').crash();
  await set('host-4');
  expect((await predicted()).lost).toHaveLength(1);
  expect((await predicted()).isWarned).toBe(true);
});

it('keeps a failed switch-off through tests, until the agent has switched or is set again', async () => {
  fenced().isControllerReadOnly = true;
  cluster.world.isolate('both', 'host-1');
  await cluster.run(40_000);
  expect((await test()).problem).toContain('has failed to switch host-1 off');
  fenced().isControllerUp = false;
  await test();
  fenced().isControllerUp = true;
  cluster.world.heal('both');
  await cluster.run(2 * fenceTimings.checkIntervalMs);
  expect(await predicted()).toEqual(staysDown);
  expect((await set()).problem).toBeNull();

  cluster.world.isolate('both', 'host-1');
  await cluster.run(40_000);
  expect((await test()).problem).not.toBeNull();
  fenced().isControllerReadOnly = false;
  await cluster.until(() => cluster.boots('web') === 2, 120_000);
  expect((await test()).problem).toBeNull();
});

it('says that the agent was tried, and forgets that when a dead controller is back', async () => {
  fenced().isControllerUp = false;
  cluster.machine('host-1').crash();
  await cluster.run(40_000);
  expect((await why()).summary).toContain('HA has tried the fence agent of host-1, which failed');
  const status = JSON.stringify(await cluster.wait(manager().health.status()));
  expect(status).toContain('waits for a proof that no former guest can still write');
  await cluster.wait(manager().confirmOff('host-1'));
  await cluster.run(30_000);
  fenced().isControllerUp = true;
  expect((await test()).problem).toBeNull();
});

it.each([
  ['another host', 'host-5'],
  ['the master', 'host-1'],
])('takes no proof from an agent whose address is swapped with that of %s', async (_, victim) => {
  cluster = await Cluster.started({ hosts: 5 });
  const hosts = ['host-2', 'host-3', 'host-4'].map(hostId);
  await cluster.makeWeb({ disks: [{ path: '/dev/san/web' }], hosts });
  await cluster.wait(manager().startVm('web', { on: hostId('host-2') }));
  expect(manager().status().master).toBe('host-1');
  for (const [host, address] of [
    ['host-2', victim],
    [victim, 'host-2'],
  ])
    await cluster.wait(manager().fenceAgents.set(host, { ...login, address }));
  await cluster.run(fenceTimings.promiseMs);

  cluster.world.isolate('both', 'host-2');
  await cluster.until(() => !cluster.machine(victim).virtual.isPowered, 40_000);
  await cluster.run(60_000);
  expect(manager().fenceAgents.show('host-2').problem).toContain(`${victim} fell silent`);
  cluster.machine(victim).virtual.powerOn();
  await cluster.run(2 * fenceTimings.promiseMs);
  expect([cluster.boots('web'), cluster.machine(victim).virtual.isPowered]).toEqual([1, true]);
});

it('takes the proof if a host that dies meanwhile is off by its own agent', async () => {
  cluster = await Cluster.started({ hosts: 5 });
  await cluster.runWeb({ disks: [{ path: '/dev/san/web' }] });
  for (const { virtual } of cluster.machines) virtual.addFenceAgent();
  await cluster.run(fenceTimings.promiseMs);
  cluster.world.isolate('both', 'host-1');
  await cluster.until(() => !fenced().isPowered, 40_000, 100);
  cluster.machine('host-5').virtual.cutPower();
  await cluster.until(() => cluster.boots('web') === 2, 30_000);
  expect(manager().fenceAgents.show('host-1').problem).toBeNull();
});
