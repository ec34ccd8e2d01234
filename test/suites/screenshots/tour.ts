// Opens pages of the web UI, takes their pictures, and collects their flaws.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Page } from 'playwright-core';
import { expect, onTestFinished } from 'vitest';
import { launchBrowser, violations } from '../../e2e/support/browser.ts';
import { password as hostPassword, remoteHost } from '../../machine/cli/access/remote-host.ts';
import type { Served } from '../../machine/cli/served-cluster.ts';
import type { Cluster } from '../../support/cluster.ts';
import { doomed, password } from './estate.ts';

const root = join(import.meta.dirname, '../../..');
export const pictures = join(root, 'build/screenshots');
const wanted = new RegExp(process.env['PAGES'] ?? '');
export const sizes = { wide: { width: 1280, height: 800 }, narrow: { width: 390, height: 844 } };
export const desktop = { width: 1440, height: 900 };
const maxHeight = 2400;
/** Each differs from the one before in one respect. Axe is slow, and two runs cover both themes and both widths. */
const views = [
  { size: 'wide', theme: 'dark', hasAxe: true },
  { size: 'narrow', theme: 'dark', hasAxe: false },
  { size: 'narrow', theme: 'light', hasAxe: true },
  { size: 'wide', theme: 'light', hasAxe: false },
] as const;
const readmePictures = { '/': 'overview', [`/vms/${doomed.vm}/timeline`]: 'timeline' };

/** The keys of `pages` in routes.ts, such as `/vms/:vm/:tab?`. */
const routes = [
  ...readFileSync(join(root, 'web/src/app/routes.ts'), 'utf8').matchAll(/^ {2}'(\/[^']*)':/gm),
].map(([, route]) => route as string);

export class Tour {
  readonly problems: string[] = [];
  readonly #page: Page;
  #shown = 'login';

  constructor(page: Page) {
    this.#page = page;
    page.on('pageerror', ({ message }) => this.problems.push(`${this.#shown}: ${message}`));
  }

  /** Each route, and then the tabs that its page links to. */
  async visitAll(state: string): Promise<void> {
    const paths = new Set(
      routes.map((route) =>
        route
          .replace(/\/:\w+\?/, '')
          .replace(':vm', doomed.vm)
          .replace(':host', doomed.host)
          .replace(':group', 'database'),
      ),
    );
    for (const path of paths) {
      await this.open(path);
      for (const tab of await this.#page.locator('.tabs a').all())
        paths.add((await tab.getAttribute('href')) as string);
      if (wanted.test(path)) await this.inspect(state, path);
    }
  }

  /** Without loading the application again. */
  async open(path: string): Promise<void> {
    this.#shown = path;
    await this.#page.evaluate(`{
      document.title = '';
      history.pushState(null, '', '/nowhere');
      dispatchEvent(new PopStateEvent('popstate'));
    }`);
    await expect.poll(() => this.#page.title(), { timeout: 60_000 }).toMatch(/^Not found/);
    await this.#page.evaluate(`{
      history.replaceState(null, '', ${JSON.stringify(path)});
      dispatchEvent(new PopStateEvent('popstate'));
    }`);
    await expect.poll(() => this.#page.title(), { timeout: 60_000 }).not.toMatch(/^Not found/);
    await this.#loaded();
  }

  /** `what` is the page's path, or a name for what lies over it. */
  async inspect(state: string, what: string, windows = sizes): Promise<void> {
    const page = this.#page;
    const name = what === '/' ? 'overview' : what.replace(/^\//, '').replaceAll('/', '-');
    for (const { size, theme, hasAxe } of views) {
      const file = `${state}/${name}.${size}-${theme}`;
      await page.setViewportSize(windows[size]);
      await page.emulateMedia({ colorScheme: theme });
      await this.#loaded();
      const [width, height] = await page.evaluate<[number, number]>(
        '[document.documentElement.scrollWidth, document.documentElement.scrollHeight]',
      );
      const clip = { x: 0, y: 0, width, height: Math.min(height, maxHeight) };
      const area = what.startsWith('/') &&
        height > windows[size].height && { fullPage: true, clip };
      await page.screenshot({ path: join(pictures, `${file}.png`), ...area });
      const found = hasAxe ? await violations(page) : [];
      if (width > windows[size].width) found.push(`it is ${width} pixels wide`);
      this.problems.push(...found.map((problem) => `${file}: ${problem}`));
    }
    if (state !== 'dead-host' || !(what in readmePictures)) return;
    await page.setViewportSize(desktop);
    await this.#loaded();
    await page.screenshot({ path: join(pictures, `${readmePictures[what]}.png`) });
  }

  /** Also lets charts follow a new width. */
  async #loaded(): Promise<void> {
    await this.#page.locator('.loading').first().waitFor({ state: 'detached' });
    await this.#page.evaluate(
      'new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))',
    );
  }
}

export async function logIn(page: Page, user: string, secret = password): Promise<void> {
  // The page of events, which a logout may still show, has a field User too.
  await page.getByLabel('Password').waitFor();
  await page.getByLabel('User', { exact: true }).fill(user);
  await page.getByLabel('Password').fill(secret);
  await page.keyboard.press('Enter');
  await page.getByRole('button', { name: 'Log out' }).waitFor();
}

export async function beginTour() {
  const browser = await launchBrowser();
  onTestFinished(() => browser.close());
  const page = await browser.newPage({ viewport: sizes.wide, reducedMotion: 'reduce' });
  page.setDefaultTimeout(120_000);
  const click = (name: string) => page.getByRole('button', { name }).last().click();
  return { page, tour: new Tour(page), dialog: page.getByRole('dialog'), click };
}

export async function simulatedTour(
  cluster: Cluster,
  path: string,
  prepare?: (host: Served) => Promise<void>,
) {
  const { host, url, access } = await remoteHost({ cluster, webFolder: join(root, 'dist/web') });
  await prepare?.(host);
  await access.users.create({ name: 'alice', role: 'admin', password: hostPassword });
  const begun = await beginTour();
  await begun.page.goto(`${url}${path}`);
  await logIn(begun.page, 'alice', hostPassword);
  return begun;
}
