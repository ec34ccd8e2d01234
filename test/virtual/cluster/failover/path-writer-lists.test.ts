// The list of a VM's writers when its disks change, and what stands in for the list when the VM's votes are lost.

import { beforeEach, describe, expect, it, vi } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { pathWritersKey, readPathWriters } from '../../../../src/model/storage/path-writers.ts';
import { runnerService } from '../../../../src/model/vm/vm.ts';
import { nfsLeaseMs } from '../../../../src/simulator/world/disk/shared-disk.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';

const lun = '/dev/san/web';
const builtIn = { sizeBytes: 4 * MiB };
const mayWrite = (hosts: string) => `former guest on ${hosts} may still write to ${lun}`;
let cluster: Cluster;

const manager = () => cluster.machine('host-3').manager;
const web = () => manager().vm('web');
const writers = () =>
  readPathWriters(cluster.ledger.namespace(web().id)?.metadata[runnerService]?.[pathWritersKey]);
const resultOf = async (task) => cluster.wait(manager().tasks.resultOf(await cluster.wait(task)));
const addDisk = (vm: string, disk) => resultOf(manager().addDisk(vm, disk, null));

beforeEach(async () => {
  cluster = await Cluster.started({ hosts: 3 });
});

async function run(...disks): Promise<void> {
  await cluster.runWeb({ disks });
  await cluster.until(() => web().protection.status === 'protected', 10_000);
}

async function expectWaitAfterCut(): Promise<void> {
  cluster.world.isolate('both', 'host-1');
  await cluster.run(30_000);
  expect(manager().status().waiting).toMatchObject([{ text: `its ${mayWrite('host-1')}` }]);
}

it('lists a disk that is plugged in, and warns of it', async () => {
  await run(builtIn);
  expect(writers()).toEqual([]);
  expect(await addDisk('web', { path: '/nfs4/web.img' })).toEqual({
    disk: 'disk1',
    isAttached: true,
  });
  await cluster.run(5000);
  const { warning } = await addDisk('web', { path: lun });
  expect(warning).toContain(`VM web will not restart by itself after a host failure: ${lun}`);
  expect(writers()).toMatchObject([
    { host: 'host-1', disks: ['disk1', 'disk2'], locked: ['disk1'] },
  ]);
  await expectWaitAfterCut();
});

it('lists a disk that moves to a path while its guest runs', async () => {
  await run(builtIn);
  const moving = manager().moveDisk('web', 'disk0', { to: '/nfs3/web.img' }, null);
  await cluster.until(() => cluster.machine('host-1').guest('web').blockCopy.isActive, 5000, 1);
  expect(writers()).toMatchObject([{ host: 'host-1', disks: ['disk0'] }]);
  await resultOf(moving);
  expect(writers()).toMatchObject([{ host: 'host-1', disks: ['disk0'], locked: [] }]);
  cluster.world.isolate('both', 'host-1');
  await cluster.run(30_000);
  expect(manager().status().waiting[0]?.text).toContain('may still write to /nfs3/web.img');
});

it('refuses a drill that only a fence agent would end', async () => {
  await run({ path: lun });
  const drill = () =>
    cluster.wait(manager().drills.start({ kind: 'host', name: 'host-1', guests: ['web'] }, null));
  await expect(drill()).rejects.toThrow('VM web would not come back');
  cluster.machine('host-1').virtual.addFenceAgent();
  await cluster.run(5000);
  await expect(drill()).rejects.toThrow('VM web would restart only after host-1 is switched off');
});

it('refuses to remove a VM that is off while its guest cannot exit', async () => {
  await run({ path: lun });
  await cluster.wait(manager().ha.setSecondPath(false));
  cluster.world.isolate('storage', 'host-1');
  await cluster.run(1000);
  await cluster.wait(manager().stopVm('web', { force: true }));
  await cluster.run(2000);
  await expect(cluster.wait(manager().removeVm('web'))).rejects.toThrow(mayWrite('host-1'));
});

