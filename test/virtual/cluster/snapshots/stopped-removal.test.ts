// Removals that do not fit, run short of space, or are cancelled.

import { expect, it, vi } from 'vitest';
import { MiB, webWithSnapshots } from './web-with-snapshots.ts';

/** A simulated merge of qcow2 layers takes half a second. */
async function merging(forcesQcow2 = false) {
  const web = await webWithSnapshots(true, {}, undefined, { forcesQcow2 });
  const { cluster } = web;
  await web.create('a');
  await web.writes();
  const removal = web.snapshots().remove('web', 'a', null);
  await cluster.until(() => cluster.points.some(({ at }) => at === 'snapshot.merging'), 5000, 1);
  return { ...web, removal, stopped: () => web.other().vm('web').spec.snapshots?.[0]?.stopped };
}

it('keeps a snapshot whose merge would not fit, but merges beyond the limit for new objects', async () => {
  const web = await webWithSnapshots(false);
  await web.create('a');
  await web.start();
  await web.leaveRoom(-40 * MiB);
  expect(await web.outcome(web.snapshots().remove('web', 'a', null))).toContain(
    'which has room for',
  );
  expect(web.listed()).toEqual(['a ready']);
  await web.leaveRoom(-MiB);
  await web.remove('a');
});

it('stops a merge that runs short of space, and resumes it on request', async () => {
  const web = await merging(true);
  await web.leaveRoom(-40 * MiB);
  expect(await web.outcome(web.removal)).toContain('is stopped');
  await web.writes();
  await web.leaveRoom(100 * MiB);
  await web.cluster.run(4000);
  expect(web.stopped()).toContain('host-');
  await web.remove('a');
  await web.writes();
  expect([web.objects(), web.cluster.boots('web')]).toEqual([['disk0', 'disk1'], 1]);
});

it('keeps a cancelled removal stopped through a restart and other snapshots', async () => {
  const web = await merging();
  const { cluster, other } = web;
  await cluster.wait(other().tasks.cancel((await web.removal).id));
  expect(await web.outcome(web.removal)).toContain('is stopped: it was cancelled');
  await expect(cluster.wait(web.snapshots().revert('web', 'a', true, null))).rejects.toThrow(
    'partly removed',
  );
  await web.create('b');
  await web.writes();
  await web.revert('b');
  await web.remove('b', true);
  await web.stop();
  await cluster.run(4000);
  expect([web.listed(), web.stopped()]).toEqual([['a removing'], 'it was cancelled']);
  await web.remove('a');
  await web.start();
});

it('merges a newer snapshot over the unreadable blocks that hold up an older one', async () => {
  const web = await webWithSnapshots(true, { disks: [{ sizeBytes: MiB }] });
  const { cluster, other } = web;
  await web.create('a');
  await web.writes();
  const layer = other().vm('web').objects.at(-1);
  await web.create('b');
  await cluster.run(30_000); // the guest overwrites all of its blocks
  await web.stop();
  await cluster.run(15_000);
  for (const { host, component } of layer.components) {
    const { disk } = cluster.machine(host);
    const file = `components/${component}.data`;
    const pages = [...disk.files.get(file).content.indices()];
    const page = Math.max(...pages.filter((one) => one * 4096 < layer.sizeBytes));
    disk.damage(file, page * 4096);
  }
  const removal = web.snapshots().remove('web', 'a', null);
  expect(await web.outcome(removal)).toContain('removed later');
  const { error } = await cluster.wait(other().tasks.get((await removal).id));
  expect(error?.todo).toContain('unreadable blocks');
  await cluster.until(() => other().vm('web').unreadable !== undefined, 5000);
  await expect(
    cluster.wait(other().acceptBlocks('web', 'disk0', web.owner.name)),
  ).rejects.toMatchObject({
    hint: expect.stringContaining(`disk accept web/${layer.name} --from host-1`),
  });

  await web.remove('b');
  await cluster.until(() => web.listed().length === 0, 30_000);
  await web.start();
});

it('stops a merge whose writes are refused although there seems to be room, so that the guest goes on', async () => {
  const web = await webWithSnapshots(false, { disks: [{ sizeBytes: MiB }] });
  const { cluster, other } = web;
  await web.create('a');
  await web.start();
  await cluster.run(10_000); // the guest writes all of its blocks
  const base = other()
    .vm('web')
    .objects.find(({ name }) => name === 'disk0');
  const spies = base.components.map(({ host, component }) => {
    const { disk } = cluster.machine(host);
    const [full, fitting] = [
      disk.files.get(`components/${component}.data`),
      disk.fitting.bind(disk),
    ];
    return vi
      .spyOn(disk, 'fitting')
      .mockImplementation((file, ...range) => (file === full ? 0 : fitting(file, ...range)));
  });
  expect(await web.outcome(web.snapshots().remove('web', 'a', null))).toContain('is stopped');
  await web.writes();
  for (const spy of spies) spy.mockRestore();
  await cluster.run(20_000);
  await web.remove('a');
  await web.writes();
  expect(cluster.boots('web')).toBe(1);
});
