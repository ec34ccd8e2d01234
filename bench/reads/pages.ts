// The pages of the web UI and their tabs, in Chromium. A call opens a page in the loaded application, and lasts until
// the page has all its replies and has drawn them.

import type { Browser, Request } from 'playwright-core';
import { pagePaths } from '../../test/e2e/support/web-pages.ts';
import { waitFor } from '../harness/processes.ts';
import { password } from '../stalls/samples.ts';
import type { Estate } from './estate.ts';
import type { Read } from './read.ts';

const endless = /\/history\/stream|follow=true/;
const nowhere = '/nowhere';
const isDrawn = `new Promise((resolve) => requestAnimationFrame(() => setTimeout(() =>
  resolve(document.querySelector('main h1') !== null && document.querySelector('.loading') === null))))`;

/** The tabs of a page follow only if the page has been called. */
export async function* readingPages(
  browser: Browser,
  { url, names }: Estate,
): AsyncGenerator<Read> {
  const page = await browser.newPage({ reducedMotion: 'reduce' });
  page.setDefaultTimeout(120_000);
  const pending = new Set<Request>();
  let serial = 0;
  page.on('request', (request) => {
    if (endless.test(request.url())) return;
    pending.add(request);
    serial += 1;
  });
  page.on('requestfinished', (request) => pending.delete(request));
  page.on('requestfailed', (request) => pending.delete(request));
  async function isComplete(): Promise<boolean> {
    const before = serial;
    if (pending.size > 0) return false;
    // A component sends its requests in the frame after it is drawn.
    return (
      (await page.evaluate<boolean>(isDrawn)) &&
      (await page.evaluate<boolean>(isDrawn)) &&
      serial === before
    );
  }
  async function open(path: string): Promise<void> {
    await page.evaluate(
      `history.pushState(null, '', ${JSON.stringify(path)}); dispatchEvent(new PopStateEvent('popstate'))`,
    );
    await waitFor(`${path} is complete`, isComplete, null, 10);
  }
  async function call(path: string): Promise<void> {
    if (path.includes(':')) throw new Error('not called: the estate has no such thing');
    await open(nowhere);
    await open(path);
    const said = await page.evaluate<string | undefined>(
      `document.querySelector('main [role=alert]')?.innerText`,
    );
    if (said) throw new Error(said);
  }

  await page.goto(url + nowhere);
  await page.getByLabel('User', { exact: true }).fill('root');
  await page.getByLabel('Password').fill(password);
  await page.getByLabel('Password').press('Enter');
  await page.getByRole('button', { name: 'Log out' }).waitFor();
  const paths = new Set(pagePaths(names));
  for (const path of paths) {
    yield { kind: 'page', name: path, call: () => call(path) };
    const tabs = `[...document.querySelectorAll('.tabs a')].map((tab) => tab.getAttribute('href'))`;
    for (const tab of await page.evaluate<string[]>(tabs)) paths.add(tab);
  }
}
