// Chromium recovers the VMs whose votes are lost. The replies of the API are made up.
// @coveredBy test/machine/cli/recover-all.test.ts

import { expect, it } from 'vitest';
import { bareWebUi } from './support/bare-web-ui.ts';
import { violations } from './support/browser.ts';

it('shows the plan, asks for consent, and reports each VM', { timeout: 600_000 }, async () => {
  const page = await bareWebUi('/storage');
  const requests: unknown[] = [];
  await page.route('**/v1/cluster/recover', (route) => {
    const body = route.request().postDataJSON() as { dryRun?: boolean };
    requests.push(body);
    const outcome = body.dryRun ? 'recoverable' : 'recovered';
    const vms = [
      { vm: '1', name: 'db', newName: 'db-recovered', outcome: 'failed', error: 'No data' },
      { vm: '2', name: 'web', newName: 'web-recovered', outcome, error: null },
    ].map((one) => ({ ...one, notes: [] }));
    return route.fulfill({ json: { id: 't', state: 'succeeded', error: null, result: { vms } } });
  });
  await page.goto(`${page.url()}?recoverAll=yes`);
  await page.getByRole('row', { name: 'web web-recovered recoverable' }).waitFor();
  expect(await violations(page)).toEqual([]);
  await page.getByLabel('I accept that the copies may lack writes').check();
  await page.getByRole('button', { name: 'Recover', exact: true }).click();
  await page.getByText('Recovered 1 of 2 VMs').waitFor();
  await page.getByText('db: No data.').waitFor();
  expect(requests).toEqual([{ dryRun: true }, { acceptDataLoss: true }]);
});
