// Clones and templates. The sources are off; scenarios/vm-operations/mixed-operations.yaml clones a running guest.

import { expect, it } from 'vitest';
import { hasTaskEnded } from '../../../../src/model/operations/task.ts';
import type { Task } from '../../../../src/schema/tasks.ts';
import type { CloneRequestBody } from '../../../../src/schema/vm/clone.ts';
import { MiB, onCeph, storage, WebOnCeph } from '../ceph/web-on-ceph.ts';

const inStore = { sizeBytes: 4 * MiB };

async function stopped(disks: Parameters<typeof WebOnCeph.running>[0]) {
  const web = await WebOnCeph.running(disks);
  const { cluster, manager } = web;
  await cluster.wait(manager.stopVm('web', { force: false }));
  await cluster.run(500);
  async function ended(begun: Promise<Task> | Task): Promise<Task> {
    for (let task = await cluster.wait(Promise.resolve(begun)); ; await cluster.run(200)) {
      task = await cluster.wait(manager.tasks.get(task.id));
      if (hasTaskEnded(task)) return task;
    }
  }
  const begin = (request: CloneRequestBody, via = 'host-2', source = 'web') =>
    cluster.machine(via).manager.cloneVm(source, request, null);
  const imageOf = (name: string) => web.ceph.image(`holdfast-${manager.vm(name).id}-disk0`);
  const names = () => manager.vms().map(({ name }) => name);
  return { web, cluster, manager, ended, begin, imageOf, names };
}

it('copies a disk from Ceph to the store and back, and only its data', async () => {
  const { manager, ended, begin, imageOf } = await stopped([onCeph]);
  imageOf('web').data.write(9 * MiB, new Uint8Array(4096).fill(7));
  expect((await ended(begin({ name: 'a', policy: 'mirror' }))).error).toBeNull();
  expect(manager.vm('a').spec.disks).toMatchObject([{ policy: { failuresToTolerate: 1 } }]);
  expect((await ended(begin({ name: 'b', storage }, 'host-3', 'a'))).error).toBeNull();
  const [source, copy] = [imageOf('web'), imageOf('b')];
  expect(Buffer.compare(source.data.bytesAt(0, 16 * MiB), copy.data.bytesAt(0, 16 * MiB))).toBe(0);
  expect(copy.data.heldBytes).toBeLessThanOrEqual(16 * source.data.heldBytes);
});

it('starts no template, and makes clones of one that all hosts are asked for at once', async () => {
  const { cluster, manager, ended, begin, names } = await stopped([inStore]);
  await cluster.wait(manager.changeVm('web', { template: true }));
  await expect(cluster.wait(manager.startVm('web', {}))).rejects.toThrow('is a template');
  await cluster.run(500);
  const asked = ['host-1', 'host-1', 'host-2', 'host-3'];
  const tasks = asked.map((via, index) => begin({ name: `web${index}` }, via));
  for (const task of tasks) expect((await ended(task)).error).toBeNull();
  expect(names()).toEqual(['web', 'web0', 'web1', 'web2', 'web3']);
  expect(manager.vm('web0').spec.template).toBeUndefined();

  await cluster.wait(manager.changeVm('web', { template: false }));
  await cluster.wait(manager.startVm('web', {}));
  await cluster.run(500);
  const marked = cluster.wait(manager.changeVm('web', { template: true }));
  await expect(marked).rejects.toThrow('not powered off');
});

it('either marks a VM or starts it, when two hosts are asked at once', async () => {
  const { cluster, manager } = await stopped([inStore]);
  const other = cluster.machine('host-3');
  const outcomes = new Set<boolean>();
  for (const leadMs of [-20, -2, 0, 2, 20]) {
    const mark = () => manager.changeVm('web', { template: true }).catch(() => null);
    const start = () => other.manager.startVm('web', { on: other.name }).catch(() => null);
    const first = (leadMs < 0 ? mark : start)();
    await cluster.run(Math.abs(leadMs));
    await cluster.wait(Promise.all([first, (leadMs < 0 ? start : mark)()]));
    await cluster.run(500);
    const isTemplate = manager.vm('web').spec.template === true;
    expect(isTemplate && cluster.running('web').length > 0).toBe(false);
    outcomes.add(isTemplate);
    await cluster.wait(manager.changeVm('web', { template: false }));
    if (cluster.running('web').length > 0)
      await cluster.wait(manager.stopVm('web', { force: true }));
    await cluster.run(500);
  }
  expect(outcomes.size).toBe(2);
});

it('leaves nothing of a full copy that is cancelled, or whose host dies', async () => {
  const { web, cluster, manager, ended, begin, names } = await stopped([onCeph]);
  web.ceph.delaysMs.set('write', 2000);
  const isCopying = () => web.ceph.calls.at(-1)?.call === 'write';
  const cancelled = await cluster.wait(begin({ name: 'a', full: true }, 'host-1'));
  await cluster.until(isCopying, 5000, 0.5);
  await cluster.wait(manager.tasks.cancel(cancelled.id));
  expect((await ended(cancelled)).state).toBe('cancelled');
  expect([names(), web.ceph.images.size]).toEqual([['web'], 1]);

  await cluster.wait(begin({ name: 'a', full: true }, 'host-1'));
  await cluster.until(isCopying, 5000, 0.5);
  expect(names()).toEqual(['a', 'web']);
  cluster.machine('host-1').crash();
  await cluster.until(() => names().length === 1, 30_000);
  expect(web.ceph.images.size).toBe(1);
  await cluster.wait(manager.startVm('web', {}));
  await web.writes();
});
