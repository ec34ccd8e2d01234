// Pages and dialogs say what the cluster knows, in Chromium and on a simulated cluster.
//
// @coveredBy test/machine/cli/true-answers.test.ts

import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { hostId } from '../../src/model/ids.ts';
import { VirtualHistoryFiles } from '../../src/simulator/world/disk/history-files.ts';
import { password } from '../machine/cli/access/remote-host.ts';
import { twoProjects } from '../machine/cli/projects/two-projects.ts';
import { Cluster, GiB } from '../support/cluster.ts';
import { launchBrowser } from './support/browser.ts';
import { patienceMs } from './support/real-cluster.ts';

async function signedIn() {
  const cluster = new Cluster({ hosts: 3 });
  for (const { virtual } of cluster.machines) virtual.history = new VirtualHistoryFiles();
  const world = await twoProjects(join(import.meta.dirname, '../../dist/web'), cluster);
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
    visit: (path: string) => page.goto(world.url + path),
    click: (name: string) => page.getByRole('button', { name, exact: true }).first().click(),
    see: (text: string | RegExp) => page.getByText(text).first().waitFor(),
  };
}

it('warns before a maintenance, and shows the return and the removal afterwards', async () => {
  const { page, run, runVm, manager, cluster, visit, click, see } = await signedIn();
  const { memoryBytes = 0 } = manager.hosts()[0] ?? {};
  const large = { memoryBytes: Math.floor((0.7 * memoryBytes) / GiB) * GiB };
  for (const number of [1, 2, 3]) await runVm(`large${number}`, `host-${number}`, large);
  await runVm('db', 'host-2');
  await visit('/hosts/host-2');
  await click('Enter maintenance');
  await see(/VM large2 cannot leave host-2: host-1 has [\d.]+ GiB .* it needs [\d.]+ GiB/);
  await see('1 VM will migrate to other hosts, and return afterwards: db.');
  await page.locator('dialog [type=submit]').click();
  await see('In maintenance since');
  await cluster.run(10_000);

  // Its return waits, so that the page has the time to show it.
  await run(`vm set db --affinity ${manager.vm('db').host},required=yes`);
  await click('Leave maintenance');
  await page.locator('dialog [type=submit]').click();
  await see('1 VM returning');
  await run('vm set db --unset affinity');
  await cluster.run(20_000);
  await page.getByText('1 VM returning').waitFor({ state: 'detached' });

  await run('vm stop db');
  await run('vm remove db --yes');
  await visit('/failovers/migrations');
  await see('It returned after the maintenance of host-2');
  const title = page.getByRole('heading', { name: /^db \(removed\)/ }).first();
  await title.waitFor();
  expect(await title.getByRole('link').count()).toBe(0);
});

it('keeps the results of a rehearsal when the user goes back from a case', async () => {
  const { page, runVm, visit, click } = await signedIn();
  await runVm('web');
  await visit('/rehearsal');
  await click('Rehearse');
  const play = page.getByRole('button', { name: /^Play / }).first();
  await play.waitFor();
  await click('Stop');
  await play.click();
  await page.getByRole('button', { name: 'All cases' }).waitFor();
  await page.goBack();
  await play.waitFor();
  expect(new URL(page.url()).pathname).toBe('/rehearsal');
});

it("names a disk's policy, and fits the VMs and the bin on a phone", async () => {
  const { page, run, runVm, addVm, crash, visit, see } = await signedIn();
  await run('policy create triple --replicas 3');
  await runVm('web', 'host-1', { policy: 'triple' });
  await runVm('accounting-database', 'host-3', { policy: 'single', hosts: [hostId('host-3')] });
  await runVm('scratch', 'host-1', { protected: false });
  await addVm('former-accounting-database');
  await run('vm remove former-accounting-database --yes');
  for (const tab of ['', '/hardware']) {
    await visit(`/vms/web${tab}`);
    await see('triple: 3 replicas, tolerates 1 host failure');
  }
  await crash('host-3');

  await page.setViewportSize({ width: 390, height: 800 });
  /** What reaches beyond its cell or the screen, or touches the row's edge. */
  const cramped = () =>
    page.locator('td :is(.badge, .button):visible').evaluateAll((all) =>
      all.flatMap((one) => {
        const [own, cell] = [one, one.closest('td')].map((it) => it.getBoundingClientRect());
        const fits = own.right <= Math.min(cell.right, 390) && own.height + 4 <= cell.height;
        return fits ? [] : one.textContent;
      }),
    );
  await visit('/vms');
  await see('scratch');
  expect.soft(await cramped()).toEqual([]);
  await visit('/recycle-bin');
  await page.getByRole('button', { name: /^Purge / }).waitFor();
  expect(await cramped()).toEqual([]);
});

it('offers the present name and a free one for a restore, and shows the job of a repository', async () => {
  const { page, run, runVm, visit } = await signedIn();
  await runVm('db');
  await run('backup create db --to nas');
  await run('vm stop db');
  await run('vm set db --name orders');
  await run('backup job set nightly --calendar 02:30 --to nas');
  await visit('/backups');
  await page.getByRole('row', { name: /^nas .*nightly/ }).waitFor();
  await visit('/vms/orders/backups');
  await page
    .getByRole('button', { name: /^Restore / })
    .first()
    .click();
  await expect
    .poll(() => page.getByLabel('Name of the new VM').inputValue(), { timeout: patienceMs })
    .toBe('orders-restored');
  await page.getByLabel('Target').selectOption('replace');
  expect(await page.locator('dialog').getByLabel('VM', { exact: true }).inputValue()).toBe(
    'orders',
  );
});
