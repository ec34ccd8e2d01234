// A start, stop, reboot or urgent migration does not wait for a backup or a clone, which then begins again under the
// same task. The simulator checks that each copy is one instant of its source.

import { describe, expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { hasTaskEnded } from '../../../../src/model/operations/task.ts';
import type { Task } from '../../../../src/schema/tasks.ts';
import { onCeph, WebOnCeph } from '../ceph/web-on-ceph.ts';

async function copying(
  kind: string,
  power: 'running' | 'off',
  hosts = ['host-1'],
  given?: WebOnCeph,
) {
  const web = given ?? (await WebOnCeph.running());
  const { cluster, manager } = web;
  const { copies } = cluster.world;
  const { truth } = cluster.world.vm({ vm: manager.vm('web').id, name: 'web', disks: [] });
  if (power === 'off') await cluster.wait(manager.stopVm('web', { force: false }));
  await cluster.run(500);
  web.ceph.delaysMs.set('read', 3000);
  const tasks: Task[] = [];
  for (const [index, host] of hosts.entries()) {
    const [via, name] = [cluster.machine(host).manager, `copy${index}`];
    copies.expectClone(name, truth);
    const begun =
      kind === 'clone'
        ? via.cloneVm('web', { name, full: true }, null)
        : via.createBackup('web', { repository: copies.expectBackup(truth) }, null);
    tasks.push(await cluster.wait<Task>(begun));
  }
  await cluster.run(1000);
  web.ceph.delaysMs.clear();
  const now = () => cluster.wait(Promise.all(tasks.map(({ id }) => manager.tasks.get(id))));
  expect((await now()).filter(hasTaskEnded)).toEqual([]);

  /** A copy of a running guest is crash-consistent, which shows when it was taken. */
  async function expectCopiesOf(state: 'running' | 'off'): Promise<void> {
    while (!(await now()).every(hasTaskEnded)) await cluster.run(500);
    for (const { error, result } of await now()) {
      expect(error).toBeNull();
      expect(/crash|power cut/.test(JSON.stringify(result))).toBe(state === 'running');
    }
    await cluster.until(() => copies.unread.size === 0, 20_000);
    expect(web.events('backup.failed')).toEqual([]);
    expect(web.ceph.images.size).toBe(kind === 'clone' ? 1 + hosts.length : 1);
    cluster.assertSafe();
  }
  return { web, cluster, manager, expectCopiesOf };
}

describe.each(['backup', 'clone'])('a %s', (kind) => {
  it.each(['host-1', 'host-3'])('follows a VM that is started on %s', async (host) => {
    const queued = ['host-1', 'host-1', 'host-2'];
    const { web, cluster, manager, expectCopiesOf } = await copying(kind, 'off', queued);
    expect(JSON.stringify(await web.why())).not.toContain('disk serve');
    await cluster.wait(manager.startVm('web', { on: hostId(host) }));
    await expectCopiesOf('running');
  });

  it('is taken of the stopped VM after a stop', async () => {
    const { cluster, manager, expectCopiesOf } = await copying(kind, 'running');
    await cluster.wait(manager.stopVm('web', { force: kind === 'clone' }));
    await expectCopiesOf('off');
  });

  it('follows a VM that is cut off from its network', async () => {
    const web = await WebOnCeph.empty();
    for (const { virtual } of web.cluster.machines)
      virtual.capabilities = { ...virtual.capabilities, bridges: ['br0'] };
    await web.cluster.run(10_000);
    await web.cluster.runWeb({ disks: [onCeph], nics: [{ bridge: 'br0' }] });
    const { cluster } = web;
    cluster.machine('host-1').virtual.uplinks.cut(cluster.world.time, 'br0');
    await cluster.run(3000);
    const { expectCopiesOf } = await copying(kind, 'running', ['host-1', 'host-1'], web);
    await web.restarted(6000);
    expect(web.events('vm.copyInterrupted')).toEqual([expect.stringContaining('cut off')]);
    await expectCopiesOf('running');
    expect(cluster.boots('web')).toBe(1);
  });

  it('outlives a reboot', async () => {
    const { cluster, manager, expectCopiesOf } = await copying(kind, 'running');
    await cluster.wait(manager.rebootVm('web'));
    await expectCopiesOf('running');
    expect(cluster.boots('web')).toBe(2);
  });
});

it('backs up a guest that powers itself off meanwhile', async () => {
  const { cluster, expectCopiesOf } = await copying('backup', 'running');
  cluster.machine('host-1').guest('web').powerDown();
  await expectCopiesOf('off');
});

it('backs up the stopped VM after a start that fails', async () => {
  const { cluster, manager, expectCopiesOf } = await copying('backup', 'off');
  cluster.machine('host-3').crash();
  const start = cluster.wait(manager.startVm('web', { on: hostId('host-3') }));
  await expect(start).rejects.toThrow('host-3');
  await expectCopiesOf('off');
});
