// A member undoes a removal, and restores and purges items of the recycle bin, in Chromium and on a simulated cluster.
//
// @coveredBy test/machine/cli/projects/recycle-bin.test.ts

import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { password } from '../machine/cli/access/remote-host.ts';
import { twoProjects } from '../machine/cli/projects/two-projects.ts';
import { launchBrowser } from './support/browser.ts';
import { patienceMs } from './support/real-cluster.ts';

it('offers Undo after a removal, and restores and purges on the page of the bin', async () => {
  const { cluster, manager, url, addVm, run } = await twoProjects(
    join(import.meta.dirname, '../../dist/web'),
  );
  cluster.allowViolation('removed-by-user'); // it knows only the requests of scenarios
  for (const name of ['web', 'db']) await addVm(name, { project: 'shop' });
  const browser = await launchBrowser();
  onTestFinished(() => browser.close());
  const page = await browser.newPage({ reducedMotion: 'reduce' });
  page.setDefaultTimeout(patienceMs);
  onTestFinished(async ({ task }) => {
    if (task.result?.state === 'fail') console.error(await page.locator('body').innerText());
  });
  const click = (name: string) => page.getByRole('button', { name, exact: true }).first().click();
  const see = (text: string) => page.getByText(text).first().waitFor();
  async function submit(typed: string): Promise<void> {
    await page.locator('dialog').getByRole('textbox').fill(typed);
    await page.locator('dialog [type=submit]').click();
  }

  await page.goto(`${url}/vms/web`);
  await page.getByLabel('User', { exact: true }).fill('ann');
  await page.getByLabel('Password').fill(password);
  await page.getByLabel('Password').press('Enter');
  await click('Remove');
  await see('stays in the recycle bin for 7 days');
  await submit('web');
  await click('Undo');
  await see('Restored VM web');

  await manager.tasks.resultOf(await manager.addDisk('web', { sizeBytes: 2 ** 20 }, null));
  await page.goto(`${url}/vms/web/hardware`);
  await click('Remove disk1');
  await see('The disk stays in the recycle bin');
  await submit('disk1');
  await click('Undo');
  await see('Restored disk1 of VM web');

  await page.goto(`${url}/vms`);
  await page.getByRole('checkbox', { name: /all/i }).first().check();
  await click('Remove');
  await submit('remove 2');
  await click('Undo');
  await see('Restore 2 VMs: 2 of 2 succeeded');

  for (const name of ['web', 'db']) await manager.discardVm(name);
  await page.getByRole('link', { name: 'Recycle bin' }).click();
  await page.getByRole('button', { name: 'Purge db' }).waitFor();
  await click('Restore web');
  await submit('again');
  await see('Restored VM again');
  await click('Purge db');
  await submit('db');
  await see('The recycle bin is empty');
  expect(manager.vms().map(({ name }) => name)).toEqual(['again']);

  // Without the bin, a batch promises nothing. It goes on without its page, which shows the results later.
  await run('bin keep 0');
  const { promise: isAway, resolve: leave } = Promise.withResolvers<void>();
  const { discardVm } = manager;
  manager.discardVm = (...request) => isAway.then(() => discardVm(...request));
  await page.goto(`${url}/vms`);
  await page.getByRole('checkbox', { name: /all/i }).first().check();
  await click('Remove');
  await see('This cannot be undone');
  await submit('remove 1');
  await see('In progress');
  await page.goto('about:blank');
  leave();
  await expect.poll(() => manager.vms(), { timeout: patienceMs }).toEqual([]);
  await page.goto(`${url}/vms`);
  await see('Deleted for good');
  expect(await page.getByRole('button', { name: 'Undo' }).count()).toBe(0);
  await click('Close');
  await page.getByRole('link', { name: 'Tasks' }).click();
  await page.getByRole('link', { name: 'Results' }).first().waitFor();
  await page.getByRole('link', { name: 'Results' }).first().click();
  await see('Remove 1 VM: 1 of 1 succeeded');
});
