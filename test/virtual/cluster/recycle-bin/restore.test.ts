// A removed VM is hidden like one that is gone, and comes back whole or not at all.

import { expect, it, onTestFinished, vi } from 'vitest';
import { HoldfastError } from '../../../../src/model/errors.ts';
import { hostId } from '../../../../src/model/ids.ts';
import { specOf } from '../../../../src/model/vm/vm.ts';
import { SnapshotSteps } from '../../../../src/runner/snapshots/steps.ts';
import { Locks } from '../../../../src/storage/lock/locks.ts';
import { VmRemover } from '../../../../src/storage/objects/remove.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { webWithSnapshots } from '../snapshots/web-with-snapshots.ts';
import { binOf } from './bin.ts';

const disks = [{ sizeBytes: MiB }];
const uuid = '0b0e5c1e-7d0c-4c55-9a43-0d5c6f1f2a11';

async function removedWeb(request = {}, hosts = 3) {
  const cluster = await Cluster.started({ hosts, timings: { repairDelayMs: 20_000 } });
  const bin = binOf(cluster);
  await cluster.runWeb({ disks, ...request });
  const { id } = bin.at().vm('web');
  await bin.stop();
  await bin.remove();
  return { cluster, bin, id };
}

it('hides a removed VM, and brings it back with its data and snapshots after a host has died', async () => {
  const web = await webWithSnapshots(true);
  const { cluster } = web;
  const bin = binOf(cluster);
  await web.create('one');
  await web.writes();
  await web.stop();
  const { id, spec } = bin.at().vm('web');
  const { binItem } = await bin.remove();
  expect(binItem).toMatchObject({
    id,
    kind: 'vm',
    name: 'web',
    removedBy: 'ann',
    state: 'restorable',
  });
  expect((binItem?.expiresAt ?? 0) - (binItem?.removedAt ?? 0)).toBe(7 * 86_400_000);
  expect([bin.at().vms(), bin.at().objects({}), bin.at().status().warnings]).toEqual([[], [], []]);
  for (const request of [() => bin.at().startVm(id, {}), () => bin.at().removeVm(id)])
    await expect(cluster.wait(Promise.resolve().then(request))).rejects.toMatchObject({
      code: 'unknown-vm',
    });

  web.owner.crash();
  await cluster.run(15_000);
  await bin.restore();
  expect(bin.at().vm('web')).toMatchObject({ id, spec, power: 'off' });
  expect(bin.names()).toEqual([]);
  await bin.runs();
});

it('settles a snapshot that was left unfinished when it has come back', async () => {
  const cluster = await Cluster.started({ hosts: 3 });
  const bin = binOf(cluster);
  await cluster.makeWeb({ disks });
  const { id } = bin.at().vm('web');
  const states = () =>
    specOf(cluster.ledger.namespace(id)).snapshots?.map(({ state }) => state) ?? [];
  const failure = new HoldfastError('inaccessible', 'its votes are away');
  const abandon = vi.spyOn(SnapshotSteps.prototype, 'abandonCreations').mockResolvedValueOnce();
  abandon.mockRejectedValue(failure);
  onTestFinished(() => abandon.mockRestore());
  bin
    .at()
    .snapshots.create('web', { name: 'one' }, null)
    .catch(() => undefined);
  await cluster.until(() => states().includes('creating'), 5000, 0.1);
  const holder = cluster.machine(cluster.ledger.namespace(id).lock.holder);
  holder.killDaemon();
  await holder.boot();
  await cluster.run(20_000);
  await bin.remove();
  abandon.mockRestore();
  await cluster.run(60_000);
  expect(states()).toEqual(['creating']);
  await bin.restore();
  await cluster.until(() => states().length === 0, 30_000);
});

it('is restarted by HA after it has come back', async () => {
  const { cluster, bin } = await removedWeb();
  await bin.restore();
  await cluster.machine('host-1').startVm('web');
  await cluster.run(3000);
  cluster.machine('host-1').crash();
  await cluster.until(() => cluster.running('web').length === 1, 60_000);
});

