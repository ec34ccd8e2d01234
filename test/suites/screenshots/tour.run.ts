// Takes a picture of every page and tab of the web UI, in both themes and at two widths: first of a healthy cluster, and
// then with a dead host. It fails on what axe finds, on errors in a page, and on a page that is wider than its window.
// The pictures are build/screenshots/STATE/PAGE.WIDTH-THEME.png. PAGES=REGEX limits the tour to matching paths.

import { randomBytes } from 'node:crypto';
import { readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Page } from 'playwright-core';
import { expect, it, onTestFinished } from 'vitest';
import { bridgedLab } from '../../e2e/support/bridged-lab.ts';
import { Cluster } from '../../support/cluster.ts';
import { networkedCluster } from '../../support/host-networks.ts';
import { equipMachines } from '../../support/qualification.ts';
import { estate, password } from './estate.ts';
import { beginTour, logIn, pictures, simulatedTour, sizes, type Tour } from './tour.ts';

/** The search, the menu of a phone and the current tasks. */
async function visitFrame(page: Page, tour: Tour, state: string): Promise<void> {
  // Faster than the search loads.
  await page.keyboard.type('/shop-search\n');
  await page.getByRole('heading', { name: 'shop-search', level: 1 }).waitFor();
  await tour.open('/events');
  const isMenuWhole =
    'document.querySelector("nav").scrollHeight <= document.querySelector("nav").clientHeight';
  if (!(await page.evaluate(isMenuWhole))) tour.problems.push(`${state}: the menu does not fit`);
  await page.keyboard.type('/st');
  await page.getByRole('option', { name: /shop-staging/ }).waitFor();
  await tour.inspect(state, 'search');
  await page.keyboard.press('Escape');
  await page.setViewportSize(sizes.narrow);
  await page.getByRole('button', { name: 'Menu' }).click();
  await tour.inspect(state, 'menu');
  const tasks = page.locator('.task-indicator button');
  if (!(await tasks.isVisible())) return;
  await tasks.click();
  await tour.inspect(state, 'current-tasks');
  await page.getByRole('button', { name: 'Dismiss the failed' }).click();
  await page
    .getByRole('dialog')
    .getByText('Failed', { exact: true })
    .first()
    .waitFor({ state: 'detached' });
  await page.keyboard.press('Escape');
}

it('shows every page without a flaw', { timeout: 3_600_000 }, async ({ signal }) => {
  for (const state of ['healthy', 'dead-host'])
    rmSync(join(pictures, state), { recursive: true, force: true });
  const lab = await estate(signal);
  const { page, tour } = await beginTour();
  // Also if the tour ends early.
  onTestFinished(() => console.log(tour.problems.join('\n')));

  await page.goto(lab.url);
  await page.getByLabel('Password').waitFor();
  await tour.inspect('healthy', 'login');
  await logIn(page, 'sam');
  await visitFrame(page, tour, 'member');
  await page.getByRole('button', { name: 'Log out' }).click();
  await logIn(page, 'alice');
  await tour.visitAll('healthy');
  await lab.killHost();
  await tour.visitAll('dead-host');
  await lab.failBackup();
  await page.getByRole('button', { name: /tasks? failed/ }).waitFor();
  await tour.open('/backups');
  await tour.inspect('failed-backup', '/backups');
  await visitFrame(page, tour, 'failed-backup');
  expect([...tour.problems, ...lab.daemonExits]).toEqual([]);
});

