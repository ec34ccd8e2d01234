// The web UI of a simulated cluster with two projects, in Chromium.

import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { password } from '../../machine/cli/access/remote-host.ts';
import { twoProjects } from '../../machine/cli/projects/two-projects.ts';
import type { Cluster } from '../../support/cluster.ts';
import { launchBrowser } from './browser.ts';
import { patienceMs } from './real-cluster.ts';

/** `root` is an admin, and `ann` operates the project `shop`. */
export async function simulatedUi(cluster?: Cluster) {
  const world = await twoProjects(join(import.meta.dirname, '../../../dist/web'), cluster);
  await world.access.users.create({ name: 'root', role: 'admin', password });
  const browser = await launchBrowser();
  onTestFinished(() => browser.close());
  const page = await browser.newPage({ reducedMotion: 'reduce' });
  page.setDefaultTimeout(patienceMs);
  onTestFinished(async ({ task }) => {
    if (task.result?.state === 'fail') console.error(await page.locator('body').innerText());
  });
  async function logIn(user: string): Promise<void> {
    await page.getByLabel('User', { exact: true }).fill(user);
    await page.getByLabel('Password').fill(password);
    await page.getByLabel('Password').press('Enter');
    await page.getByRole('button', { name: 'Log out' }).waitFor();
  }
  const push = (path: string) =>
    page.evaluate(
      `history.pushState(null, '', ${JSON.stringify(path)}); dispatchEvent(new PopStateEvent('popstate'))`,
    );
  const dialog = page.locator('dialog[open]').last();
  return {
    ...world,
    page,
    dialog,
    logIn,
    async begin(user: string, path = '/'): Promise<void> {
      await page.goto(world.url + path);
      await logIn(user);
    },
    /** Opens a page anew, without loading the application again. */
    async go(path: string): Promise<void> {
      const notFound = page.getByRole('heading', { name: 'Not found' });
      await push('/nowhere');
      await notFound.waitFor();
      await push(path);
      await notFound.waitFor({ state: 'detached' });
      await page.locator('main h1').waitFor();
      await page.locator('.loading').first().waitFor({ state: 'detached' });
    },
    click: (name: string) => page.getByRole('button', { name, exact: true }).first().click(),
    see: (text: string | RegExp) => page.getByText(text).first().waitFor(),
    submit: () => dialog.locator('[type=submit]').click(),
  };
}
