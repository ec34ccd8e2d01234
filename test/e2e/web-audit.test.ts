// What an auditor does in the web UI, in Chromium and on a simulated cluster.
//
// @coveredBy test/machine/cli/csv.test.ts

import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, it, onTestFinished } from 'vitest';
import { password } from '../machine/cli/access/remote-host.ts';
import { twoProjects } from '../machine/cli/projects/two-projects.ts';
import { launchBrowser, violations } from './support/browser.ts';
import { patienceMs } from './support/real-cluster.ts';

it("downloads the VMs and a user's events, and sets how long audit records stay", async () => {
  const { access, url, addVm, ann, run } = await twoProjects(
    join(import.meta.dirname, '../../dist/web'),
  );
  await access.users.create({ name: 'root', role: 'admin', password });
  await addVm('web', { project: 'shop', description: '=größe' });
  await ann('PATCH /v1/vms/web', { tags: ['prod'] });
  const browser = await launchBrowser();
  onTestFinished(() => browser.close());
  const page = await browser.newPage({ reducedMotion: 'reduce' });
  page.setDefaultTimeout(patienceMs);
  const click = (name: string) => page.getByRole('button', { name, exact: true }).click();
  async function download(): Promise<string> {
    const [file] = await Promise.all([page.waitForEvent('download'), click('Download CSV')]);
    return text(await file.createReadStream());
  }

  await page.goto(`${url}/vms`);
  await page.getByLabel('User', { exact: true }).fill('root');
  await page.getByLabel('Password').fill(password);
  await page.keyboard.press('Enter');
  expect(await download()).toMatch(/^NAME,PROJECT,.*\nweb,shop,.*,prod,'=größe\n$/);

  await page.goto(`${url}/events`);
  await page.getByRole('searchbox', { name: 'User' }).fill('ann');
  await page.waitForURL(/user=ann/);
  const { out } = await run('events --user ann -o csv');
  expect(out).toContain('PATCH /v1/vms/web');
  expect(`\ufeff${await download()}`).toBe(out);

  await click('Audit log: 365 days');
  await page.getByLabel('Keep audit records for').fill('100');
  await page.getByText('are deleted').waitFor();
  await click('Save');
  await page.getByRole('button', { name: 'Audit log: 100 days' }).waitFor();
  expect(await violations(page)).toEqual([]);
});
