// Each pair of operations on the whole cluster, requested through different hosts.

import { expect, it } from 'vitest';
import { caSwitchTask } from '../../../../src/manager/request-tasks/cluster-tasks.ts';
import {
  type ClusterOperation,
  type ClusterOutcome,
  clusterOperations,
  clusterOutcome,
  clusterRefusals,
} from '../../../../src/model/operations/cluster-conflicts.ts';
import { VirtualHostNetwork } from '../../../../src/simulator/world/host-network.ts';
import { virtualSoftware } from '../../../../src/simulator/world/software.ts';
import { equipMachines } from '../../../support/qualification.ts';
import { QuietCluster } from '../maintenance/fixture.ts';

async function started() {
  const cluster = new QuietCluster({ hosts: 3 });
  equipMachines(cluster);
  /** The scripts run until the test ends them. */
  const scripts = { begun: new Set<string>(), haveEnded: false };
  for (const { name, virtual } of cluster.machines) {
    const software = virtualSoftware(virtual, cluster.world.time);
    virtual.software = () => ({
      ...software(),
      async runScript() {
        scripts.begun.add(name);
        return scripts.haveEnded ? { status: 0 } : 'running';
      },
    });
    virtual.capabilities = { ...virtual.capabilities, bridges: ['br0'], vlanBridges: ['br0'] };
    void new VirtualHostNetwork(virtual, cluster.world);
  }
  await cluster.start();
  await cluster.run(2000);
  const at = (number: number) => cluster.at(number);
  /** Each resolves when the operation has begun. */
  const requests: Record<ClusterOperation, (via: number) => Promise<unknown>> = {
    update: (via) => at(via).update.begin({ reboot: 'never' }),
    networkChange: (via) =>
      at(via).hostNetworks.begin({ vlans: { bridge: 'br0', add: [10 + via] } }),
    drill: (via) => at(via).drills.start({ kind: 'host', name: 'host-3', guests: [] }, null),
    qualification: (via) => at(via).qualifications.start({ only: ['networks'] }, null),
    // Simulated hosts have no certificates, so this is the task without its work.
    caRotation: (via) =>
      new Promise((begun, refused) => {
        caSwitchTask(at(via), false, () => new Promise(() => begun(null))).catch(refused);
      }),
    shutdown: async (via) =>
      void at(via)
        .shutdown.cluster({ timeoutMs: 20_000 })
        .catch(() => {}),
  };
  async function begin(kind: ClusterOperation, via: number): Promise<void> {
    await cluster.wait(requests[kind](via));
    await cluster.run(50);
  }
  const taskOf = async (kind: string) =>
    (await cluster.wait(at(1).tasks.ofHosts())).tasks.find((it) => it.kind.includes(kind));
  return { cluster, at, scripts, requests, begin, taskOf };
}

/** A row for each active operation, and a column for each request, in the order of the rows. */
const expected: Record<ClusterOperation, ClusterOutcome[]> = {
  update: ['refuse', 'refuse', 'refuse', 'refuse', 'refuse', 'hold'],
  networkChange: ['refuse', 'refuse', 'refuse', 'refuse', 'refuse', 'hold'],
  drill: ['refuse', 'refuse', 'refuse', 'refuse', 'refuse', 'cancel'],
  qualification: ['cancel', 'cancel', 'refuse', 'refuse', 'refuse', 'cancel'],
  caRotation: ['refuse', 'refuse', 'refuse', 'refuse', 'refuse', 'overlap'],
  shutdown: ['refuse', 'refuse', 'refuse', 'refuse', 'overlap', 'overlap'],
};

const pairs = clusterOperations.flatMap((active) =>
  clusterOperations.map((wanted, column) => [wanted, active, expected[active][column]] as const),
);