// A live restore needs a QEMU guest, which the estate lacks.
it('restores a VM live', { timeout: 1_200_000 }, async ({ signal }) => {
  const lab = await bridgedLab(signal, { ui: true });
  const run = (line: string) => lab.holdfast(lab.cluster.host('h1'), ...line.split(' '));
  const [secret, image, nas] = ['password', 'data.raw', 'nas'].map((it) => join(lab.folder, it));
  writeFileSync(secret, password);
  writeFileSync(image, randomBytes(256 * 2 ** 20));
  await run(`user create alice --role admin --password-file ${secret}`);
  await run(`vm create db --memory 96MiB --boot counter --disk 16MiB --disk from=${image}`);
  await run(`backup repository add nas ${nas}`);
  await run('backup create db --to nas');
  await run('vm remove db');
  await run('backup repository set nas --bandwidth 1MiB');
  const { page, tour, dialog, click } = await beginTour();
  await page.goto(lab.cluster.urls.get('h1') as string);
  await logIn(page, 'alice');
  async function restore(): Promise<void> {
    await tour.open('/backups');
    await page.getByRole('button', { name: /^db /, expanded: false }).click();
    await page.getByRole('button', { name: /^Restore \d/ }).click();
    await dialog.getByLabel('Start at once').check();
    await tour.inspect('live-restore', 'dialog');
    await dialog.getByRole('button', { name: 'Restore' }).click();
    await page.getByText('Started VM db').waitFor();
    await tour.open('/vms/db');
    await page.getByRole('progressbar', { name: 'Restored' }).waitFor();
  }

  await restore();
  await tour.inspect('live-restore', '/copying');
  await tour.open('/vms/db/snapshots');
  expect(await page.getByRole('button', { name: 'Revert' }).isDisabled()).toBe(true);
  await tour.open('/vms');
  await page.getByText('% restored').waitFor();
  await tour.inspect('live-restore', '/vms');
  await tour.open('/vms/db');
  await click('Cancel restore');
  await dialog.getByText('All that its guest has written').waitFor();
  await click('Remove the VM');
  await page.getByText('Removed VM db').waitFor();

  await restore();
  renameSync(nas, `${nas}.unmounted`);
  await page.getByText('The restore is stalled').waitFor();
  await tour.inspect('live-restore', '/stalled');
  await click('Accept the loss');
  await dialog.getByText('will read as zeros').waitFor();
  await dialog.getByRole('button', { name: 'Accept the loss' }).click();
  await page.getByRole('progressbar', { name: 'Restored' }).waitFor({ state: 'detached' });
  expect([...tour.problems, ...lab.daemonExits]).toEqual([]);
});

// The hosts of the lab have no networks that Holdfast could change, so this cluster is simulated.
it("changes the hosts' networks", { timeout: 1_200_000 }, async () => {
  const { cluster, fileWith, bridges } = networkedCluster();
  const { page, tour, dialog, click } = await simulatedTour(cluster, '/networks', (it) =>
    it.runVm('web', 'host-2'),
  );
  async function plan(shown: string | RegExp): Promise<void> {
    await click('Show the plan');
    await dialog.getByText(shown).first().waitFor();
  }
  async function begin(): Promise<void> {
    await click('Begin the change');
    await dialog.waitFor({ state: 'detached' });
  }

  await click('Add or remove VLANs');
  await page.getByLabel('VLANs to add').fill('20, 100-199');
  await plan('br0: add VLAN');
  await tour.inspect('networks', 'vlans');
  await begin();
  await cluster.run(20_000);
  await page.getByRole('cell', { name: '20, 100-199' }).nth(2).waitFor();

  await click('Edit the network file');
  const text = page.getByLabel('Network file', { exact: true });
  expect(await text.inputValue()).toContain('vlans: [20, 100-199]');
  await text.fill(fileWith('5000'));
  await plan('line 2: interfaces.br0.vlans');
  await tour.inspect('networks', 'mistake');
  await text.fill(fileWith('20', 'eno9'));
  await plan(/line 4: .* has no port eno9/);
  const buffer = Buffer.from(fileWith('20', 'eno3'));
  await page.getByLabel('Upload').setInputFiles({ name: 'a.yaml', mimeType: 'text/yaml', buffer });
  await dialog.getByRole('alert').waitFor({ state: 'detached' });
  expect(await dialog.getByRole('button', { name: 'Begin' }).isDisabled()).toBe(true);
  await plan('emptied first (1 VM)');
  await tour.inspect('networks', 'plan');
  await begin();
  await page.getByRole('progressbar', { name: 'Changed hosts' }).waitFor();
  await cluster.run(90_000);
  await page.getByText('has rolled back: it no longer heard').first().waitFor();
  await tour.inspect('networks', '/networks');
  await click('Give the change up');
  await dialog.getByRole('button', { name: 'Give the change up' }).click();
  await page.getByText('Cancelled: 0 of 3 hosts changed').waitFor();
  expect([tour.problems, new Set(bridges())]).toEqual([[], new Set(['eno1 20,100-199'])]);
});

