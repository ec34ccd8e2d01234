// A user powers off a VM whose guest cannot exit, because its host's kernel keeps a write to a disk at a path.

import { beforeEach, expect, it } from 'vitest';
import type { VmRequest } from '../../../../src/manager/api.ts';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster } from '../../../support/cluster.ts';

const lun = '/dev/san/web';
let cluster: Cluster;

const manager = (host = 'host-3') => cluster.machine(host).manager;
const stop = (asked?: string) => cluster.wait(manager(asked).stopVm('web', { force: true }));
const hasWrite = () => cluster.machine('host-1').guest('web').paths.client.hasKeptRequests;

beforeEach(async () => {
  cluster = await Cluster.started({ hosts: 4 });
  await cluster.wait(manager().ha.setSecondPath(false));
});

async function run(request: Partial<VmRequest> = {}): Promise<void> {
  await cluster.runWeb({ disks: [{ path: lun }], ...request });
  await cluster.until(() => manager().vm('web').protection.status === 'protected', 10_000);
}

async function cutStorage(): Promise<void> {
  cluster.world.isolate('storage', 'host-1');
  await cluster.until(hasWrite, 3000);
}

async function expectOffForGood(): Promise<void> {
  await cluster.run(60_000);
  expect(cluster.boots('web')).toBe(1);
  expect(manager().vm('web').power).toBe('off');
  await cluster.wait(manager().startVm('web', { on: hostId('host-2') }));
  await cluster.run(5000);
  cluster.assertSafe();
}

it.each(['host-1', 'host-3'])('is recorded through %s, and a start still waits', async (asked) => {
  await run();
  await cutStorage();
  expect((await stop(asked)).power).toBe('off');
  await cluster.run(60_000);
  expect(hasWrite()).toBe(true);
  await expect(cluster.wait(manager().startVm('web', { on: hostId('host-2') }))).rejects.toThrow(
    `its former guest on host-1 may still write to ${lun}`,
  );
  cluster.world.heal('both');
  await expectOffForGood();
});

it('is recorded for a guest that its isolation response has killed', async () => {
  await run({ isolationResponse: 'kill' });
  await cutStorage();
  await cluster.run(30_000);
  expect((await stop()).power).toBe('off');
  cluster.world.heal('both');
  await expectOffForGood();
});

it('outlasts a restart of the daemon', async () => {
  await run();
  await cutStorage();
  await stop();
  cluster.machine('host-1').killDaemon();
  await cluster.machine('host-1').boot();
  await cluster.run(10_000);
  cluster.world.heal('both');
  await expectOffForGood();
});

it('keeps the lock if only the SAN is away, and outlasts the daemon and a power cut of all hosts', async () => {
  await run();
  const { virtual } = cluster.machine('host-1');
  const { boots } = virtual;
  cluster.machine('host-1').guest('web').paths.client.kernel.reachesStorage = () =>
    virtual.boots > boots;
  await cluster.until(hasWrite, 3000);
  await stop();
  cluster.machine('host-1').killDaemon();
  await cluster.machine('host-1').boot();
  await cluster.run(10_000);
  expect(cluster.ledger.namespace(manager().vm('web').id)?.lock.holder).toBe('host-1');
  for (const machine of cluster.machines) machine.crash();
  await Promise.all(cluster.machines.map((machine) => machine.boot()));
  await expectOffForGood();
});
