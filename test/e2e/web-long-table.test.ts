// A table that may have thousands of rows draws only its first ones, until the user asks for all.
//
// @longRun

import { expect, it } from 'vitest';
import { simulatedUi } from './support/simulated-ui.ts';

it('shows the first 100 VMs of the availability report, and all on request', async () => {
  const ui = await simulatedUi();
  const times = { upMs: 1000, unplannedMs: 0, plannedMs: 0, offMs: 0, unknownMs: 0 };
  const row = { ...times, isRemoved: false, uptimePercent: 100, causes: [] };
  const vms = Array.from({ length: 150 }, (_, n) => ({ ...row, vm: `id${n}`, name: `vm${n}` }));
  const json = { since: 0, until: 1000, vms, gaps: [] };
  await ui.page.route('**/v1/availability*', (route) => route.fulfill({ json }));
  await ui.begin('root', '/availability');
  await ui.see('Total of 150 VMs');
  expect(await ui.page.locator('tbody tr').count()).toBe(100);
  await ui.click('Show all 150');
  await ui.see('vm149');
  expect(await ui.page.locator('tbody tr').count()).toBe(150);
});
