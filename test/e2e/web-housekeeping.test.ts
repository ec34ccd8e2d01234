// An admin looks after snapshots, space and load, in Chromium and on a simulated cluster.
//
// @coveredBy test/machine/cli/projects/snapshots.test.ts

import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { password } from '../machine/cli/access/remote-host.ts';
import { twoProjects } from '../machine/cli/projects/two-projects.ts';
import { launchBrowser } from './support/browser.ts';
import { patienceMs } from './support/real-cluster.ts';

async function signedIn() {
  const world = await twoProjects(join(import.meta.dirname, '../../dist/web'));
  for (const name of ['web', 'db']) await world.runVm(name, 'host-1', { project: 'shop' });
  await world.access.users.create({ name: 'root', role: 'admin', password });
  const browser = await launchBrowser();
  onTestFinished(() => browser.close());
  const page = await browser.newPage({ reducedMotion: 'reduce' });
  page.setDefaultTimeout(patienceMs);
  onTestFinished(async ({ task }) => {
    if (task.result?.state === 'fail') console.error(await page.locator('body').innerText());
  });
  await page.goto(world.url);
  await page.getByLabel('User', { exact: true }).fill('root');
  await page.getByLabel('Password').fill(password);
  await page.getByLabel('Password').press('Enter');
  await page.getByRole('heading', { name: 'Overview' }).waitFor();
  return {
    ...world,
    page,
    open: (name: string) => page.getByRole('link', { name, exact: true }).first().click(),
    click: (name: string) => page.getByRole('button', { name, exact: true }).first().click(),
    row: (name: RegExp) => page.getByRole('row', { name }).waitFor(),
  };
}

it('takes a snapshot that expires, and finds and removes an old one', async () => {
  const { page, url, run, cluster, manager, open, click, row } = await signedIn();
  const submit = () => page.locator('dialog [type=submit]').click();
  async function enter(label: string, text: string): Promise<void> {
    await page.getByLabel(label).fill(text);
    await submit();
  }
  await run('snapshot create db forgotten');
  await cluster.run(20_000);
  await page.goto(`${url}/vms/web/snapshots`);
  await click('Take snapshot');
  await enter('Expires after', '3');
  await page.getByText('the unit of 3 is missing').waitFor();
  await enter('Expires after', '3d');
  await row(/snap1.*In 3 days/);

  await open('Snapshots');
  await click('Set warning');
  await enter('Warn after', '20s');
  await row(/db forgotten .* Old .*iB Never/);
  await click('Expiry of snap1');
  await enter('Expires after', '');
  await row(/web snap1.*Never/);
  await click('Remove forgotten');
  await submit();
  await page.getByText('Removed snapshot forgotten of db').waitFor();
  expect(manager.vm('db').spec.snapshots).toBeUndefined();
});

it('says what fills the storage and what is slow, one click from the overview', async () => {
  const { page, run, cluster, open, row } = await signedIn();
  await run('policy create thick --failures-to-tolerate 1 --thick');
  await run('vm create big --memory 96M --disk 16M --policy thick');
  cluster.machine('host-1').guest('web').diskIo = () => {
    const requests = Math.floor(cluster.now());
    const timed = (ms: number) => ({ requests, totalMs: ms * requests });
    const waits = { read: timed(1), write: timed(2), flush: timed(40) };
    return [{ disk: 'disk0', reads: 0, readBytes: 0, writes: 0, writtenBytes: 0, waits }];
  };
  await cluster.run(60_000);
  const firstRow = () => page.getByRole('row').nth(1).innerText();

  await open('Largest VMs');
  await row(/^shop /);
  expect(await firstRow()).toMatch(/^big\s.*16(\.\d)? MiB/s);
  await open('VMs');
  await row(/big .* 16(\.\d)? MiB/);
  const names = await page.getByRole('columnheader', { name: 'Name' }).boundingBox();
  expect(names?.width).toBeGreaterThan(150);

  await open('Overview');
  await open('Busiest and slowest VMs');
  await row(/40 ms flush/);
  expect(await firstRow()).toMatch(/^web\s/);
  await open('web');
  await page.getByRole('heading', { name: 'Disk latency' }).waitFor();
  await page.getByRole('heading', { name: 'Disk latency' }).scrollIntoViewIfNeeded();
});
