import { expect, it, onTestFinished, vi } from 'vitest';
import { HoldfastError } from '../../../../src/model/errors.ts';
import type { BlockCopy } from '../../../../src/ports/hypervisor/block-copy.ts';
import { VirtualProber } from '../../../../src/simulator/world/ceph/prober.ts';
import { groupCount } from '../../../../src/simulator/world/ceph/rados.ts';
import { VirtualBlockCopy } from '../../../../src/simulator/world/guest/block-copy.ts';
import { MiB, onCeph, quickHang, WebOnCeph } from './web-on-ceph.ts';

const small = { ...onCeph, sizeBytes: 4 * MiB };

async function fill(web: WebOnCeph): Promise<void> {
  web.ceph.rados.setFull(true);
  await web.cluster.run(4000);
}

const move = ({ manager }: WebOnCeph) => manager.moveDisk('web', 'disk0', { to: 'builtin' }, null);
const rbdSnapshots = ({ ceph }: WebOnCeph) =>
  [...ceph.images.values()].flatMap(({ snapshots }) => [...snapshots.keys()]);

it("refuses to move a running VM's disk out of a full pool, and moves it while the VM is off", async () => {
  const web = await WebOnCeph.running([small]);
  await fill(web);
  expect((await web.ended(move(web))).error).toMatchObject({
    message: 'Cannot move web/disk0: it is waiting for storage ceph',
    todo: expect.stringContaining('while the VM is off'),
  });
  await web.cluster.wait(web.manager.stopVm('web', { force: true }));
  expect((await web.ended(move(web))).error).toBeNull();
});

it('refuses a reset in a full pool', async () => {
  const web = await WebOnCeph.running([small]);
  await fill(web);
  await expect(web.cluster.wait(web.manager.resetVm('web'))).rejects.toThrow('was not reset');
});

it('does not migrate a guest whose host reaches no OSD', async () => {
  const web = await WebOnCeph.running([small]);
  web.ceph.rados.cut('host-1', 'osds');
  await web.cluster.run(6000);
  const { migrations } = web.manager;
  const [begun] = await web.cluster.wait(migrations.start('web', {}));
  const result = await web.cluster.wait(migrations.wait(begun?.id ?? ''));
  expect(JSON.stringify(result)).toContain('waiting for storage ceph');
});

const silence = () => Promise.reject(new HoldfastError('timeout', 'QEMU does not answer'));

/** Lets a test change what QEMU answers about a disk move. */
function withBlockCopy(change: (copy: BlockCopy) => Partial<BlockCopy>): void {
  const { seenBy } = VirtualBlockCopy.prototype;
  const spy = vi.spyOn(VirtualBlockCopy.prototype, 'seenBy');
  onTestFinished(() => spy.mockRestore());
  spy.mockImplementation(function (this: VirtualBlockCopy, ...args) {
    const copy = seenBy.apply(this, args);
    return Object.assign(copy, change({ ...copy }));
  });
}

it('does not hold the guest for the switch while the pool is full', async () => {
  let isCopied = false;
  const holds = vi.fn<() => void>();
  withBlockCopy(({ progress, hold }) => ({
    progress: async () => ({ ...(await progress()), isReady: isCopied }),
    hold() {
      holds();
      return hold();
    },
  }));
  const web = await WebOnCeph.running([small]);
  const begun = move(web);
  await web.cluster.run(1000);
  await fill(web);
  isCopied = true;
  await web.cluster.run(5000);
  expect(holds).not.toHaveBeenCalled();
  web.ceph.rados.setFull(false);
  expect((await web.ended(begun)).error).toBeNull();
  await web.writes();
});

it('keeps a guest whose QEMU cannot end a move because the pool has filled at the switch', async () => {
  withBlockCopy(({ settle }) => ({
    hold() {
      web.ceph.rados.setFull(true);
      return silence();
    },
    settle: (side) => (web.ceph.rados.isFull ? silence() : settle(side)),
  }));
  const web: WebOnCeph = await WebOnCeph.running([small]);
  const begun = move(web);
  await web.cluster.run(70_000);
  web.ceph.rados.setFull(false);
  expect((await web.ended(begun)).state).toBe('failed');
  await web.writes();
  expect(web.cluster.boots('web')).toBe(1);
});

