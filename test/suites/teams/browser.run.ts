// A user signs in through the provider at the cluster address, and works on while the host behind it loses power.

import { spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { chromium } from 'playwright-core';
import { expect, it, onTestFinished } from 'vitest';
import { segmentAddress } from '../../../src/lab/infra/guest-network.ts';
import { besideHosts } from '../../../src/lab/infra/namespaces.ts';
import { violations } from '../../e2e/support/browser.ts';
import { addressLab, clusterIp, clusterUrl, patiently } from './address-lab.ts';

async function pageOnClient(lab: string, folder: string) {
  const executablePath = `${folder}/chromium`;
  const command = [...besideHosts(lab), process.env['CHROMIUM'] ?? 'chromium'].join(' ');
  writeFileSync(executablePath, `#!/bin/sh\nexec ${command} "$@"\n`, { mode: 0o755 });
  const args = ['--disable-gpu', '--no-proxy-server', '--ignore-certificate-errors'];
  const browser = await chromium.launch({ executablePath, args });
  onTestFinished(() => browser.close());
  const page = await browser.newPage({ reducedMotion: 'reduce' });
  page.setDefaultTimeout(patiently.timeout);
  return page;
}

/** Resolves with the settings for single sign-on. The provider ends with the lab. */
async function providerOnClient(lab: string) {
  const script = [process.execPath, 'test/support/sso/provider-process.ts'];
  const [program, ...args] = [
    ...besideHosts(lab),
    ...script,
    segmentAddress(1),
    `${clusterUrl}/sso/callback`,
  ];
  const { stdout } = spawn(program, args, { stdio: ['pipe', 'pipe', 'inherit'] });
  for await (const line of createInterface(stdout))
    if (line.startsWith('{')) return JSON.parse(line);
  throw new Error('The provider has not started');
}

it('keeps a page and its console working when the holder loses power', async ({ signal }) => {
  const { cli, ip, cluster, folder, names, holderAfter } = await addressLab(signal);
  await cluster.client.call('PATCH /v1/sso', { body: await providerOnClient(cluster.lab.id) });
  await cli(`cluster address set ${clusterIp}/24`);
  const vmHost = names.at((await holderAfter(null)) === 'h3' ? 0 : -1);
  await cli('vm create web --memory 96M --disk 16M');
  await cli(`vm start web --on ${vmHost}`);

  const page = await pageOnClient(cluster.lab.id, folder);
  const click = (role: 'button' | 'link', name: string) =>
    page.getByRole(role, { name, exact: true }).click();
  await page.goto(`${clusterUrl}/vms/web/console`);
  await click('button', 'Use single sign-on');
  await page.getByLabel('Account').fill('alice');
  await click('button', 'Sign in');
  await page.getByText('sso:alice').waitFor();
  await page.getByText(`Connected on ${vmHost}`).waitFor();
  await page.evaluate('window.isSamePage = true');

  /** The guest's terminal echoes it. */
  const untilEchoed = async (word: string) => {
    await page.locator('.xterm').click();
    await expect
      .poll(
        async () => {
          const text = await page.locator('.xterm-rows').innerText();
          await page.keyboard.insertText(word);
          return text;
        },
        { ...patiently, interval: 500 },
      )
      .toContain(word);
  };
  await untilEchoed('before-the-cut');

  const holder = await holderAfter(null);
  const [stream, socket] = [
    page.waitForResponse('**/v1/history/stream'),
    page.waitForEvent('websocket'),
  ];
  await ip(holder, 'link set guests0 down');
  const cutAtMs = Date.now();
  await cluster.host(holder).crash();
  const next = await holderAfter(holder);
  const takenMs = Date.now() - cutAtMs;
  // Without a key press, which would reveal the dead socket.
  await Promise.all([stream, socket]);
  await untilEchoed('after-the-cut');
  console.log(`Address after ${takenMs} ms, console after ${Date.now() - cutAtMs} ms`);

  await click('link', 'Settings');
  await page.locator(`dt:text("Held by") + dd:text("${next}")`).waitFor();
  expect(await violations(page)).toEqual([]);
  await click('button', 'Set address');
  await page.getByLabel('Address', { exact: true }).fill('');
  await click('button', 'Remove');
  await expect.poll(() => cli('cluster address show', next), patiently).toContain('no address');
  expect(await page.evaluate('window.isSamePage')).toBe(true);
});