// Nor can the power of the lab's hosts be cut.
it('qualifies the cluster', { timeout: 1_200_000 }, async () => {
  const cluster = new Cluster({ hosts: 3 });
  const hardware = equipMachines(cluster);
  hardware[1]?.lyingDevices.add('main');
  hardware[2]?.missingVlans.add(21);
  const { page, tour, dialog, click } = await simulatedTour(cluster, '/availability/qualification');
  async function start(level: string, fill: () => Promise<unknown>): Promise<void> {
    await click('Qualify the cluster');
    await dialog.getByLabel('Level').selectOption(level);
    await fill();
    await tour.inspect('qualification', `start-${level}`);
    await click('Start');
    await dialog.waitFor({ state: 'detached' });
  }
  async function awaitCut(): Promise<void> {
    await start('power', () => dialog.getByLabel('Host').selectOption('host-2'));
    await page.getByRole('alert').getByText('Pull all power cords of host-2').waitFor();
  }
  await start('disruptive', async () => {
    await dialog.getByLabel('Duration').selectOption('60000');
    await dialog.getByLabel('More networks').fill('br0:20-21');
  });
  await cluster.run(300_000);
  const [file] = await Promise.all([page.waitForEvent('download'), click('Download HTML')]);
  expect(readFileSync(await file.path(), 'utf8')).toContain('VLAN 21');
  await page.getByText('Names and details').click();
  await tour.inspect('qualification', '/report');

  await awaitCut();
  await click('Cancel');
  await click('Cancel the task');
  await page.getByText('Do NOT pull').waitFor();
  await page.getByRole('heading', { name: 'Cancelled' }).waitFor();

  await awaitCut();
  await tour.inspect('qualification', 'pull');
  cluster.machine('host-2').crash();
  await page.getByText('plug it in').waitFor();
  void cluster.machine('host-2').boot();
  await cluster.run(30_000);
  await page.getByRole('heading', { name: 'Failed with' }).waitFor();
  await tour.open('/availability/qualification');
  await tour.inspect('qualification', '/list');
  await tour.open('/hosts/host-2');
  await page.getByText('Loses writes').waitFor();
  await tour.inspect('qualification', '/host');
  await click('Accept the device');
  await dialog.getByRole('button', { name: 'Accept the device' }).click();
  await page.getByText('Loses writes').waitFor({ state: 'detached' });
  expect(tour.problems).toEqual([]);
});

it('pictures two rooms and a witness', { timeout: 1_200_000 }, async () => {
  const sites = ['west', 'west', 'east', 'east'];
  const cluster = new Cluster({ hosts: 5, witnesses: ['host-5'], sites });
  const { page, tour, dialog, click } = await simulatedTour(cluster, '/sites', async (host) => {
    for (const [name, on] of Object.entries({ web: 'host-1', db: 'host-3', mail: 'host-4' }))
      await host.runVm(name, on, { hosts: ['host-2', 'host-3', 'host-5'] });
  });
  await click('Set site');
  await dialog.getByLabel('Site', { exact: true }).fill('office');
  await page.keyboard.press('Enter');
  await page.getByRole('row', { name: /^office/ }).waitFor();
  await page.getByRole('row', { name: /^east/ }).getByRole('button').click();
  await dialog.getByText('2 VMs will move to other sites').waitFor();
  await dialog.getByRole('button', { name: 'Enter maintenance' }).click();
  await page.getByText('db, mail').waitFor();
  await click('Leave maintenance');
  await dialog.getByRole('button', { name: 'Leave maintenance' }).click();
  await dialog.waitFor({ state: 'detached' });
  await cluster.run(20_000);
  for (const host of ['host-3', 'host-4']) cluster.machine(host).crash();
  await cluster.run(15_000);
  await tour.open('/');
  await page.getByText('Site lost', { exact: true }).waitFor();
  await tour.inspect('lost-site', '/');
  expect(tour.problems).toEqual([]);
});
