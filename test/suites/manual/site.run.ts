// The manual's site in Chromium, as a real daemon serves it.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { BrowserContext, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, beforeEach, expect, it } from 'vitest';
import { pageTargets, problemTargets, urlOf } from '../../../web/src/manual/targets.ts';
import { launchBrowser, violations } from '../../e2e/support/browser.ts';
import { patienceMs, RealCluster, withProcessGuests } from '../../e2e/support/real-cluster.ts';
import { questions } from './questions.ts';

const root = join(import.meta.dirname, '../../..');
const cluster = new RealCluster();
let origin: string;
let context: BrowserContext;
let ui: Page;
let page: Page;
/** Requests to other origins, failed requests and errors, in the pages of the manual. */
let faults: string[];

beforeAll(async () => {
  await cluster.start(1, withProcessGuests);
  const { url } = await cluster.json<{ url: string }>('host-1', 'ui', '--enable');
  origin = new URL(url).origin;
  context = await (await launchBrowser()).newContext();
  context.setDefaultTimeout(patienceMs);
  ui = await context.newPage();
  await ui.goto(url);
  await ui.getByRole('heading', { name: 'Overview' }).waitFor();
});

afterAll(async () => {
  await context?.browser()?.close();
  await cluster.end();
});

beforeEach(async () => {
  faults = [];
  page = await context.newPage();
  page.on('request', (request) => {
    if (![`${origin}/manual/`, 'file:'].some((start) => request.url().startsWith(start)))
      faults.push(request.url());
  });
  page.on('pageerror', (error) => faults.push(error.message));
  // The browser reports here what the content security policy has blocked, and each failed request.
  page.on('console', (message) => message.type() === 'error' && faults.push(message.text()));
});

afterEach(async () => {
  await page.close();
  expect(faults).toEqual([]);
});

const open = (path: string) => page.goto(`${origin}/manual/${path}`);

async function ask(question: string): Promise<string[]> {
  await page.getByRole('searchbox').fill(question);
  await page.keyboard.press('Enter');
  await page.getByRole('status').getByText(question).waitFor();
  return page
    .locator('.hits a')
    .evaluateAll((links) => links.map((link) => link.getAttribute('href')));
}

it.each(Object.entries(questions))('answers "%s" within three hits', async (question, answers) => {
  await open('');
  const hits = (await ask(question)).slice(0, 3);
  const isAnswer = (hit: string) =>
    answers.some((answer) => hit === answer || hit.startsWith(`${answer}#`));
  expect(hits.some(isAnswer), hits.join(', ')).toBe(true);
});

it('returns from a hit to the hits, and shows a question as text', async () => {
  await open('operating/vms.html');
  expect(await ask('<zzzz>')).toEqual([]);
  await page.getByRole('searchbox').fill('z'.repeat(70_000));
  const hits = await ask('snapshots');
  await page.locator('.hits a').first().click();
  await page.waitForURL(`${origin}/manual/${hits[0]}`);
  await page.goBack();
  await page.getByRole('status').getByText('snapshots').waitFor();
});

it('leaves the internals out', () => {
  expect(readdirSync(join(root, 'dist/manual'))).not.toContain('internals');
});

it('draws every diagram', async () => {
  const counts = readdirSync(join(root, 'docs'), { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.md') && !file.startsWith('internals/'))
    .map(
      (file) =>
        [
          file,
          readFileSync(join(root, 'docs', file), 'utf8').split('```mermaid').length - 1,
        ] as const,
    )
    .filter(([, count]) => count > 0);
  expect(counts.length).toBeGreaterThan(0);
  for (const [file, count] of counts) {
    await page.goto(origin + urlOf(file));
    const drawn = page.locator('.mermaid > svg[aria-roledescription]');
    await drawn.nth(count - 1).waitFor();
    expect(await drawn.locator('.error-text').count(), file).toBe(0);
  }
});

it('has the headings of the table of contents as its menu', async () => {
  await open('');
  expect(await page.locator('.menu summary').allInnerTexts()).toEqual(
    await page.locator('main h2').allInnerTexts(),
  );
  await page.locator('main a[href="operating/undo.html"]').first().click();
  await page.locator('.menu [aria-current]:visible').waitFor();
});

it("gives its pages no access to the web UI's origin", async () => {
  await open('');
  expect(await page.evaluate('origin')).toBe('null');
  await expect(page.evaluate('localStorage')).rejects.toThrow('sandboxed');
  const readSession = 'fetch("/v1/browser-session").then((reply) => reply.status)';
  expect(await ui.evaluate(readSession)).toBe(200);
  await expect(page.evaluate(readSession)).rejects.toThrow('Failed to fetch');
  await expect.poll(() => faults.splice(0).join()).toContain('Content Security Policy');
});

it('opens from a page of the web UI, and from a problem', async () => {
  async function follow(title: string): Promise<string> {
    const [opened] = await Promise.all([
      context.waitForEvent('page'),
      ui.getByTitle(title).first().click(),
    ]);
    await opened.locator('main h1').waitFor();
    await opened.close();
    return opened.url();
  }
  await cluster.ask('host-1', 'ha', 'disarm');
  await ui
    .getByText(/disarmed/)
    .first()
    .waitFor();
  expect(await follow('Read about this problem')).toBe(
    origin + urlOf(problemTargets['ha-disarmed']),
  );
  await ui.getByRole('link', { name: 'Recycle bin' }).click();
  await ui.getByRole('heading', { name: 'Recycle bin', level: 1 }).waitFor();
  expect(await follow('Read about this page')).toBe(`${origin}/manual/operating/undo.html`);
});

it('has the anchors to which the web UI links', () => {
  const missing = [...Object.values(pageTargets), ...Object.values(problemTargets)].filter(
    (target) => {
      const [file = '', anchor] = urlOf(target).split('#');
      return !readFileSync(join(root, 'dist', file), 'utf8').includes(
        anchor ? ` id="${anchor}"` : '<h1',
      );
    },
  );
  expect(missing).toEqual([]);
});

it.each([
  ['light', 1400],
  ['dark', 390],
] as const)(
  'is accessible in the %s scheme, and fits into %i pixels',
  async (colorScheme, width) => {
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize({ width, height: 800 });
    for (const path of [
      '',
      'operating/web-ui.html',
      'operating/hosts.html',
      'search.html?q=backup',
    ]) {
      await open(path);
      expect(await page.evaluate('document.documentElement.scrollWidth <= innerWidth'), path).toBe(
        true,
      );
      expect(faults, path).toEqual([]);
      expect(await violations(page), path).toEqual([]);
      // axe itself tries to fetch the style sheet.
      faults = [];
    }
  },
);

it('prints whole lines on white paper, also from the dark scheme', async () => {
  await page.emulateMedia({ media: 'print', colorScheme: 'dark' });
  await page.setViewportSize({ width: 700, height: 1000 });
  for (const path of ['getting-started.html', 'operating/backup.html', 'concepts.html']) {
    await open(path);
    const cut = await page
      .locator('pre, .table')
      .evaluateAll((blocks) =>
        blocks.filter((it) => it.scrollWidth > it.clientWidth).map((it) => it.textContent),
      );
    expect(cut, path).toEqual([]);
    expect(await page.evaluate('getComputedStyle(document.body).backgroundColor')).toBe(
      'rgb(255, 255, 255)',
    );
  }
});

it('can be searched in its folder, without a daemon', async () => {
  await page.goto(pathToFileURL(join(root, 'dist/manual/index.html')).href);
  expect(await ask('replace a drive')).toContain('operating/devices.html#replace-a-drive');
});
