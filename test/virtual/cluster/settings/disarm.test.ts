// What a disarmed HA leaves alone, and what it still does.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { QuietCluster } from '../maintenance/fixture.ts';

const masterOf = (cluster: QuietCluster) => Number(cluster.at(1).status().master?.at(-1));

it('outlives the master, allows a manual start, and catches up when it expires', async () => {
  const cluster = await QuietCluster.started({ hosts: 3 });
  const master = masterOf(cluster);
  const other = cluster.at((master % 3) + 1);
  await cluster.runVm('a', master);
  await cluster.runVm('b', master);
  await cluster.wait(other.ha.disarm({ forMs: 20_000 }));
  expect(other.vm('a').note).toContain('HA is disarmed');
  cluster.machine(`host-${master}`).crash();
  await cluster.run(14_000);
  expect(other.ha.status()).toMatchObject({
    armed: false,
    waiting: [{ reason: 'disarmed' }, { reason: 'disarmed' }],
  });
  expect(other.status().warnings[0]?.code).toBe('ha-disarmed');
  await cluster.wait(other.startVm('a', {}));
  await cluster.run(1000);
  expect([cluster.running('a').length, cluster.running('b').length]).toEqual([1, 0]);
  await cluster.until(() => cluster.running('b').length === 1, 8000);
  expect(other.ha.status()).toMatchObject({ armed: true, disarmedUntil: null });
  expect(other.events().filter(({ type }) => type.startsWith('ha.'))).toMatchObject([
    { type: 'ha.disarmed', text: 'HA is disarmed for the next 20s.' },
    { type: 'ha.armed', text: 'HA is armed: the disarm has expired.' },
  ]);
});

it('finishes the failover of a master that had failed before', async () => {
  const cluster = await QuietCluster.started({ hosts: 3 });
  const master = masterOf(cluster);
  const other = cluster.at((master % 3) + 1);
  await cluster.runVm('a', master);
  cluster.machine(`host-${master}`).crash();
  await cluster.until(() => cluster.vmsOf('host.failed').length >= 2, 5000, 10);
  await cluster.wait(other.ha.disarm({}));
  expect(cluster.running('a')).toEqual([]);
  await cluster.until(() => cluster.running('a').length === 1, 10_000);
  expect(other.ha.status().armed).toBe(false);
});

it('neither kills a hung guest nor evacuates a quarantined host until it is armed', async () => {
  const timings = { guestSilentAfterMs: 2000, guestHungAfterMs: 3000 };
  const cluster = await QuietCluster.started({ hosts: 4, timings });
  await cluster.runVm('hung', 1);
  await cluster.runVm('cut', 4);
  await cluster.run(2000);
  await cluster.wait(cluster.at(1).ha.disarm({}));
  cluster.machine('host-1').guest('hung').isHung = true;
  cluster.world.dropLargeFrames('storage', hostId('host-4'));
  await cluster.until(() => cluster.vmsOf('host.quarantined').length > 0, 60_000);
  await cluster.run(8000);
  expect(cluster.vmsOf('vm.hung')).toContain('hung');
  expect([cluster.vmsOf('vm.exited'), cluster.vmsOf('vm.evacuating')]).toEqual([[], []]);
  await cluster.wait(cluster.at(2).ha.arm());
  await cluster.until(() => cluster.boots('hung') === 2, 10_000);
  await cluster.until(() => cluster.vmsOf('vm.evacuating').includes('cut'), 10_000);
});
