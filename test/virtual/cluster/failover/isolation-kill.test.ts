// The isolation response `kill`: a guest that its host kills for lack of a lease does not count as a guest failure.

import { expect, it, onTestFinished, vi } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Teardown } from '../../../../src/runner/teardown.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';

async function killedWeb(): Promise<Cluster> {
  const cluster = await Cluster.started({ hosts: 3 });
  await cluster.makeWeb({ disks: [{ sizeBytes: 4 * MiB }], isolationResponse: 'kill' });
  const { manager } = cluster.machine('host-1');
  await cluster.wait(manager.startVm('web', { on: hostId('host-2') }));
  await cluster.until(() => manager.vm('web').protection.status === 'protected', 10_000);
  return cluster;
}

it('a storage network that fails again and again does not count against the VM', async () => {
  const cluster = await killedWeb();
  for (let outage = 0; outage < 6; outage += 1) {
    cluster.world.partition('storage', [['host-1'], ['host-2'], ['host-3']]);
    await cluster.run(10_000);
    expect(cluster.running('web')).toEqual([]);
    cluster.world.heal('storage');
    await cluster.until(() => cluster.running('web').length === 1, 5000);
    await cluster.run(20_000);
  }
});

it('an exception in the kill ends no daemon, and the kill is repeated', async () => {
  const cluster = await killedWeb();
  cluster.allowViolation('no-unexpected-error');
  const kill = vi.spyOn(Teardown.prototype, 'kill').mockImplementationOnce(() => {
    throw new TypeError('planted');
  });
  onTestFinished(() => kill.mockRestore());
  cluster.world.partition('storage', [['host-1'], ['host-2'], ['host-3']]);
  await cluster.run(10_000);
  expect(kill).toHaveBeenCalledTimes(2);
  const owner = cluster.machine('host-2');
  expect([owner.virtual.hasDaemon, owner.guests.size]).toEqual([true, 0]);
});

it('that its host ended it is told', async () => {
  const cluster = await killedWeb();
  const { manager, events } = cluster.machine('host-1');
  cluster.world.partition('storage', [['host-2'], ['host-1', 'host-3']]);
  await cluster.run(15_000);
  expect(cluster.running('web')).toHaveLength(1);
  expect(manager.vm('web').restart).toMatchObject({ finding: 'cutOff', host: 'host-2' });
  expect(events.map(({ text }) => text).join()).not.toMatch('exited on');
});
