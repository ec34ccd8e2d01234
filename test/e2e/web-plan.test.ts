// Chromium plans a move from an RVTools export, under the web UI's security policy.
// @coveredBy test/machine/cli/import/rvtools.test.ts

import { expect, it } from 'vitest';
import { exampleSheets, workbookOf } from '../support/import/rvtools.ts';
import { bareWebUi } from './support/bare-web-ui.ts';
import { violations } from './support/browser.ts';

it('sizes and rehearses a cluster for an export', { timeout: 600_000 }, async () => {
  const page = await bareWebUi('/import/plan');
  const see = (text: string | RegExp) => page.getByText(text).first().waitFor();
  const click = (name: string | RegExp) => page.getByRole('button', { name }).click();
  const choose = (...files: (readonly [string, Buffer])[]) =>
    page
      .getByLabel('RVTools export')
      .setInputFiles(
        files.map(([name, buffer]) => ({ name, buffer, mimeType: 'application/octet-stream' })),
      );
  const sheets = exampleSheets();

  await choose(
    ...Object.entries(sheets).map(([name, text]) => [`${name}.csv`, Buffer.from(text)] as const),
  );
  await see('archive (Hard disk 2)');
  const many = Array.from({ length: 3000 }, (_, at) => `vm${at},1,1024`);
  await choose(['vInfo.csv', Buffer.from(['VM,CPUs,Memory', ...many].join('\n'))]);
  await see('and 2992 more');
  await page.getByRole('group', { name: 'VMs of the export' }).press('End');
  await see('vm2999');
  await choose(['cut.xlsx', workbookOf(sheets).subarray(0, 900)]);
  await see('cut.xlsx is damaged');

  // The library would inflate parts of this size in workers of its own.
  const vInfo = sheets['vInfo']!.replace('archive', '<img src=x>');
  await choose(['export.xlsx', workbookOf({ ...sheets, vInfo }, { tail: ' '.repeat(2 ** 20) })]);
  await see('<img src=x> (Hard disk 2)');
  await page.getByLabel('Memory (GiB)').fill('128');
  await click('Size the cluster');
  await see('4 hosts survive the failure of any one.');
  await page.getByRole('row', { name: /^host:h\d .* Passed/ }).waitFor();
  expect(await violations(page)).toEqual([]);
  await click(/^Play host:/);
  await see('All 4 hosts are connected');
  expect(await page.locator('.card-header .badge').last().innerText()).toBe('Passed');
  await page.getByRole('slider', { name: 'Time' }).press('End');
  await click('Show as a table');
  await page.getByRole('row', { name: /^h\d Down/ }).waitFor();
  await see(/h\d loses its power/);

  await page.getByText('vSphere clusters: all').click();
  await page.getByLabel('Test', { exact: true }).check();
  await click('Size the cluster');
  await see('3 VMs, 1 running');
});
