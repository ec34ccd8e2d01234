// What becomes of a backup job when its VM changes sites.

import { expect, it } from 'vitest';
import { type Site, SitePair } from './site-pair.ts';

it("gives a promoted VM its job's interval, and no duplicate after the failback", async () => {
  const pair = await new SitePair().start();
  const { first, second } = pair;
  const job = { calendar: '*:0/15', repository: 'shared' };
  const schedules = async (site: Site) => {
    const all = await pair.wait(site.manager.backupSchedules.list('web'));
    return all.map(({ name, calendar, state }) => `${name} ${calendar} ${state}`);
  };
  const covered = async (site: Site) => (await pair.wait(site.manager.backupJobs.list()))[0]!.vms;
  await pair.wait(first.manager.backupJobs.set('all', job));
  await pair.wait(first.manager.backupJobs.run('all'));
  await pair.run(15_000);
  expect((await covered(first))[0]!.lastSuccessAt).not.toBeNull();

  expect(await pair.wait(first.demote())).toEqual([]);
  expect(await covered(first)).toEqual([]);
  expect(await pair.wait(second.promote())).toEqual([]);
  expect(await schedules(second)).toEqual(['all *:0/15 new']);

  expect(await pair.wait(second.demote())).toEqual([]);
  expect(await pair.wait(first.promote())).toEqual([]);
  expect(await schedules(first)).toEqual([]);
  expect(await covered(first)).toHaveLength(1);
});

it('takes over a job beside four schedules, one of which has its name', async () => {
  const pair = await new SitePair().start();
  const { first, second } = pair;
  const monthly = { calendar: 'monthly', repository: 'shared' };
  for (const name of ['all', 'b', 'c', 'd'])
    await pair.wait(first.manager.backupSchedules.set('web', name, monthly));
  await pair.wait(first.manager.backupJobs.set('all', { ...monthly, calendar: '*:0/15' }));
  expect(await pair.wait(first.demote())).toEqual([]);
  expect(await pair.wait(second.promote())).toEqual([]);
  const all = await pair.wait(second.manager.backupSchedules.list('web'));
  expect(all).toHaveLength(5);
  expect(all[1]).toMatchObject({ name: 'all-2', calendar: '*:0/15', state: 'new' });
  await pair.wait(second.manager.backupSchedules.set('web', 'all-2', monthly));
});
