// A host's fence agent in the web UI, in Chromium and on a simulated cluster.
//
// @coveredBy test/machine/cli/fence-agents.test.ts

import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { password } from '../machine/cli/access/remote-host.ts';
import { twoProjects } from '../machine/cli/projects/two-projects.ts';
import { launchBrowser, violations } from './support/browser.ts';
import { patienceMs } from './support/real-cluster.ts';

it('sets, tests and removes the agent', async () => {
  const { access, url, cluster } = await twoProjects(join(import.meta.dirname, '../../dist/web'));
  await access.users.create({ name: 'root', role: 'admin', password });
  const browser = await launchBrowser();
  onTestFinished(() => browser.close());
  const page = await browser.newPage({ reducedMotion: 'reduce' });
  page.setDefaultTimeout(patienceMs);
  const dialog = page.getByRole('dialog');
  const heading = page.getByRole('heading', { name: 'Fence agent', exact: true });
  const card = page.locator('.card').filter({ has: heading });

  await page.goto(`${url}/hosts/host-2`);
  await page.getByLabel('User', { exact: true }).fill('root');
  await page.getByLabel('Password').fill(password);
  await page.keyboard.press('Enter');
  await card.getByRole('button', { name: 'Set fence agent' }).click();
  const fields = { Address: 'host-2-bmc', 'User name': 'fence', Password: 'secret' };
  for (const [label, value] of Object.entries({ ...fields, Options: 'password_script=true' }))
    await dialog.getByLabel(label, { exact: true }).fill(value);
  await page.keyboard.press('Enter');
  await dialog.getByText('takes only the options').waitFor();
  await dialog.getByLabel('Options').fill('ssl_insecure=1');
  await page.keyboard.press('Enter');
  await page.getByText('the power of host-2 is on').waitFor();

  cluster.machine('host-2').virtual.isControllerUp = false;
  await card.getByRole('button', { name: 'Test' }).click();
  await card.getByText('host-2-bmc does not answer').waitFor();
  expect(await violations(page)).toEqual([]);

  await card.getByRole('button', { name: 'Remove' }).click();
  await dialog.getByRole('button', { name: 'Remove' }).click();
  await card.getByRole('button', { name: 'Set fence agent' }).waitFor();
  expect(cluster.machine('host-2').virtual.isPowered).toBe(true);
});
