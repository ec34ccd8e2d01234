import { expect, it, onTestFinished, vi } from 'vitest';
import { HoldfastError } from '../../../../src/model/errors.ts';
import { hasTaskEnded } from '../../../../src/model/operations/task.ts';
import type { BlockCopy } from '../../../../src/ports/hypervisor/block-copy.ts';
import { VirtualBlockCopy } from '../../../../src/simulator/world/guest/block-copy.ts';
import { MiB, onCeph, WebOnCeph } from './web-on-ceph.ts';

const small = { ...onCeph, sizeBytes: 4 * MiB };

async function fill(web: WebOnCeph): Promise<void> {
  web.ceph.rados.setFull(true);
  await web.cluster.run(4000);
}

async function ended({ cluster, manager }: WebOnCeph, begun: Promise<{ id: string }>) {
  const { id } = await cluster.wait(begun);
  for (let polls = 0; polls < 100; polls += 1) {
    const task = await cluster.wait(manager.tasks.get(id));
    if (hasTaskEnded(task)) return task;
    await cluster.run(200);
  }
  throw new Error('the task does not end');
}

const move = ({ manager }: WebOnCeph) => manager.moveDisk('web', 'disk0', { to: 'builtin' }, null);
const rbdSnapshots = ({ ceph }: WebOnCeph) =>
  [...ceph.images.values()].flatMap(({ snapshots }) => [...snapshots.keys()]);

it("refuses to move a running VM's disk out of a full pool, and moves it while the VM is off", async () => {
  const web = await WebOnCeph.running([small]);
  await fill(web);
  expect((await ended(web, move(web))).error).toMatchObject({
    message: 'Cannot move web/disk0: it is waiting for storage ceph',
    todo: expect.stringContaining('while the VM is off'),
  });
  await web.cluster.wait(web.manager.stopVm('web', { force: true }));
  expect((await ended(web, move(web))).error).toBeNull();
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
  expect((await ended(web, begun)).error).toBeNull();
  await web.writes();
});

it('keeps a guest whose QEMU cannot end a move because the pool has filled at the switch', async () => {
  const silence = () => Promise.reject(new HoldfastError('timeout', 'QEMU does not answer'));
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
  expect((await ended(web, begun)).state).toBe('failed');
  await web.writes();
  expect(web.cluster.boots('web')).toBe(1);
});

it("removes a running VM's snapshot from a full pool", async () => {
  const web = await WebOnCeph.running([small]);
  const { snapshots } = web.manager;
  await ended(web, snapshots.create('web', { name: 'monday' }, null));
  await fill(web);
  expect((await ended(web, snapshots.remove('web', 'monday', null))).error).toBeNull();
  expect(rbdSnapshots(web)).toEqual([]);
});

it('frees the pool before it merges the layers of a VM that also has a built-in disk', async () => {
  const web = await WebOnCeph.running([small, { sizeBytes: 4 * MiB, storage: 'builtin' }]);
  const { snapshots } = web.manager;
  await ended(web, snapshots.create('web', { name: 'monday' }, null));
  await fill(web);
  const removal = snapshots.remove('web', 'monday', null);
  await web.cluster.run(5000);
  expect(rbdSnapshots(web)).toEqual([]);
  expect(web.ceph.calls.filter(({ call }) => call === 'removeSnapshot')).toHaveLength(1);
  expect(web.manager.vm('web').spec.snapshots).toMatchObject([{ state: 'removing' }]);
  web.ceph.rados.setFull(false);
  expect((await ended(web, removal)).error).toBeNull();
  await web.writes();
});
