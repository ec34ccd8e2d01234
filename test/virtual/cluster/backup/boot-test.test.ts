// The test of a backup: its temporary VM is isolated, and goes whatever happens.

import { expect, it } from 'vitest';
import { addPool } from '../../../support/device-pools.ts';
import { ListedCluster, repository } from './listed-cluster.ts';

const names = (site: ListedCluster) => site.manager.vms().map(({ name }) => name);

/** No user removes a temporary VM, so each test checks by itself that `web` stays. */
function started(): Promise<ListedCluster> {
  const site = new ListedCluster();
  site.cluster.allowViolation('removed-by-user');
  return site.start();
}

/** A test on host-1 whose guest runs there and never answers. The original had a shared disk and a GPU. */
async function hangingTest(timeoutMs: number) {
  const site = await started();
  await addPool(site.cluster, 'gpu', 'gpu', ['host-1']);
  const disks = [{ name: 'disk0', path: '/shared/web.raw', format: 'raw' }];
  const affinity = { hosts: ['host-1'] };
  site.definition = {
    ...site.definition,
    boot: 'disk',
    bootOrder: ['nic0', 'disk'],
    disks,
    affinity,
    pci: ['gpu'],
  };
  site.manager.guestAgents.ping = () => Promise.reject(new Error('No agent'));
  const begun = site.manager.backupTests.start({ repository, vm: 'web', timeoutMs }, null);
  const running = () => site.manager.vms().find(({ power }) => power === 'running');
  await site.cluster.until(() => running() !== undefined, 20_000);
  return { site, begun, temporary: running()! };
}

it('has no network, shared disk, PCI device or protection, and records that its guest did not answer', async () => {
  const { site, begun, temporary } = await hangingTest(5000);
  expect(temporary.spec.nics).toBeUndefined();
  expect(temporary.spec.pci).toBeUndefined();
  expect(temporary.spec.disks[0]).not.toHaveProperty('path');
  expect(temporary.protection.status).toBe('unprotected');
  await expect(site.result(begun)).rejects.toThrow('has not answered');
  expect(names(site)).toEqual(['web']);
  expect(site.manager.vm('web').backups).toMatchObject({
    lastTestedAt: null,
    lastTest: { error: expect.stringContaining('has not answered') },
  });
});

it('waits for the command checks, and leaves out those that need a network', async () => {
  const site = await started();
  const test = (checks: string[], checkGraceMs: number) => {
    site.definition = { ...site.definition, checks, checkGraceMs };
    return site.result(site.manager.backupTests.start({ repository, vm: 'web' }, null));
  };
  expect((await test(['exec:true'], 5000)).bootMs).toBeGreaterThan(1900);
  await expect(test(['exec:true'], 1000)).rejects.toThrow('is not serving');
  expect((await test(['tcp:80'], 1000)).bootMs).toBeLessThan(1900);
});

it.each(['cancellation', 'restart of its daemon', 'crash of its host'])(
  'leaves nothing after a %s',
  async (end) => {
    const { site, begun, temporary } = await hangingTest(600_000);
    const machine = site.cluster.machine('host-1');
    expect(temporary.host).toBe('host-1');
    if (end === 'cancellation')
      await site.cluster.wait(site.manager.tasks.cancel((await begun).id));
    else if (end === 'crash of its host') machine.crash();
    else {
      machine.killDaemon();
      await machine.boot();
    }
    await site.cluster.until(() => names(site).join() === 'web', 120_000, 1000);
    expect(site.manager.vm('web').backups?.lastTest).toBeNull();
  },
);

it('is run by a schedule when it is due, which keeps the last backup that has passed', async () => {
  const site = await started();
  const { cluster, manager } = site;
  const settings = {
    calendar: 'daily',
    repository,
    keep: { last: 1 },
    verify: 'weekly',
    test: 'weekly',
  };
  await cluster.wait(manager.backupSchedules.set('web', 'nightly', settings));
  for (const forMs of [30_000, 3000, 3000]) {
    await cluster.wait(manager.backupSchedules.run('web', 'nightly'));
    await cluster.run(forMs);
  }
  const [, tested, newest, ...others] = site.backups;
  expect(manager.vm('web').backups).toMatchObject({
    lastTestedAt: tested!.createdAt,
    lastGoodAt: newest!.createdAt,
  });
  expect([others, site.verifications, names(site)]).toEqual([[], 1, ['web']]);
});

it('keeps the last backup that has passed from the other schedules of its VM too', async () => {
  const site = await started();
  const { cluster, manager } = site;
  const settings = { calendar: 'monthly', repository, keep: { last: 1 } };
  await cluster.wait(
    manager.backupSchedules.set('web', 'testing', { ...settings, test: 'monthly' }),
  );
  await cluster.wait(manager.backupSchedules.set('web', 'plain', settings));
  async function runOnce(): Promise<void> {
    await cluster.wait(manager.backupSchedules.run('web', 'plain'));
    await cluster.run(20_000);
  }
  await runOnce();
  const { backup } = await site.result(manager.backupTests.start({ repository, vm: 'web' }, null));
  await runOnce();
  expect(site.backups.at(-2)).toMatchObject({ id: backup, schedule: 'plain' });
});
