// What the predictions, the status and `vm why` make of a fence agent that does not work.

import { beforeEach, expect, it } from 'vitest';
import { fenceTimings } from '../../../../src/model/ha/fence-agent.ts';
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