it.each(pairs)('%s during %s: %s', async (wanted, active, outcome) => {
  const { cluster, at, scripts, begin, taskOf } = await started();
  expect(clusterOutcome(wanted, active)).toBe(outcome);
  await begin(active, 1);
  if (outcome === 'refuse') {
    const [reason = ''] = clusterRefusals(wanted, [active]);
    return expect(begin(wanted, 2)).rejects.toThrow(new RegExp(reason, 'i'));
  }
  await begin(wanted, 2);
  if (outcome === 'overlap') {
    expect(at(3).shutdown.clusterStatus().phase).toBe('stopped');
    if (active !== wanted) expect(await taskOf('rotate-ca')).toMatchObject({ state: 'running' });
    return;
  }
  await cluster.run(15_000);
  if (outcome === 'cancel') {
    const error = { message: expect.stringContaining('has given way to') };
    return expect(await taskOf(active.slice(0, 5))).toMatchObject({ state: 'cancelled', error });
  }
  const operation = active === 'update' ? at(1).update : at(1).hostNetworks;
  const status = () => cluster.wait<{ hosts: readonly { step: string }[] }>(operation.status());
  expect((await status()).hosts.map(({ step }) => step)).toEqual(['waiting', 'pending', 'pending']);
  scripts.haveEnded = true;
  await cluster.wait(at(3).shutdown.cancelCluster());
  await cluster.run(30_000);
  expect(await status()).toMatchObject({ state: 'done' });
});

const exclusive = pairs.filter(
  ([one, other, outcome]) => outcome === 'refuse' && clusterOutcome(other, one) === 'refuse',
);

it.each(exclusive)('begins only one of %s and %s at the same moment', async (one, other) => {
  const { cluster, requests } = await started();
  const both = await cluster.wait(Promise.allSettled([requests[one](1), requests[other](2)]));
  const begun = both.filter(({ status }) => status === 'fulfilled');
  // Two drills can each get the reservation of their own host first.
  expect(one === 'drill' && other === 'drill' ? [0, 1] : [1]).toContain(begun.length);
});

it('refuses a network change while the host that drills itself is away', async () => {
  const { cluster, at, begin } = await started();
  await begin('drill', 3);
  const change = at(1).hostNetworks.begin({
    hosts: ['host-1'],
    vlans: { bridge: 'br0', add: [7] },
  });
  await expect(cluster.wait(change)).rejects.toThrow('a drill is under way');
});

it('resumes no update beside a rival, and lets a forced switch of the CA go ahead', async () => {
  const { cluster, at, begin } = await started();
  await begin('update', 1);
  expect(await cluster.wait(caSwitchTask(at(2), true, async () => 'switched'))).toBe('switched');
  await cluster.wait(at(1).update.pause());
  await begin('drill', 2);
  await expect(cluster.wait(at(1).update.resume({}))).rejects.toThrow('a drill is under way');
});

it('names the host that installs packages, until its script has ended', async () => {
  const { cluster, at, scripts, begin } = await started();
  await begin('update', 1);
  await cluster.until(() => scripts.begun.has('host-2'), 20_000);
  expect(await cluster.wait(at(3).shutdown.cluster({ timeoutMs: 5000 }))).toMatchObject({
    phase: 'stopping',
    installing: ['host-2'],
  });
  const ofCluster = at(3).shutdown.cluster({ timeoutMs: 60_000 });
  const ofHost = at(2).shutdown.host();
  await cluster.run(10_000);
  expect(at(2).shutdown.hostStatus()).toMatchObject({ phase: 'waiting', isInstalling: true });
  scripts.haveEnded = true;
  expect(await cluster.wait(ofCluster)).not.toHaveProperty('installing');
  expect(await cluster.wait(ofHost)).not.toHaveProperty('isInstalling');
  await cluster.run(10_000);
  expect([...scripts.begun]).toEqual(['host-2']);
});

it('begins no script if a shutdown comes while the host records that step', async () => {
  const { cluster, at, scripts, begin } = await started();
  const { settings } = cluster.machine('host-2').host!;
  const set = settings.set.bind(settings);
  let reply: unknown;
  settings.set = (async (kind, value, ...rest) => {
    if (value?.step === 'installing') reply ??= await at(3).shutdown.cluster({ timeoutMs: 5000 });
    return set(kind, value, ...rest);
  }) as typeof set;
  await begin('update', 1);
  await cluster.run(20_000);
  expect(reply).toMatchObject({ phase: 'stopped' });
  expect([...scripts.begun]).toEqual([]);
});

it('refuses an operation whose turn does not come, and does not begin it later', async () => {
  const { cluster, begin, taskOf } = await started();
  const { settings } = cluster.machine('host-1').host!;
  for (let count = 0; count < 3; count += 1) void settings.edit(() => new Promise(() => {}));
  await expect(begin('caRotation', 1)).rejects.toThrow('keeps the settings locked');
  await cluster.run(50_000);
  expect(await taskOf('rotate-ca')).toBeUndefined();
});
