// A backup that lacks blocks has zeros there. They never displace the last copy that a standby VM has, and users are told.

import { expect, it } from 'vitest';
import { ended } from '../tasks/support.ts';
import { FollowedCluster } from './followed-cluster.ts';

/** Stands for the zeros of a backup, which a simulated layer cannot hold. */
const lost = 255;

async function following(...first: Parameters<FollowedCluster['backUp']>) {
  const site = await FollowedCluster.start();
  const whole = site.backUp(...first);
  await site.add();
  /** The backup lacks the blocks that are `lost`. */
  function backUp(...[content, more]: Parameters<FollowedCluster['backUp']>): string {
    const saved = site.saved.get(site.backUp(content, more))!;
    const ranges = Object.entries(content).flatMap(([disk, blocks]) =>
      blocks.flatMap((value, at) =>
        value === lost ? { disk, offsetBytes: at * 4096, lengthBytes: 4096 } : [],
      ),
    );
    saved.backup = { ...saved.backup, lacks: { bytes: ranges.length * 4096, ranges } };
    return saved.backup.id;
  }
  const points = () => site.db.points.map(({ backup, lacks }) => [backup, lacks?.bytes ?? 0]);
  const warnings = () =>
    site.manager.status().warnings.filter(({ code }) => code.startsWith('standby'));
  return { site, whole, backUp, points, warnings };
}

it('keeps the last point before each loss, until a whole backup has come', async () => {
  const { site, whole, backUp, points, warnings } = await following({ disk0: [1, 1, 1] });
  const ids: string[] = [];
  for (const [second, third] of [
    [2, 2],
    [3, 3],
    [lost, 4],
    [lost, 5],
    [lost, 6],
  ] as const) {
    ids.push(backUp({ disk0: [lost, second, third] }));
    await site.follow(ids.at(-1)!);
  }
  expect(points()).toEqual([
    [whole, 0],
    [ids[1], 4096],
    [ids[3], 8192],
    [ids[4], 8192],
  ]);
  await site.expectPointsWhole();
  expect(warnings()).toMatchObject([
    { code: 'standby-incomplete', text: expect.stringMatching(`lacks 8 KiB.*${whole} is whole`) },
  ]);
  const { revision } = site.modules.storage.vm(site.manager.vm('db').id)!;
  await site.cluster.run(15_000);
  expect(site.modules.storage.vm(site.manager.vm('db').id)?.revision).toBe(revision);

  const healed = site.backUp({ disk0: [1, 3, 6] });
  await site.follow(healed);
  await site.cluster.until(() => site.manager.vm('db').spec.snapshots?.length === 2, 30_000, 200);
  expect([points(), warnings()]).toEqual([
    [
      [ids[4], 8192],
      [healed, 0],
    ],
    [],
  ]);
  await site.expectPointsWhole();
});

it('says what the chosen point of a promotion lacks, also if that is yet to be applied', async () => {
  const { site, whole, backUp } = await following({ disk0: [1, 1, 1] });
  const { cluster, manager } = site;
  const notesAt = async (choice = {}) =>
    (await cluster.wait(manager.promotions.plan({ vms: ['db'], ...choice }))).vms[0]?.notes.join();
  const id = backUp({ disk0: [2, lost, 2] });
  const told = new RegExp(`${id} lacks 4 KiB.*bytes 4096 to 8191.*${whole} is whole`);
  expect(await notesAt()).toMatch(told);
  await site.follow(id);
  expect(await notesAt({ backup: whole })).not.toContain('lacks');
  const unasked = { vms: [{ vm: 'db', force: true }], start: false };
  for (const begin of [
    () => manager.promotions.start(unasked, () => true, null),
    () => manager.standbyTests.start({ vms: ['db'] }, null),
  ]) {
    const { result } = await ended(cluster, manager, begin());
    expect(result).toMatchObject({ vms: [{ error: { todo: expect.stringContaining(whole) } }] });
  }
  const clone = manager.cloneVm('db', { name: 'copy', snapshot: id }, null);
  await expect(cluster.wait(clone)).rejects.toThrow('lacks 4 KiB');
  const order = { vms: [{ vm: 'db', force: true, salvage: true }], start: false };
  const { result } = await ended(
    cluster,
    manager,
    manager.promotions.start(order, () => true, null),
  );
  expect(JSON.stringify(result)).toMatch(told);
  expect(manager.events().find(({ type }) => type === 'standby.promoted')?.text).toContain(
    'lacks 4 KiB',
  );
  expect(await site.read(whole)).toEqual({ disk0: [1, 1, 1] });
  const revert = (to: string) => manager.snapshots.revert('db', to, true, null);
  await expect(cluster.wait(revert(id))).rejects.toThrow('lacks 4 KiB');
  expect((await ended(cluster, manager, revert(whole))).error).toBeNull();
});

it('does not replace its disks with a backup that lacks blocks', async () => {
  const { site, whole, backUp, points } = await following({ disk0: [1, 1, 1] });
  backUp({ disk0: [2, lost, 2] }, { mebibytes: 8 });
  await site.cluster.run(20_000);
  expect([points(), site.db.problem]).toEqual([
    [[whole, 0]],
    expect.stringContaining('lacks blocks'),
  ]);
  await site.follow(site.backUp({ disk0: [2, 2, 2] }, { mebibytes: 8 }));
  await site.expectPointsWhole();
});

it('keeps the content of a CD-ROM, which no recovery point has', async () => {
  const { site, backUp } = await following({ disk0: [1, 1, 1], cdrom: [7, 7, 7] });
  await site.follow(backUp({ disk0: [2, 2, 2], cdrom: [8, lost, 8] }));
  expect(await site.read(null)).toEqual({ disk0: [2, 2, 2], cdrom: [7, 7, 7] });
  await site.follow(site.backUp({ disk0: [2, 2, 2], cdrom: [8, 8, 8] }));
  expect(await site.read(null)).toEqual({ disk0: [2, 2, 2], cdrom: [8, 8, 8] });
});
