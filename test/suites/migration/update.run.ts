// `cluster update` from the web UI, on real daemons with a QEMU guest. The hosts of a lab cannot reboot.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { bridgedLab } from '../../e2e/support/bridged-lab.ts';
import { launchBrowser, violations } from '../../e2e/support/browser.ts';

it('shows the plan, a failure and its output, and resumes', { timeout: 600_000 }, async ({
  signal,
}) => {
  const { cluster, holdfast } = await bridgedLab(signal, { ui: true });
  const [first, second] = cluster.hosts;
  const script = (host, line: string) =>
    writeFileSync(join(host.folder, 'update.sh'), `#!/bin/sh\n${line}\n`, { mode: 0o700 });
  for (const host of cluster.hosts) script(host, host === second ? 'echo "<b>no</b>"; exit 9' : '');
  await holdfast(first, 'vm', 'create', 'web', '--memory', '96MiB', '--disk', '8MiB');
  await holdfast(first, 'vm', 'start', 'web', '--on', second.name);

  const browser = await launchBrowser();
  onTestFinished(() => browser.close());
  const page = await browser.newPage({ reducedMotion: 'reduce' });
  page.setDefaultTimeout(180_000);
  const button = (name: string) => page.getByRole('button', { name, exact: true });
  async function see(text: string): Promise<void> {
    await page.getByText(text).first().waitFor();
    expect.soft(await violations(page)).toEqual([]);
  }
  await page.goto((await holdfast(first, 'ui')).trim());
  await page.getByRole('link', { name: 'Hosts', exact: true }).first().click();
  await page.getByRole('link', { name: 'Updates' }).click();
  await button('Update the cluster').click();
  await page.getByLabel('Reboot', { exact: true }).selectOption('never');
  await see('for 1 VM');
  await button('Begin the update').click();
  await see('exited with status 9');
  await page.getByRole('row', { name: second.name }).getByRole('button').click();
  await see('<b>no</b>');
  await page.keyboard.press('Escape');

  script(second, '');
  await button('Resume').click();
  await page.getByRole('dialog').getByRole('button', { name: 'Resume' }).click();
  await see('Done: 3 of 3 hosts');
  expect(await cluster.client.vm('web')).toMatchObject({ host: second.name, power: 'running' });
});
