// A member finds the backup of a removed VM, and adds copies of disks to a VM, in Chromium and on a simulated cluster.
//
// @coveredBy test/machine/cli/projects/disk-copies.test.ts

import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { password } from '../machine/cli/access/remote-host.ts';
import { twoProjects } from '../machine/cli/projects/two-projects.ts';
import { logIn, Tour } from '../suites/screenshots/tour.ts';
import { launchBrowser } from './support/browser.ts';
import { patienceMs } from './support/real-cluster.ts';

it(
  'groups backups by VM, searches them, and adds a disk from a backup and from a VM',
  async () => {
    const world = await twoProjects(join(import.meta.dirname, '../../dist/web'));
    const { manager, url, addVm, ended } = world;
    async function backedUp(name: string, times: number): Promise<void> {
      await addVm(name, { project: 'shop' });
      for (let done = 0; done < times; done += 1)
        await ended(await manager.createBackup(name, { repository: 'nas' }, null));
    }
    await backedUp('db', 2);
    await manager.discardVm('db');
    await backedUp('db', 1);
    await backedUp('web', 1);
    const browser = await launchBrowser();
    onTestFinished(() => browser.close());
    const page = await browser.newPage({ reducedMotion: 'reduce' });
    page.setDefaultTimeout(patienceMs);
    const tour = new Tour(page);
    const see = (text: string) => page.getByText(text).first().waitFor();
    const submit = () => page.locator('dialog [type=submit]').click();

    await page.goto(`${url}/backups`);
    await logIn(page, 'ann', password);
    await see('4 backups of 3 VMs');
    await page.getByRole('button', { name: /^db Removed/ }).click();
    await tour.inspect('backups', '/backups');
    await page.getByLabel('Search backups').fill('db removed');
    await see('2 backups of 1 VM');
    await page.getByRole('button', { name: 'Add a disk to a VM from' }).first().click();
    await page.getByLabel('Add it to').selectOption('web');
    await tour.inspect('backups', 'disk-of-backup');
    await submit();
    await see('Added disk1 to web');

    await tour.open('/vms/web/hardware');
    await page.getByRole('button', { name: 'Add disk' }).click();
    await page.getByLabel('Content').selectOption('copy');
    await page.getByLabel('Source VM').selectOption('db');
    await page.getByLabel('Source disk').selectOption('disk0');
    await tour.inspect('backups', 'disk-of-vm');
    await submit();
    await see('Added disk2 to web');
    expect(tour.problems).toEqual([]);
  },
  10 * 60_000,
);

it(
  'lets an operator pin a backup, and exclude a disk from the next',
  async () => {
    const world = await twoProjects(join(import.meta.dirname, '../../dist/web'));
    const { manager, access, url, addVm, ended } = world;
    await addVm('web', { disks: [{ sizeBytes: 2 ** 22 }, { sizeBytes: 2 ** 22 }] });
    await ended(await manager.createBackup('web', { repository: 'nas' }, null));
    await access.users.create({ name: 'otto', role: 'operator', password });
    const browser = await launchBrowser();
    onTestFinished(() => browser.close());
    const page = await browser.newPage({ reducedMotion: 'reduce' });
    page.setDefaultTimeout(patienceMs);
    const tour = new Tour(page);
    const see = (text: string) => page.getByText(text).first().waitFor();
    const submit = () => page.locator('dialog [type=submit]').click();

    await page.goto(`${url}/vms/web/hardware`);
    await logIn(page, 'otto', password);
    await page.getByRole('button', { name: 'Edit disk1' }).click();
    await page.getByLabel('Include in backups').uncheck();
    await tour.inspect('backups', 'exclude-disk');
    await submit();
    await see('not backed up');

    await tour.open('/vms/web/backups');
    await page.getByRole('button', { name: 'Pin or note' }).click();
    await page.getByLabel('Note', { exact: true }).fill('Before <the> audit');
    await page.getByLabel('Pinned').check();
    await tour.inspect('backups', 'pin');
    await submit();
    await see('Before <the> audit');
    await page.getByRole('button', { name: 'Back up now' }).click();
    await tour.inspect('backups', 'back-up');
    await submit();
    await see('It has no disk1');
    await see('Without disk1');
    await tour.inspect('backups', 'pinned-and-excluded');
    expect(tour.problems).toEqual([]);
  },
  10 * 60_000,
);
