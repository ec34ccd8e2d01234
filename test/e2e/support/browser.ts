// Debian's Chromium, for the tests of the web UI.

import { execFileSync } from 'node:child_process';
import axe from 'axe-core';
import { type Browser, chromium, type Page } from 'playwright-core';
import { patienceMs } from './real-cluster.ts';

export function launchBrowser(): Promise<Browser> {
  const onPath = () =>
    execFileSync('sh', ['-c', 'command -v chromium'], { encoding: 'utf8' }).trim();
  return chromium.launch({
    executablePath: process.env['CHROMIUM'] ?? onPath(),
    args: ['--disable-gpu', '--disable-quic', '--ignore-certificate-errors'],
    timeout: patienceMs,
  });
}

/** What axe finds on the page, one line for each element. */
export async function violations(page: Page): Promise<string[]> {
  if (await page.evaluate('window.axe === undefined')) await page.evaluate(axe.source);
  const results: axe.AxeResults = await page.evaluate('axe.run({ resultTypes: ["violations"] })');
  return results.violations.flatMap(({ id, nodes }) =>
    nodes.map(({ html }) => `${id}: ${html.slice(0, 160)}`),
  );
}