describe('a VM whose votes are lost', () => {
  const lost = ['host-1', 'host-2'];
  const remove = (...confirmOff: string[]) =>
    cluster.wait(manager().discardVm('web', { purge: true, confirmOff }));

  async function loseHosts(): Promise<void> {
    for (const host of lost) cluster.machine(host).crash();
    await cluster.run(20_000);
    for (const host of lost) await cluster.wait(manager().removeHost(host, { force: true }));
  }

  it('gives its path to its copy only when the removed hosts are stated to be off', async () => {
    // The first two hosts of a VM get the replicas.
    const hosts = ['host-3', 'host-1', 'host-2'].map(hostId);
    await cluster.runWeb({ disks: [builtIn, { path: lun }], hosts });
    await loseHosts();
    await cluster.wait(manager().recoverVm('web', { name: 'copy', acceptDataLoss: true }));
    await expect(addDisk('copy', { path: lun })).rejects.toThrow('is already used by VM web');
    await expect(remove()).rejects.toMatchObject({
      message: expect.stringContaining(mayWrite('host-1, host-2')),
      hint: expect.stringContaining('--confirm-off host-1,host-2'),
    });
    // The list names only host-1, but may be out of date.
    await expect(remove('host-1')).rejects.toThrow(mayWrite('host-2'));
    await remove(...lost);
    await addDisk('copy', { path: lun });
  });

  it('stays while the guest of a member cannot exit', async () => {
    await cluster.makeWeb({ disks: [{ path: lun }] });
    await cluster.wait(manager().startVm('web', { on: hostId('host-3') }));
    const { client } = cluster.machine('host-3').guest('web').paths;
    client.kernel.reachesStorage = () => false;
    await cluster.until(() => client.hasKeptRequests, 3000);
    await loseHosts();
    await cluster.wait(manager().stopVm('web', { force: true }));
    await expect(remove(...lost)).rejects.toThrow(mayWrite('host-3'));
    client.kernel.reachesStorage = () => true;
    await cluster.run(3000);
    await remove(...lost);
  });
});

describe('a guest on NFS that is killed with its holder', () => {
  async function killWhileCut(path: string, cut: () => void) {
    await run({ path });
    await cluster.wait(manager().ha.setSecondPath(false));
    const guest = cluster.machine('host-1').guest('web');
    cut();
    await cluster.until(() => guest.paths.client.hasKeptRequests, 3000);
    guest.killWithHolder();
    await cluster.run(5000);
    return guest.paths.client;
  }

  it('is no proof until a file without a lock can be read', async () => {
    await killWhileCut('/mnt/nolock/web.img', () => cluster.world.isolate('storage', 'host-1'));
    await cluster.run(2 * nfsLeaseMs);
    expect(cluster.boots('web')).toBe(1);
    cluster.world.heal('both');
    await cluster.until(() => cluster.running('web').length === 1, 30_000);
    await cluster.run(5000);
  });

  it.each(['both', 'storage'] as const)(
    'restarts by itself on NFS 4, and its pending write is refused: cut from %s',
    async (cut) => {
      const client = await killWhileCut('/nfs4/web.img', () =>
        cluster.world.isolate(cut, 'host-1'),
      );
      const refused = vi.spyOn(client, 'onRefused');
      await cluster.until(() => cluster.boots('web') === 2, 2 * nfsLeaseMs);
      await cluster.run(5000);
      cluster.world.heal('both');
      await cluster.until(() => !client.hasRequests, 5000);
      await cluster.run(5000);
      expect(refused).toHaveBeenCalledWith('/nfs4/web.img');
    },
  );
});

it('has a host switched off by a master that does not reach the record', async () => {
  cluster = await Cluster.started({ hosts: 5 });
  await cluster.wait(manager().ha.setSecondPath(false));
  const { virtual } = cluster.machine('host-5');
  virtual.addFenceAgent();
  await cluster.makeWeb({
    disks: [{ path: lun }],
    hosts: ['host-3', 'host-4', 'host-5'].map(hostId),
  });
  cluster.world.partition('storage', [
    ['host-1', 'host-2'],
    ['host-3', 'host-4', 'host-5'],
  ]);
  await cluster.run(10_000);
  await cluster.wait(manager().startVm('web', { on: hostId('host-5') }));
  await cluster.run(60_000);
  expect(manager().status().master).toBe('host-1');
  cluster.world.partition('storage', [['host-1', 'host-2'], ['host-3', 'host-4'], ['host-5']]);
  cluster.world.isolate('ha', 'host-5');
  await cluster.until(() => cluster.running('web').some((host) => host !== 'host-5'), 40_000);
  expect(virtual.isPowered).toBe(false);
  expect(manager().status().master).toBe('host-1');
});
