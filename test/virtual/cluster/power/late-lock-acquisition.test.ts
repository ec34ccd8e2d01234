// A user's command is aborted half-way: its host is partitioned as it takes the lock, and is the only voter that has
// accepted the change. The VM keeps running. Much later its host dies and the other one returns, and the old change is
// committed after all.

import { beforeEach, expect, it } from 'vitest';
import type { VmRequest } from '../../../../src/manager/api.ts';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, type Machine, MiB } from '../../../support/cluster.ts';
import { slowWrites } from '../../../support/effort.ts';

let cluster: Cluster;
let one: Machine;
let two: Machine;
let three: Machine;

beforeEach(async () => {
  cluster = await Cluster.started({ hosts: 3 });
  one = cluster.machine('host-1');
  two = cluster.machine('host-2');
  three = cluster.machine('host-3');
});

/** `web` runs on host-1, and host-2, which has none of its data, is cut off as it takes the lock for this. */
async function giveUp(request: Partial<VmRequest>, wish: () => Promise<unknown>): Promise<void> {
  const hosts = [one.name, three.name, two.name];
  await cluster.runWeb({ disks: [{ sizeBytes: 4 * MiB }], hosts, ...request });
  cluster.world.partition('both', [['host-1'], ['host-2', 'host-3']]);
  await cluster.run(15_000);
  let isCut = false;
  cluster.world.observe({
    reached(machine, point) {
      if (isCut || machine !== two.virtual || point.at !== 'register.accepting') return;
      if (point.record.kind !== 'namespace') return;
      isCut = true;
      cluster.world.heal('both');
      cluster.world.partition('both', [['host-2'], ['host-1', 'host-3']]);
    },
  });
  await expect(cluster.wait(wish())).rejects.toMatchObject({ code: 'outcome-unknown' });
  expect(isCut).toBe(true);
  cluster.workload.intervalMs = slowWrites(5000);
  await cluster.run(300_000);
  expect(cluster.running('web')).toEqual(['host-1']);
  one.crash();
  cluster.world.heal('both');
  await cluster.run(60_000);
}

it('a VM that has gone on is not removed', async () => {
  await giveUp({ protected: false }, () => two.manager.removeVm('web'));
  await cluster.wait(three.manager.startVm('web', { on: three.name }));
  await cluster.run(5000);
  expect(cluster.running('web')).toEqual(['host-3']);
});

it('a VM that has gone on is protected still', async () => {
  const affinity = { hosts: [hostId('host-1')], required: true };
  await giveUp({ affinity }, () => two.manager.stopVm('web', { force: true }));
  await one.boot();
  await cluster.until(() => cluster.running('web').length === 1, 60_000);
});
