// The Ceph clients of a guest are in the VM's record before it writes, and are blocklisted before a successor starts.

import { expect, it } from 'vitest';
import {
  type CephClient,
  cephClientsKey,
  readClients,
} from '../../../../src/model/storage/clients.ts';
import { keysOf } from '../../../../src/model/storage/image-metadata.ts';
import { accessOf } from '../../../../src/model/storage/storage.ts';
import { ImageFence } from '../../../../src/runner/ceph/image-fence.ts';
import { cephDefinition } from '../../../../src/simulator/world/ceph/ceph.ts';
import { VirtualProvider } from '../../../../src/simulator/world/ceph/provider.ts';
import { groupCount, secondPool } from '../../../../src/simulator/world/ceph/rados.ts';
import { MachineClock, Process } from '../../../../src/simulator/world/process.ts';
import { onCeph, WebOnCeph } from './web-on-ceph.ts';

function listed({ manager }: WebOnCeph) {
  return readClients(manager.metadata('runner', cephClientsKey, ['web']).values[0]?.value);
}

it("a take-over blocklists the dead host's clients, and does not wait for their locks", async () => {
  const web = await WebOnCeph.empty();
  const { cluster, ceph } = web;
  await cluster.runWeb({ disks: [onCeph, onCeph] });
  const former = listed(web).map(({ address }) => address);
  expect(former).toHaveLength(2);
  cluster.machine('host-1').crash();
  await web.restarted(8000);
  expect(former.filter((address) => ceph.rados.isBlocklisted(address))).toEqual(former);
  expect(listed(web).map(({ host }) => host)).toEqual([0, 1].flatMap(() => cluster.running('web')));
});

it('a live client is fenced together with a killed one that has a short entry', async () => {
  const web = await WebOnCeph.running();
  const { cluster, ceph } = web;
  const { time } = cluster.world;
  const live = { ...(listed(web)[0] as CephClient), address: '192.0.2.1:0/7' };
  const killed = { ...live, address: '192.0.2.1:0/8', state: 'killed' } as const;
  const process = new Process(time, new MachineClock(time, 0));
  const provider = new VirtualProvider(
    ceph,
    live.host,
    process,
    accessOf(live.storage, cephDefinition),
  );
  const fence = new ImageFence({ provider: () => provider, isUndefined: () => false }, process);
  await cluster.wait(fence.fence([killed]));
  await cluster.wait(fence.fence([killed, { ...live, state: 'killed' }, live]));
  const hours = ({ address }: CephClient) =>
    Math.round(ceph.rados.blocklistedForMs(address) / 3_600_000);
  expect([killed, live].map(hours)).toEqual([1, 365 * 24]);
});

it('a guest whose daemon dies before its clients are recorded never runs', async () => {
  const web = await WebOnCeph.empty();
  const { cluster, ceph } = web;
  await cluster.makeWeb({ disks: [onCeph] });
  const host = cluster.machine('host-1');
  ceph.delaysMs.set('clients', 300);
  host.manager.startVm('web', { on: host.name }).catch(() => undefined);
  await cluster.until(() => [...ceph.images.values()].some((it) => it.watches.size > 0), 3000, 1);
  host.killDaemon();
  await host.boot();
  await cluster.run(2000);
  expect([cluster.writes('web'), host.virtual.guest('web'), listed(web)]).toEqual([0, null, []]);
});

it('a clean stop needs no fence, and a forced one does', async () => {
  const web = await WebOnCeph.running();
  const { cluster, manager } = web;
  const fencesAfterRestart = async (force: boolean) => {
    await cluster.wait(manager.stopVm('web', { force }));
    await cluster.wait(manager.startVm('web', {}));
    await cluster.run(500);
    return web.events('vm.fenced').length;
  };
  expect(await fencesAfterRestart(false)).toBe(0);
  expect(await fencesAfterRestart(true)).toBe(1);
  expect(listed(web)).toHaveLength(1);
});

it('a VM that cannot be fenced waits without a failed attempt, and says why', async () => {
  const web = await WebOnCeph.empty();
  const { cluster, ceph } = web;
  await cluster.runWeb({ disks: [onCeph], maxRestarts: 1 });
  ceph.denied = ['blocklist'];
  cluster.machine('host-1').crash();
  await cluster.run(12_000);
  expect(cluster.boots('web')).toBe(1);
  expect((await web.why()).summary).toMatch(
    /waits for storage: .*host-1 cannot be fenced.*blocklist/,
  );
  ceph.denied = [];
  await web.restarted(20_000);
  expect(web.events('failover.failed')).toEqual([]);
});

