// A VM on a SAN in the web UI, in Chromium and on a simulated cluster.
//
// @coveredBy test/virtual/cluster/failover/shared-fencing.test.ts

import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { password } from '../machine/cli/access/remote-host.ts';
import { twoProjects } from '../machine/cli/projects/two-projects.ts';
import { launchBrowser, violations } from './support/browser.ts';
import { patienceMs } from './support/real-cluster.ts';

it('changes a disk at a path, and states that a host is off', async () => {
  const { access, url, cluster, run, manager } = await twoProjects(
    join(import.meta.dirname, '../../dist/web'),
  );
  await access.users.create({ name: 'root', role: 'admin', password });
  await run('vm create db --project shop --memory 96M --disk path=/dev/san/db');
  const browser = await launchBrowser();
  onTestFinished(() => browser.close());
  const page = await browser.newPage({ reducedMotion: 'reduce' });
  page.setDefaultTimeout(patienceMs);
  const dialog = page.getByRole('dialog');
  const disk = () => manager.vm('db').spec.disks[0];
  async function tick(label: string): Promise<void> {
    await page.getByRole('button', { name: /^Edit.*disk0/ }).click();
    await dialog.getByLabel(label).click();
    expect(await violations(page)).toEqual([]);
    await dialog.getByRole('button', { name: 'Save' }).click();
    await dialog.waitFor({ state: 'hidden' });
  }

  await page.goto(`${url}/vms/db/hardware`);
  await page.getByLabel('User', { exact: true }).fill('root');
  await page.getByLabel('Password').fill(password);
  await page.keyboard.press('Enter');
  await tick('Unfenced');
  await page.getByText('/dev/san/db (raw, unfenced)').waitFor();
  await tick('Unfenced');
  await page.getByText('/dev/san/db (raw)').waitFor();
  for (const { virtual } of cluster.machines)
    virtual.pathIds.set('/dev/san/db', 'wwid:new').set('/dev/san/renamed', 'wwid:new');
  await tick('I have replaced the file or device');
  expect(disk()).toHaveProperty('identity', ['wwid:new']);
  await page.getByRole('button', { name: /^Edit.*disk0/ }).click();
  await dialog.getByLabel(/^Path/).fill('/dev/san/renamed');
  await dialog.getByRole('button', { name: 'Save' }).click();
  await page.getByText('/dev/san/renamed (raw)').waitFor();

  await run('vm start db --on host-2');
  await cluster.run(5000);
  cluster.machine('host-2').crash();
  await cluster.run(20_000);
  await page.goto(`${url}/vms/db`);
  await page.getByRole('button', { name: 'Confirm that host-2 is off' }).click();
  await dialog.getByRole('textbox').fill('host-2');
  expect(await violations(page)).toEqual([]);
  await page.keyboard.press('Enter');
  await dialog.waitFor({ state: 'hidden' });
  await cluster.until(() => cluster.running('db').length > 0, 30_000);
});
