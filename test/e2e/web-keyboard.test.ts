// The main jobs in the web UI with the keyboard alone, as the operator of a project.
//
// @longRun

import type { Locator } from 'playwright-core';
import { expect, it } from 'vitest';
import { password } from '../machine/cli/access/remote-host.ts';
import { hasFocus, tabTo } from './support/keyboard.ts';
import { patienceMs } from './support/real-cluster.ts';
import { simulatedUi } from './support/simulated-ui.ts';

async function atKeyboard() {
  const ui = await simulatedUi();
  const { page, url } = ui;
  const expectFocus = (control: Locator) =>
    expect.poll(() => hasFocus(control), { timeout: patienceMs }).toBe(true);
  async function press(name: string, role: 'button' | 'link' = 'button'): Promise<void> {
    const within = (await ui.dialog.count()) > 0 ? ui.dialog : page.locator('main');
    await tabTo(within.getByRole(role, { name, exact: true }).first());
    await page.keyboard.press('Enter');
  }
  await page.goto(url);
  await expectFocus(page.getByLabel('User', { exact: true }));
  await page.keyboard.type('ann');
  await page.keyboard.press('Tab');
  await page.keyboard.type(`${password}\n`);
  await page.getByRole('heading', { name: 'VMs' }).waitFor();
  return { ...ui, keys: page.keyboard, main: page.locator('main'), expectFocus, press };
}

it('creates, starts, snapshots, backs up and removes a VM, and undoes that', async () => {
  const { page, dialog, main, keys, cluster, manager, see, press, expectFocus } =
    await atKeyboard();
  cluster.allowViolation('removed-by-user'); // it knows only the requests of scenarios
  async function powerOff(): Promise<void> {
    await press('Power off');
    await dialog.waitFor();
    await press('Power off');
    await page.getByRole('button', { name: 'Start', exact: true }).waitFor();
  }
  await press('Create VM');
  await expectFocus(dialog.getByLabel('Name', { exact: true }));
  await keys.type('web');
  await tabTo(dialog.getByLabel('Disk size (GiB)'));
  await keys.type('1');
  const network = dialog.getByLabel('Network card 1');
  expect(await network.innerText()).not.toContain('User-mode');
  await tabTo(network);
  await keys.type('Bridge br0');
  await see('Project shop may use br0:20-29.');
  await keys.press('Tab');
  await keys.type('20\n');
  await page.getByRole('heading', { name: 'web', level: 1 }).waitFor();
  await expectFocus(main);

  await powerOff();
  await press('Start');
  await see('Started web');
  await press('Snapshots', 'link');
  await press('Take snapshot');
  await expectFocus(dialog.getByLabel('Name', { exact: true }));
  await keys.type('first\n');
  await page.getByRole('cell', { name: 'first', exact: true }).waitFor();
  await press('Backups', 'link');
  await press('Back up now');
  await dialog.waitFor();
  await press('Back up');
  await dialog.waitFor({ state: 'detached' });
  await page
    .getByRole('button', { name: /^Restore/ })
    .first()
    .waitFor();

  await powerOff();
  await press('Remove');
  await dialog.waitFor();
  await keys.type('web\n');
  await page.getByRole('heading', { name: 'VMs' }).waitFor();
  await expectFocus(main);
  await keys.press('Tab');
  await keys.press('Enter');
  await expectFocus(page.getByRole('button', { name: 'Undo' }));
  await keys.press('Enter');
  await main.getByRole('link', { name: 'web', exact: true }).waitFor();
  await expectFocus(main);
  expect(manager.vm('web').power).toBe('off');
});

it('uses the menu, the search and a chart', async () => {
  const { page, main, keys, cluster, runVm, go, see, expectFocus } = await atKeyboard();
  await runVm('web', 'host-1', { project: 'shop' });
  await cluster.run(60_000);
  await page.clock.setSystemTime(cluster.machines[0].virtual.wallTimeMs);
  await keys.type('/web\n');
  await page.getByRole('heading', { name: 'web', level: 1 }).waitFor();
  await expectFocus(main);

  await tabTo(page.getByRole('img', { name: 'Disk load over time' }));
  await keys.press('ArrowLeft');
  const series = page.locator('.u-series', { hasText: 'Write' });
  await series.getByText('KiB/s').first().waitFor();
  await tabTo(series.getByRole('button', { name: /^Write/ }));
  await keys.press('Enter');
  await series.and(page.locator('.u-off')).waitFor();

  await page.setViewportSize({ width: 390, height: 844 });
  const [menu, tasks] = [
    page.getByRole('button', { name: 'Menu' }),
    page.getByRole('link', { name: 'Tasks' }),
  ];
  await menu.press('Enter');
  await tabTo(tasks);
  await keys.press('Escape');
  await tasks.waitFor({ state: 'hidden' });
  await expectFocus(menu);
  await keys.press('Enter');
  await tasks.press('Enter');
  await expectFocus(main);

  await go('/vms/gone');
  await see('There is no VM gone in your projects');
  await go('/vms/image%3Adebian');
  await see('No images for your projects');
});
