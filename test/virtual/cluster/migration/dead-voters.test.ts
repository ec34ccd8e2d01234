// A migration whose lock transfer waits for dead voters holds up neither balancing nor an update.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { virtualSoftware } from '../../../../src/simulator/world/software.ts';
import { QuietCluster } from '../maintenance/fixture.ts';

const hosts = (...numbers: number[]) => numbers.map((number) => hostId(`host-${number}`));
// Fewer heartbeats make the minutes cheaper.
const timings = {
  heartbeatIntervalMs: 2000,
  suspectAfterMs: 6000,
  failAfterMs: 10_000,
  leaseDurationMs: 16_000,
  safetyMarginMs: 4000,
};

/** VM `stuck` runs on host-2. Two of its three voters die when the target takes its lock. */
async function started() {
  const cluster = new QuietCluster({ hosts: 5, timings, writeIntervalMs: 10_000 });
  for (const { virtual } of cluster.machines)
    virtual.software = virtualSoftware(virtual, cluster.world.time);
  await cluster.start();
  await cluster.runVm('stuck', 2, { hosts: hosts(2, 4, 5) });
  await cluster.run(3000);
  let hasStruck = false;
  cluster.world.observe({
    reached(_, { at }) {
      if (at !== 'migration.taking' || hasStruck) return;
      hasStruck = true;
      for (const name of hosts(4, 5)) cluster.machine(name).virtual.cutPower();
    },
  });
  const phases = () =>
    cluster
      .at(1)
      .status()
      .migrations.map(({ name, phase }) => `${name} ${phase}`);
  return { cluster, phases };
}

it('balances other VMs, also if balancing has ordered that migration', async () => {
  const { cluster, phases } = await started();
  const { balancing } = cluster.at(1).capacity;
  for (const name of ['a', 'b']) {
    await cluster.runVm(name, 1, { cpus: 4 });
    cluster.world.load(name).setCpuShare(0.9, cluster.world.time.now());
  }
  await expect(cluster.wait(balancing.move('stuck', hostId('host-4')))).rejects.toThrow(
    'undecided',
  );
  await cluster.wait(balancing.setAutomatic(true));
  await cluster.until(() => cluster.running('a')[0] !== cluster.running('b')[0], 360_000, 5000);
  await cluster.run(5000);
  expect(phases()).toEqual(['stuck switching']);
});

it('updates the target, and names the VM instead of waiting for its source', async () => {
  const { cluster, phases } = await started();
  const { migrations, update, maintenance } = cluster.at(1);
  await cluster.wait(migrations.start('stuck', { to: hostId('host-3') }));
  await cluster.run(30_000);
  expect(phases()).toEqual(['stuck switching']);
  const plan = await cluster.wait(update.plan({ hosts: ['host-2'] }));
  const reason = 'its lock transfer waits for voters that do not answer';
  expect(plan.hosts[0]?.stuck).toEqual([{ name: 'stuck', reason }]);
  await cluster.wait(maintenance.set('host-2', { on: true, force: true }));
  expect((await cluster.wait(maintenance.status('host-2'))).vms).toMatchObject([
    { state: 'blocked', problem: reason },
  ]);

  await cluster.wait(update.begin({ hosts: ['host-3'], reboot: 'never' }));
  await cluster.run(90_000);
  expect(await cluster.wait(update.status())).toMatchObject({ state: 'done' });
  expect(phases()).toEqual(['stuck switching']);
});