it("removes a running VM's snapshot from a full pool", async () => {
  const web = await WebOnCeph.running([small]);
  const { snapshots } = web.manager;
  await web.ended(snapshots.create('web', { name: 'monday' }, null));
  await fill(web);
  expect((await web.ended(snapshots.remove('web', 'monday', null))).error).toBeNull();
  expect(rbdSnapshots(web)).toEqual([]);
});

it('frees the pool before it merges the layers of a VM that also has a built-in disk', async () => {
  const web = await WebOnCeph.running([small, { sizeBytes: 4 * MiB, storage: 'builtin' }]);
  const { snapshots } = web.manager;
  await web.ended(snapshots.create('web', { name: 'monday' }, null));
  await fill(web);
  const removal = snapshots.remove('web', 'monday', null);
  await web.cluster.run(5000);
  expect(rbdSnapshots(web)).toEqual([]);
  expect(web.ceph.calls.filter(({ call }) => call === 'removeSnapshot')).toHaveLength(1);
  expect(web.manager.vm('web').spec.snapshots).toMatchObject([{ state: 'removing' }]);
  web.ceph.rados.setFull(false);
  expect((await web.ended(removal)).error).toBeNull();
  await web.writes();
});

it('does not get a guest killed as hung if the pool fills when a move out of it has committed', async () => {
  withBlockCopy(({ settle }) => ({
    settle(side) {
      if (!hasFilled) web.ceph.rados.setFull((hasFilled = true));
      return web.ceph.rados.isFull ? silence() : settle(side);
    },
  }));
  let hasFilled = false;
  const web: WebOnCeph = await WebOnCeph.running([small], quickHang);
  const begun = move(web);
  await web.cluster.run(20_000);
  web.ceph.rados.setFull(false);
  expect((await web.ended(begun)).error).toBeNull();
  await web.expectUndisturbed();
});

it('keeps a guest whose QEMU cannot end a move because of a group that no ordinary probe finds', async () => {
  const { probe } = VirtualProber.prototype;
  const spy = vi.spyOn(VirtualProber.prototype, 'probe');
  onTestFinished(() => spy.mockRestore());
  spy.mockImplementation(async function (this: VirtualProber, ...args) {
    const found = await probe.apply(this, args);
    return args[2] === undefined ? { problem: null, unaffected: [] } : found;
  });
  let hasBegun = false;
  withBlockCopy(({ settle }) => ({
    settle(side) {
      if (!hasBegun) web.ceph.rados.setGroupsSilent([groupCount], (hasBegun = true));
      return web.ceph.rados.silentGroups.length > 0 ? silence() : settle(side);
    },
  }));
  const web: WebOnCeph = await WebOnCeph.running([small], { guestSilentAfterMs: 600_000 });
  const begun = move(web);
  await web.cluster.run(70_000);
  web.ceph.rados.setGroupsSilent([groupCount], false);
  expect((await web.ended(begun)).error).toBeNull();
  await web.expectUndisturbed();
});

it('lets only the guests wait whose data pool is full', async () => {
  const web = await WebOnCeph.running([small], quickHang);
  const { cluster, ceph, manager } = web;
  ceph.useSecondPool('data');
  ceph.rados.setSecondPoolFull(true);
  await cluster.run(15_000);
  const writes = cluster.writes('web');
  await cluster.wait(manager.createVm({ name: 'db', memoryBytes: 96 * MiB, disks: [small] }));
  await cluster.wait(manager.startVm('db', {}));
  await cluster.until(() => cluster.writes('db') > 0, 5000);
  expect((await web.why()).summary).toContain('pool second is full');
  expect(cluster.writes('web')).toBe(writes);
  ceph.rados.setSecondPoolFull(false);
  await web.expectUndisturbed();
});

it('gives a guest new I/O limits only when the pool has space again', async () => {
  const web = await WebOnCeph.empty();
  const { cluster, manager } = web;
  await cluster.runWeb({ disks: [{ ...small, limits: { iops: 100 } }], maxCpus: 2 });
  const { devices } = cluster.machine('host-1').guest('web');
  await fill(web);
  const { warning } = await cluster.wait(
    manager.changeVm('web', { disks: { disk0: { limits: { iops: 200 } } } }),
  );
  expect(warning).toBe(
    'The running guest gets its I/O limits later: it is waiting for storage ceph.',
  );
  await cluster.run(3000);
  expect(devices.diskLimits).toEqual({ disk0: { iops: 100 } });
  web.ceph.rados.setFull(false);
  await cluster.until(() => devices.diskLimits['disk0']?.iops === 200, 5000);
});
