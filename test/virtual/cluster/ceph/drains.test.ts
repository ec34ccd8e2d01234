// A stall of Ceph that begins after an operation was admitted may fail the operation, but only makes the guest wait.

import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { HoldfastError } from '../../../../src/model/errors.ts';
import { hostId } from '../../../../src/model/ids.ts';
import { locationOf } from '../../../../src/model/storage/disk-move.ts';
import { PatientClient } from '../../../../src/runner/backends/patient-client.ts';
import { cephDefinition } from '../../../../src/simulator/world/ceph/ceph.ts';
import { MiB, onCeph, quickHang, storage, WebOnCeph } from './web-on-ceph.ts';

const small = { ...onCeph, sizeBytes: 4 * MiB };
const inStore = { sizeBytes: 4 * MiB, storage: 'builtin' };
/** Longer than any time for which the daemon waits for QEMU. */
const stallMs = 70_000;

const operations: Record<string, (web: WebOnCeph) => Promise<unknown>> = {
  move: ({ manager }) => manager.moveDisk('web', 'disk0', { to: 'builtin' }, null),
  snapshot: ({ manager }) => manager.snapshots.create('web', { name: 'monday' }, null),
  clone: ({ manager }) => manager.cloneVm('web', { name: 'copy' }, null),
  resize: ({ manager }) => manager.resizeDisk('web', 'disk0', { addBytes: MiB }, null),
  'hot-plug': ({ manager }) => manager.addDisk('web', small, null),
  migration: ({ manager }) => manager.migrations.start('web', { to: hostId('host-3') }),
  suspend: ({ manager }) => manager.suspendVm('web', null),
};

it.each(Object.keys(operations))('a stall during a %s kills no guest', async (name) => {
  const web = await WebOnCeph.running([small, inStore], quickHang);
  const { cluster, ceph, manager } = web;
  ceph.rados.freezeOsds(0, 1, 2);
  await cluster.run(1100); // the guest has a request under way, and no probe has ended
  await cluster.wait(operations[name](web));
  await cluster.run(stallMs);
  ceph.rados.thawOsds(0, 1, 2);
  await cluster.run(10_000);
  if (manager.vm('web').power !== 'running') await cluster.wait(manager.startVm('web', {}));
  await web.writes();
  expect([web.events('vm.exited'), web.events('vm.hung')]).toEqual([[], []]);
  cluster.assertSafe();
});

describe('a disk that the daemon relays', () => {
  const move = ({ manager }: WebOnCeph) => manager.moveDisk('web', 'disk0', { to: storage }, null);

  async function relayed(how: 'moved' | 'hot-plugged'): Promise<WebOnCeph> {
    const web = await WebOnCeph.running([inStore], quickHang);
    const task = await web.ended(
      how === 'moved' ? move(web) : web.manager.addDisk('web', small, null),
    );
    expect(task.error).toBeNull();
    return web;
  }

  it.each(['moved', 'hot-plugged'] as const)(
    'waits for frozen OSDs and for space, if %s',
    async (how) => {
      const web = await relayed(how);
      const { rados } = web.ceph;
      rados.freezeOsds(0, 1, 2);
      await web.cluster.run(how === 'moved' ? 100_000 : 15_000);
      rados.thawOsds(0, 1, 2);
      await web.expectUndisturbed();
      rados.setFull(true);
      await web.cluster.run(15_000);
      rados.setFull(false);
      await web.expectUndisturbed();
      web.cluster.assertSafe();
    },
  );

  it.each(['moved', 'hot-plugged'] as const)(
    'gets a new client after a change of its storage, and fences the old one, if %s',
    async (how) => {
      const web = await relayed(how);
      const { cluster, ceph, manager } = web;
      const clients = () => ceph.watchers([...ceph.images.values()][0]).map((it) => it.address);
      const [former] = clients();
      await cluster.wait(
        manager.storages.change(storage, {
          conf: `${cephDefinition.conf}\nrbd_default_order = 22\n`,
        }),
      );
      await cluster.run(10_000);
      await web.expectUndisturbed();
      expect([clients().length, ceph.rados.isBlocklisted(former)]).toEqual([1, true]);
      cluster.machine('host-1').crash();
      await web.restarted(30_000);
      cluster.assertSafe();
    },
  );

  it('gives up if each new client fails too', async () => {
    const web = await relayed('moved');
    const { run } = PatientClient.prototype;
    const failure = new HoldfastError('timeout', 'i/o error');
    const spy = vi.spyOn(PatientClient.prototype, 'run').mockImplementation(function (
      this: PatientClient,
    ) {
      return run.call(this, () => Promise.reject(failure));
    });
    onTestFinished(() => spy.mockRestore());
    await web.cluster.until(() => web.events('vm.exited').length > 0, 30_000);
    expect(web.events('vm.exited')).toEqual([expect.stringContaining('i/o error')]);
  });

  it('does not keep its VM from stopping in a stall', async () => {
    const web = await relayed('moved');
    const { cluster, ceph, manager } = web;
    ceph.rados.freezeOsds(0, 1, 2);
    await cluster.run(8000);
    await cluster.wait(manager.stopVm('web', { force: true }));
    await cluster.until(() => manager.vm('web').power === 'off', 15_000);
    ceph.rados.thawOsds(0, 1, 2);
    await cluster.run(5000);
    await cluster.wait(manager.startVm('web', {}));
    await web.writes();
    cluster.assertSafe();
  });

  it('gives up while it is only the target of a move, so that the guest goes on', async () => {
    const web = await WebOnCeph.running([inStore], quickHang);
    const { cluster, ceph, manager } = web;
    const { blockCopy } = cluster.machine('host-1').guest('web');
    const begun = move(web);
    await cluster.until(() => blockCopy.state === 'copying', 5000);
    ceph.rados.freezeOsds(0, 1, 2);
    await cluster.until(() => blockCopy.state === 'settled', 100_000, 1000);
    await web.expectUndisturbed();
    ceph.rados.thawOsds(0, 1, 2);
    expect((await web.ended(begun)).state).toBe('failed');
    expect(locationOf(manager.vm('web').spec.disks[0])).toBe('builtin');
  });
});