it('is restarted by a master that has heard of its removal from a proxy', async () => {
  const cluster = await Cluster.started({ hosts: 3 });
  const master = cluster.machine('host-1').manager.status().master ?? expect.fail('no master');
  const [runner] = cluster.machines.filter(({ name }) => name !== master);
  const bin = binOf(cluster, runner.name);
  await cluster.makeWeb({ disks });
  cluster.world.isolate('storage', master);
  await cluster.run(10_000);
  await bin.remove();
  await cluster.run(10_000);
  cluster.world.heal('storage');
  await cluster.run(10_000);
  await bin.restore();
  await runner.startVm('web');
  await cluster.run(3000);
  expect(runner.manager.status().master).toBe(master);
  runner.crash();
  await cluster.until(() => cluster.running('web').length === 1, 60_000);
});

it('frees the name and the identity at once, and checks them again', async () => {
  const { cluster, bin, id } = await removedWeb({ uuid });
  await cluster.makeWeb({ disks, uuid });
  await expect(bin.restore()).rejects.toThrow('There is a VM named web already');
  await expect(bin.restore('web', 'old')).rejects.toThrow(`UUID ${uuid} is in use by VM web`);
  await bin.remove();
  await expect(bin.restore()).rejects.toThrow('several items named web');
  expect(await bin.restore(id, 'old')).toMatchObject({ vm: id, name: 'old' });
  expect(bin.names()).toEqual(['web']);
  await bin.runs('old');
});

it("frees the quota at once, checks it again, and does not pass to a new project of its project's name", async () => {
  const cluster = await Cluster.started({ hosts: 3 });
  const bin = binOf(cluster);
  const { projects } = bin.at();
  await bin.settled(projects.create('shop', { quota: { diskBytes: MiB } }));
  await cluster.makeWeb({ disks, project: 'shop' });
  await bin.remove();
  await cluster.makeWeb({ name: 'db', disks, project: 'shop' });
  await expect(bin.restore()).rejects.toMatchObject({ code: 'quota-exceeded' });
  await bin.remove('db');
  const both = ['web', 'db'].map((name, at) => bin.at(`host-${at + 1}`).bin.restore(name));
  const ends = await bin.settled(Promise.allSettled(both));
  expect(ends.map(({ status }) => status).sort()).toEqual(['fulfilled', 'rejected']);

  await bin.remove(bin.at().vms()[0]?.name);
  await bin.settled(projects.remove('shop'));
  await bin.settled(projects.create('shop', {}));
  expect(bin.at().bin.list()).toMatchObject([{ project: null }, { project: null }]);
  expect((await bin.restore()).notes).toEqual(['It is in no project, because shop was removed']);
  expect(bin.at().vm('web').spec.project).toBeUndefined();
});

it.each([0, 1, 2, 4, 8])(
  'either comes back or is purged, if both are asked for %i ms apart',
  async (ms) => {
    const { cluster, bin } = await removedWeb();
    const purge = Promise.allSettled([bin.at('host-1').bin.purge('web')]);
    if (ms > 0) await cluster.run(ms);
    const [restored] = await bin.settled(Promise.allSettled([bin.at('host-3').bin.restore('web')]));
    const [purged] = await bin.settled(purge);
    expect([restored.status, purged.status].sort()).toEqual(['fulfilled', 'rejected']);
    if (restored.status === 'fulfilled') await bin.runs();
    else expect(bin.files()).toEqual([]);
  },
);

