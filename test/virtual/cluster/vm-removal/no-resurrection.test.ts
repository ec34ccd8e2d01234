// A removed VM must not run again, from a disk on shared storage that its user may have given to another VM since: one store took
// a joint record of it that was never chosen, and is put back after its tombstone has gone.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import type { ObjectRecord } from '../../../../src/model/record.ts';
import { Cluster } from '../../../support/cluster.ts';

const isJoint = ({ record }: { readonly record: ObjectRecord }) => record.nextVoters !== undefined;

it('a removed VM does not run again when a disk is put back', async () => {
  const timings = { repairDelayMs: 20_000, tombstoneAgeMs: 15_000, tombstoneIntervalMs: 5000 };
  const cluster = await Cluster.started({ hosts: 6, timings });
  const { world } = cluster;
  await cluster.makeWeb({ disks: [{ path: '/mnt/nfs/web.img' }] });
  const { manager } = cluster.machine('host-1');
  const { voters } = manager.object('web/namespace');
  const holder = cluster.machines.find(({ name }) => !voters.includes(name))?.name as string;
  await cluster.wait(manager.startVm('web', { on: hostId(holder) }));
  await cluster.until(() => manager.vm('web').protection.status === 'protected', 20_000);
  const away = cluster.machine(voters[2] as string);
  let taker: string | null = null;
  world.observe({
    reached(machine, point) {
      if (taker !== null) return;
      // The network of the holder fails while it tells a joint record to the voters ...
      if (point.at === 'register.accepting' && isJoint(point) && machine.name === holder)
        for (const voter of voters) world.storageNetwork.cut(machine.name, hostId(voter));
      // ... and the one that is to join hears it.
      if (point.at === 'acceptor.accepted' && isJoint(point)) taker = machine.name;
    },
  });
  away.crash();
  await cluster.until(() => taker !== null, 60_000);
  const joining = cluster.machine(taker as unknown as string);
  await cluster.run(20);
  joining.crash();
  if (joining.name !== holder) cluster.machine(holder).crash();
  joining.disk.takeImage();
  world.storageNetwork.healAll();
  await away.boot();
  // The main device of the one that was to join is replaced.
  joining.virtual.disk.replace();
  await joining.boot();
  await cluster.machine(holder).boot();
  await cluster.run(20_000);
  expect(cluster.running('web')).toHaveLength(1);
  const by = away.manager;
  await cluster.wait(by.stopVm('web', { force: true }));
  await cluster.run(2000);
  await cluster.wait(by.removeVm('web'));
  await cluster.run(60_000);
  // Its user gives its disk to another VM, whose guest then reads what the first one wrote.
  cluster.assertSafe();
  cluster.allowViolation('no-lost-write');
  await cluster.wait(
    by.createVm({ name: 'shop', memoryBytes: 96 * 2 ** 20, disks: [{ path: '/mnt/nfs/web.img' }] }),
  );
  await cluster.wait(by.startVm('shop', {}));
  await cluster.run(20_000);
  // All hosts are started anew, as for an upgrade of their system; that one has its former device again.
  for (const machine of cluster.machines) machine.crash();
  expect(joining.disk.restore(joining.disk)).toBe(true);
  for (const machine of cluster.machines) await machine.boot();
  await cluster.run(60_000);
  expect({ web: cluster.running('web').length, shop: cluster.running('shop').length }).toEqual({
    web: 0,
    shop: 1,
  });
  expect(
    cluster.machines.flatMap(({ manager: one }) => one.vms().map(({ name }) => name)),
  ).not.toContain('web');
});