it('a live migration fences nobody if the image has no exclusive lock', async () => {
  const web = await WebOnCeph.empty();
  const { cluster, ceph, manager } = web;
  ceph.createsWithLock = false;
  await cluster.runWeb({ disks: [onCeph] });
  const [migration] = await cluster.wait(manager.migrations.start('web', { to: 'host-3' }));
  await cluster.wait(manager.migrations.wait(migration?.id ?? ''));
  await web.restarted(1000);
  expect(ceph.calls.filter(({ call }) => call === 'fence')).toEqual([]);
  expect(listed(web).map(({ host, state }) => [host, state])).toEqual([
    ['host-1', 'idle'],
    ['host-3', undefined],
  ]);
});

it('a take-over during a live migration fences the guests of both hosts', async () => {
  const web = await WebOnCeph.running();
  const { cluster, ceph, manager } = web;
  manager.migrations.start('web', { to: 'host-3' }).catch(() => undefined);
  await cluster.until(() => listed(web).length === 2, 3000, 0.5);
  const both = listed(web).map(({ address }) => address);
  cluster.machine('host-1').crash();
  await web.restarted(10_000);
  expect(both.filter((address) => ceph.rados.isBlocklisted(address))).toEqual(both);
});

it('fences a guest that cannot finish its shutdown, because a write waits for Ceph', async () => {
  const web = await WebOnCeph.running();
  const { cluster, ceph, manager } = web;
  const [{ address }] = listed(web);
  const groups = Array.from({ length: groupCount }, (_, group) => secondPool + group);
  ceph.useSecondPool('data');
  ceph.rados.setGroupsSilent(groups, true);
  await cluster.run(2000);
  manager.stopVm('web', {}).catch(() => undefined);
  await cluster.until(() => listed(web)[0]?.state !== undefined, 600_000, 1000);
  expect(listed(web)).toMatchObject([{ address, state: 'killed' }]);
});

const dayMs = 24 * 3_600_000;

/** `web` has an image with an exclusive lock, and has begun to migrate to host-3. */
async function migratingWithLock() {
  const web = await WebOnCeph.empty();
  await web.cluster.runWeb({ disks: [onCeph] });
  const source = listed(web)[0]?.address ?? '';
  web.manager.migrations.start('web', { to: 'host-3' }).catch(() => undefined);
  return { web, source };
}

it("a live migration passes on an image's exclusive lock, and blocklists the source briefly", async () => {
  const { web, source } = await migratingWithLock();
  await web.restarted(5000);
  await web.cluster.until(() => web.ceph.rados.isBlocklisted(source), 1000);
  await web.writes();
  expect([...web.ceph.images.values()].map(({ lockOwner }) => lockOwner?.host)).toEqual(['host-3']);
  expect(web.ceph.rados.blocklistedForMs(source)).toBeLessThan(dayMs);
  expect(web.cluster.boots('web')).toBe(1);
});

it('a target that is cut off after the lock transfer leaves no short entry that stops the failover', async () => {
  const { web, source } = await migratingWithLock();
  const { cluster, ceph } = web;
  cluster.world.observe({
    reached(_, { at }) {
      if (at !== 'migration.activated') return;
      cluster.world.partition('storage', [['host-3']]);
      cluster.world.partition('ha', [['host-3']]);
    },
  });
  await cluster.until(() => cluster.boots('web') === 2, 20_000);
  await web.writes();
  expect(ceph.rados.blocklistedForMs(source)).toBeGreaterThan(dayMs);
});

it("an image's metadata soon drops a client that has a short entry, which would stop a recovery", async () => {
  const web = await WebOnCeph.empty();
  const { cluster, ceph } = web;
  await cluster.runWeb({ disks: [onCeph] });
  await cluster.run(3000);
  cluster.machine('host-1').guest('web').exit(false, 'crashed');
  await cluster.until(() => web.events('vm.fenced').length === 1, 10_000);
  await cluster.run(5000);
  const [image] = ceph.images.values();
  const entered = keysOf(Object.fromEntries(image?.metadata ?? []), 'client');
  expect(entered.map(({ address }) => address)).toEqual(listed(web).map(({ address }) => address));
});