it('is not purged by a host that has missed its return, nor by a second removal', async () => {
  const put = vi.spyOn(VmRemover.prototype, 'putInBin');
  const lock = vi.spyOn(Locks.prototype, 'lock');
  onTestFinished(() => void vi.restoreAllMocks());
  const { cluster, bin, id } = await removedWeb();
  const [remover, locks] = [put.mock.contexts[0] as VmRemover, lock.mock.contexts.at(-1) as Locks];
  const { epoch } = await put.mock.results[0].value;
  cluster.world.isolate('both', 'host-3');
  await cluster.run(8000);
  await bin.restore();
  await expect(bin.settled(bin.at('host-3').bin.purge(id))).rejects.toMatchObject({
    code: 'inaccessible',
  });
  await expect(bin.restore(id, undefined, 'host-3')).rejects.toMatchObject({
    code: 'inaccessible',
  });
  await bin.remove();
  cluster.world.heal('both');
  await cluster.run(8000);
  const late = remover.purge(id, epoch, true, () => {});
  await expect(cluster.wait(late)).rejects.toMatchObject({ code: 'unknown-item' });
  await expect(cluster.wait(remover.remove(id))).rejects.toMatchObject({
    code: 'unknown-vm',
  });
  await expect(cluster.wait(locks.lock(id))).rejects.toMatchObject({
    code: 'unknown-vm',
  });
  await bin.restore();
  await bin.runs();
});

it('is repaired, so that it survives the loss of one host after the other', async () => {
  const { cluster, bin } = await removedWeb(
    { hosts: ['host-1', 'host-3', 'host-4'].map(hostId) },
    5,
  );
  for (const host of ['host-1', 'host-3']) {
    cluster.machine(host).crash();
    await cluster.run(90_000);
  }
  await bin.restore();
  await bin.runs();
});

it('finishes a purge whose host has died', async () => {
  const { cluster, bin } = await removedWeb();
  void bin
    .at('host-3')
    .bin.purge('web')
    .catch(() => {});
  await cluster.until(() => bin.at().bin.list()[0]?.state === 'purging', 5000, 1);
  cluster.machine('host-3').crash();
  await expect(bin.restore()).rejects.toMatchObject({ code: 'unknown-item' });
  await cluster.until(() => bin.names().length === 0 && bin.files().length === 0, 60_000);
});

it('expires by the time that has passed, whatever the clocks say', async () => {
  const cluster = await Cluster.started({ hosts: 3 });
  const bin = binOf(cluster);
  await bin.settled(bin.at().bin.setKeep(60_000));
  await cluster.makeWeb({ disks });
  await bin.remove();
  await bin.settled(bin.at().bin.setKeep(0));
  for (const { virtual } of cluster.machines) virtual.setClock(400 * 86_400_000);
  await cluster.run(50_000);
  expect(bin.names()).toEqual(['web']);
  await cluster.until(() => bin.files().length === 0, 30_000);
  expect(bin.events('bin.expired')).toHaveLength(1);

  await cluster.makeWeb({ disks });
  expect(await bin.remove()).toEqual({ binItem: null, whyNotKept: 'the recycle bin is off' });
  expect(bin.files()).toEqual([]);
});

it("comes back although an admin's rule binds a VM of another project to it", async () => {
  const cluster = await Cluster.started({ hosts: 3 });
  const bin = binOf(cluster);
  for (const name of ['infra', 'shop'])
    await bin.settled(bin.at().projects.create(name, { policies: ['*'] }));
  await cluster.makeWeb({ name: 'dns', disks, project: 'infra' });
  await cluster.makeWeb({ disks, project: 'shop' });
  await bin.settled(bin.at().changeVm('web', { after: ['dns'] }));
  await bin.remove('dns');
  expect(await bin.restore('dns')).toMatchObject({ name: 'dns', notes: [] });
});

it('deletes a VM whose votes are lost only with purge', async () => {
  const cluster = await Cluster.started({ hosts: 3 });
  const bin = binOf(cluster);
  const policy = { failuresToTolerate: 0, stripes: 1 };
  await cluster.makeWeb({ disks, policy, hosts: [hostId('host-1')] });
  await cluster.run(1000);
  cluster.machine('host-1').crash();
  await cluster.run(10_000);
  await bin.settled(bin.at().removeHost('host-1', { force: true }));
  await expect(bin.remove()).rejects.toThrow('its votes are lost');
  await bin.settled(bin.at().discardVm('web', { purge: true }));
  expect(bin.at().vms()).toEqual([]);
});
