// Visits every page and tab as a viewer of the cluster and as the operator of a project, in the dark theme and with the
// keyboard, on a cluster with a dead host. Changes never reach the cluster: the route table judges them.
// PAGES=REGEX limits the walk to matching paths, and PICTURES=FOLDER keeps a picture of each page.
//
// @longRun

import { join } from 'node:path';
import type { Request } from 'playwright-core';
import { expect, it } from 'vitest';
import { routeList } from '../../src/api/routes/route-list.ts';
import { VirtualHistoryFiles } from '../../src/simulator/world/disk/history-files.ts';
import { password } from '../machine/cli/access/remote-host.ts';
import { Cluster, GiB } from '../support/cluster.ts';
import { addLibraryImage } from '../support/library-image.ts';
import { violations } from './support/browser.ts';
import { hasFocus, keyboardFlaws, markClickListeners } from './support/keyboard.ts';
import { simulatedUi } from './support/simulated-ui.ts';
import { pagePaths } from './support/web-pages.ts';

type Ui = Awaited<ReturnType<typeof simulatedUi>>;
type Route = (typeof routeList)[number];

const { PAGES: wanted = '', PICTURES: pictures } = process.env;
const samples = {
  vm: 'web',
  host: 'host-3',
  group: 'http',
  share: 'files',
  network: 'inner',
};
const addresses = pagePaths(samples);
const questions = /\/(what-if|plan|conversions|browser-session)$/;
const noAccess = /Needs the \w+ role/;
const rawText = /\bundefined\b|\bNaN\b|\bnull\b|\[object |Invalid Date|\s[0-9a-f]{32}\b|\bbin:/;

const roles = {
  viewer: { user: 'vera', hidden: null, may: ({ role }: Route) => role === 'viewer' },
  operator: { user: 'ann', hidden: /secret-/, may: ({ members }: Route) => members !== undefined },
};
type Role = (typeof roles)[keyof typeof roles];

async function estate(): Promise<Ui> {
  const cluster = new Cluster({ hosts: 4, diskBytes: 256 * GiB });
  for (const { virtual } of cluster.machines) virtual.history = new VirtualHistoryFiles();
  cluster.allowViolation('removed-by-user'); // it knows only the requests of scenarios
  const ui = await simulatedUi(cluster);
  const run = async (line: string) => expect(await ui.run(line), line).toMatchObject({ status: 0 });
  await addLibraryImage(cluster);
  await ui.access.users.create({ name: 'vera', role: 'viewer', password });
  const { address } = cluster.machine('host-1').virtual.passthrough.add('usb');
  for (const [project, prefix] of Object.entries({ shop: '', 'secret-team': 'secret-' })) {
    await ui.runVm(`${prefix}web`, 'host-3', { project, tags: [`${prefix}prod`] });
    for (const name of ['db', 'old']) await ui.addVm(prefix + name, { project });
    for (const line of [
      `snapshot create ${prefix}web first`,
      `backup create ${prefix}db --to nas`,
      `backup schedule set ${prefix}db --calendar daily --to nas`,
      `vm remove ${prefix}old --yes`,
      `firewall create ${prefix}http --project ${project}`,
      `firewall add-rule ${prefix}http in allow tcp 80`,
      `private-network create ${prefix}inner --project ${project}`,
      `pool create ${prefix}dongle --usb`,
    ])
      await run(line);
  }
  for (const line of [
    'firewall create base',
    'firewall add-rule base in allow icmp',
    `pool add dongle host-1 ${address}`,
    'project set shop --pools dongle --cpus 16 --memory 8G',
    'vm set db --add-nic bridge=br0,vlan=20',
    'share create files --size 64MiB --memory 96MiB --nic bridge=br0,vlan=20 --ip 192.0.2.5/24 --project shop --no-wait',
    'backup job set nightly --calendar 02:30 --to nas --tag secret-prod',
    'vm migrate web --to host-2',
    'vm migrate web --to host-3',
  ])
    await run(line);
  await ui.crash('host-3');
  await cluster.run(30_000);
  return ui;
}

function routeOf(request: Request): Route | undefined {
  const { pathname } = new URL(request.url());
  return routeList
    .filter(({ method }) => method === request.method())
    .toSorted((a, b) => a.url.split(':').length - b.url.split(':').length)
    .find(({ url }) => new RegExp(`^${url.replace(/:\w+/g, '[^/]+')}$`).test(pathname));
}

class Walk {
  readonly flaws = new Set<string>();
  readonly #ui: Ui;
  readonly #role: Role;
  readonly #pressed = new Set<string>();
  readonly #pending = new Set<Request>();
  #place = 'login';

  constructor(ui: Ui, role: Role) {
    this.#ui = ui;
    this.#role = role;
  }

  async begin(): Promise<void> {
    const { page } = this.#ui;
    await markClickListeners(page);
    await page.emulateMedia({ colorScheme: 'dark' });
    await page.clock.setSystemTime(this.#ui.cluster.machines[0].virtual.wallTimeMs);
    await this.#ui.begin(this.#role.user);
    page.on('pageerror', ({ message }) => this.#flaw(message));
    page.on('request', (it) => routeOf(it) && !/stream/.test(it.url()) && this.#pending.add(it));
    page.on('requestfinished', (it) => this.#pending.delete(it));
    page.on('requestfailed', (it) => this.#pending.delete(it));
    page.on('response', (it) => {
      // What a button asks may be refused for the state of the cluster, but never for the role.
      const isFair = this.#place.includes(',') && [400, 409].includes(it.status());
      if (it.status() >= 400 && !isFair)
        this.#flaw(`${routeOf(it.request())?.key ?? it.url()} answers ${it.status()}`);
    });
    await page.route('**/v1/**', (held) => {
      const request = held.request();
      const isQuestion =
        questions.test(request.url()) || request.postData()?.includes('"dryRun":true');
      if (request.method() === 'GET' || isQuestion) return held.continue();
      const route = routeOf(request) as Route;
      if (route.role !== 'anyone' && !this.#role.may(route)) this.#flaw(`it calls ${route.key}`);
      return held.fulfill({ status: 409, json: { code: 'conflict', message: 'No', todo: '' } });
    });
  }

  /** Returns the paths that the page links to. */
  async visit(path: string, isLinked: boolean): Promise<string[]> {
    const { page } = this.#ui;
    this.#place = path;
    await page.clock.setSystemTime(this.#ui.cluster.machines[0].virtual.wallTimeMs);
    await this.#ui.go(path).catch(() => this.#flaw('it does not load'));
    await this.#settle();
    const links = await page
      .locator('a[href^="/"]:not([download], [href^="/manual"])')
      .evaluateAll((all) => all.map((link) => link.getAttribute('href').replace(/[?#].*/, '')));
    if (!new RegExp(wanted).test(path)) return links;
    const text = await this.#read('main');
    if (isLinked && noAccess.test(text)) this.#flaw('a link leads to this refusal');
    const file = `${this.#role.user}${path.replaceAll('/', '_')}.png`;
    if (pictures) await page.screenshot({ path: join(pictures, file), fullPage: true });
    if (!text.includes('host-3 is down')) this.#flaw('it does not say that a host is down');
    for (const flaw of await violations(page)) this.#flaw(flaw);
    for (const flaw of await keyboardFlaws(page)) this.#flaw(flaw);
    await this.#pressButtons(path);
    return links;
  }

  async #read(selector: string): Promise<string> {
    const text = await this.#ui.page.locator(selector).last().innerText();
    for (const line of text.split('\n')) {
      if (this.#role.hidden?.test(line)) this.#flaw(`it shows another project: ${line}`);
      if (rawText.test(line)) this.#flaw(`it shows a raw value: ${line}`);
      if (/(^|\s)--[a-z]/.test(line) && !/holdfast /.test(line)) this.#flaw(`a flag: ${line}`);
    }
    return text;
  }

  async #pressButtons(path: string): Promise<void> {
    const { page } = this.#ui;
    const buttons = page.locator('main button.button[type=button][aria-disabled=false]:visible');
    const names = () =>
      buttons.evaluateAll((all) => all.map((it) => it.ariaLabel ?? it.textContent.trim()));
    for (const [index, name] of (await names()).entries()) {
      const key = `${path.split('/')[1]} ${name}`;
      if (this.#pressed.has(key) || (await names())[index] !== name) continue;
      this.#pressed.add(key);
      this.#place = `${path}, ${name}`;
      await buttons.nth(index).press('Enter');
      await this.#settle();
      if ((await this.#ui.dialog.count()) > 0) {
        await this.#tryDialog();
        if (!(await hasFocus(buttons.nth(index)))) this.#flaw('the focus does not return');
      }
      await page.evaluate(
        'for (const it of document.querySelectorAll(".toast > button")) it.click()',
      );
      if (new URL(page.url()).pathname !== path) await this.#ui.go(path);
    }
  }

  async #tryDialog(): Promise<void> {
    const { page, dialog } = this.#ui;
    if (noAccess.test(await this.#read('dialog[open]'))) this.#flaw('its dialog is a refusal');
    if ((await dialog.locator(':focus:not(.dialog-body:has(input))').count()) === 0)
      this.#flaw('no control of its dialog has the focus');
    for (const flaw of await violations(page)) this.#flaw(flaw);
    const file = `dialog-${this.#role.user}${this.#place.replace(/\W+/g, '_')}.png`;
    if (pictures) await dialog.screenshot({ path: join(pictures, file) });
    await dialog.evaluate((element) => {
      const form = element.querySelector('form');
      form.noValidate = true;
      if (form.querySelector('[type=submit]')) form.requestSubmit();
    });
    await this.#settle();
    for (let open = await page.locator('dialog[open]').count(); open > 0; open--)
      await page.keyboard.press('Escape');
    await dialog.waitFor({ state: 'detached' });
  }

  /** Waits for the page's requests, and for those that their replies lead to. */
  async #settle(): Promise<void> {
    do {
      await expect.poll(() => this.#pending.size, { timeout: 60_000, interval: 20 }).toBe(0);
      await this.#ui.page.evaluate(
        'new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(() => setTimeout(done))))',
      );
    } while (this.#pending.size > 0);
    await this.#ui.page.locator('.loading').first().waitFor({ state: 'detached' });
  }

  #flaw(text: string): void {
    this.flaws.add(`${this.#place}: ${text}`);
  }
}

/** Pages that differ only in their VM or host count as one, except for the samples. */
const isRepetition = (path: string) =>
  /^\/(vms|hosts)\/(?!web|host-[13]$|db(\/hardware)?$)|\/secret-/.test(path);

it.for(Object.keys(roles))('suits the %s on every page', { timeout: 1_800_000 }, async (name) => {
  const walk = new Walk(await estate(), roles[name]);
  await walk.begin();
  const linked = new Set(['/vms']);
  for (const path of linked) {
    for (const link of await walk.visit(path, true)) if (!isRepetition(link)) linked.add(link);
  }
  for (const path of new Set([...addresses, '/vms/web/console', '/vms/web/agent']).difference(
    linked,
  ))
    await walk.visit(path, false);
  expect([...walk.flaws]).toEqual([]);
  expect(linked.size).toBeGreaterThan(25);
});
