// The simulator page runs a scenario in Chromium and plays it.
// @longRun

import { expect, it } from 'vitest';
import { bareWebUi } from './support/bare-web-ui.ts';

const scenario = `name: A host dies
duration: 15s
cluster: { hosts: 3 }
vms: [{ name: web, on: h3 }]
steps: [{ at: 2s, crash: h3 }]
expect: [{ at: 14s, vm: web, state: running, on: [h1, h2] }]`;

it('plays an edited scenario on the cluster picture', async () => {
  const page = await bareWebUi('/simulator?scenario=3-failover-guest-dies');
  const button = (name: string) => page.getByRole('button', { name, exact: true });
  const run = async (text: string) => {
    await page.getByLabel('Scenario file').fill(text);
    await button('Run').click();
  };

  await button('Edit').click();
  await run(scenario.replace('crash: h3', 'crash: h9'));
  await page.getByText(/^line 5: .*h9/).waitFor();
  await run(scenario);
  await page.getByText('All 3 hosts are connected').first().waitFor();
  expect(await page.locator('.card-header .badge').innerText()).toBe('Passed');

  await page.getByLabel('Speed').selectOption('16');
  await button('Play').click();
  await page.locator('.sim-clock', { hasText: '15.0 s' }).waitFor();
  await button('Show as a table').click();
  await page.getByRole('row', { name: /^h3 Down/ }).waitFor();
  await page.getByRole('row', { name: /^h[12] .* web$/ }).waitFor();
  expect(await page.locator('.sim-log').innerText()).toContain('h3 loses its power');

  await page.getByRole('slider', { name: 'Time' }).fill('1000');
  await page.getByRole('row', { name: /^h3 Connected .* web$/ }).waitFor();
});
