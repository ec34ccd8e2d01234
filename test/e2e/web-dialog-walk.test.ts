// Opens every dialog that a button of a page, a tab or another dialog leads to, and checks what must hold for all of them.
//
// @longRun

import type { Locator, Route } from 'playwright-core';
import { expect, it } from 'vitest';
import { addLibraryImage } from '../support/library-image.ts';
import { simulatedUi } from './support/simulated-ui.ts';
import { pagePaths } from './support/web-pages.ts';

type Ui = Awaited<ReturnType<typeof simulatedUi>>;

const routes = pagePaths({ vm: 'web', host: 'host-2', group: 'base' });
const questions = /\/(what-if|plan|conversions|secrets|browser-session)$/;
const only = new RegExp(process.env['PAGES'] ?? '');

async function estate(): Promise<Ui> {
  const ui = await simulatedUi();
  ui.cluster.allowViolation('removed-by-user'); // it knows only the requests of scenarios
  await addLibraryImage(ui.cluster);
  await ui.runVm('web', 'host-1', { project: 'shop' });
  for (const name of ['db', 'old']) await ui.addVm(name);
  for (const line of ['snapshot create web first', 'backup create db --to nas', 'vm remove old'])
    await ui.run(line);
  await ui.run('disk add web 4MiB');
  await ui.run('firewall create base');
  await ui.begin('root');
  return ui;
}

async function* pages(ui: Ui): AsyncGenerator<string> {
  const paths = new Set([...routes, '/vms/db']);
  for (const path of paths) {
    await ui.go(path);
    if (path !== '/vms/db')
      for (const tab of await ui.page.locator('.tabs a').all())
        paths.add((await tab.getAttribute('href')) as string);
    if (only.test(path)) yield path;
  }
}

const settle = ({ page }: Ui) => page.waitForTimeout(300);
const loaded = ({ page }: Ui) =>
  page.locator('dialog .loading').first().waitFor({ state: 'detached' });
const titleOf = async ({ dialog }: Ui) =>
  (await dialog.count()) === 0 ? null : dialog.locator('h2').first().innerText();
const namesOf = (buttons: Locator): Promise<string[]> =>
  buttons.evaluateAll((all) => all.map((it) => it.ariaLabel ?? it.textContent.trim()));

interface Opener {
  readonly title: string;
  /** Closes all dialogs, and clicks the buttons that lead to this one. Resolves with whether it is open then. */
  open(): Promise<boolean>;
}

/** Each button once for each entry of the menu. Its dialog is not open yet. */
async function* openers(ui: Ui): AsyncGenerator<Opener> {
  const { page, dialog } = ui;
  const enabled = 'button.button[type=button][aria-disabled=false]';
  const [outer, inner] = [page.locator(`main ${enabled}`), dialog.locator(enabled)];
  const seen = new Set<string>(['Cancel', 'Close']);
  async function click(buttons: Locator, name: string): Promise<boolean> {
    const [index, before] = [(await namesOf(buttons)).indexOf(name), await titleOf(ui)];
    if (index < 0) return false;
    await buttons.nth(index).dispatchEvent('click');
    await settle(ui);
    await loaded(ui);
    return ![null, before].includes(await titleOf(ui));
  }
  for await (const path of pages(ui)) {
    async function reset(): Promise<void> {
      await page.evaluate(
        'for (const it of document.querySelectorAll("dialog[open]")) it.close(); for (const it of document.querySelectorAll(".toast > button")) it.click()',
      );
      if (new URL(page.url()).pathname !== path) await ui.go(path);
    }
    const unseen = (prefix: string, names: string[]) =>
      names.filter((name) => !seen.has(name) && seen.size < seen.add(`${prefix} ${name}`).size);
    // The buttons for several VMs appear with a selection.
    if (path === '/vms') await page.locator('main thead [type=checkbox]').check();
    for (const name of unseen(path.split('/')[1], await namesOf(outer))) {
      const open = () => reset().then(() => click(outer, name));
      const nested = (await open()) ? unseen(name, await namesOf(inner)) : null;
      if (nested === null) continue;
      yield { title: `${path}: ${name}`, open };
      for (const next of nested) {
        const openNext = async () => (await open()) && click(inner, next);
        yield { title: `${path}: ${name}: ${next}`, open: openNext };
      }
    }
    await reset();
  }
}

/** Fills the form until it can be sent. Resolves with the values of its fields. */
const fill = ({ dialog }: Ui, isOnlyRead = false) =>
  dialog.evaluate((element, isRead) => {
    const inputs = [...element.querySelectorAll('input, textarea')];
    for (const input of isRead ? [] : inputs) {
      const word = /^Type "?(.*?)"? to confirm/.exec(input.labels[0]?.textContent ?? '')?.[1];
      if (word === undefined && (!input.required || input.value !== '')) continue;
      if (input.type === 'file' || input.type === 'checkbox') continue;
      const sample = { number: input.min || '1', password: 'correct horse battery' }[input.type];
      input.value = word ?? sample ?? (input.pattern ? '/sample' : 'sample');
      input.dispatchEvent(new Event('input', { bubbles: true }));
    }
    return inputs.map(({ value }) => value);
  }, isOnlyRead);

const submitOf = ({ dialog }: Ui) => dialog.locator('[type=submit][aria-disabled=false]');

/** Passes on the requests that change nothing. */
const onChange = ({ page }: Ui, handle: (route: Route) => unknown) =>
  page.route('**/v1/**', (route) => {
    const request = route.request();
    const isQuestion =
      questions.test(request.url()) || request.postData()?.includes('"dryRun":true');
    return request.method() === 'GET' || isQuestion ? route.continue() : handle(route);
  });

const refuse = (route: Route, message: string) =>
  route.fulfill({ status: 409, json: { code: 'conflict', message, todo: '' } });

// The changes never reach the cluster: the test answers them.
it('finds nothing untrue in any dialog', { timeout: 3_600_000 }, async () => {
  const ui = await estate();
  const { page, dialog } = ui;
  const flaws: string[] = [];
  const held: Route[] = [];
  let isOpening = false;
  let hasAskedBin = false;
  await onChange(ui, (route) => (isOpening ? held.push(route) : refuse(route, 'Not now')));
  page.on('request', (request) => {
    hasAskedBin ||= /\/(check\b|cluster\/recycle-bin)/.test(request.url());
  });
  let serial = 0;

  async function check(title: string): Promise<boolean> {
    const flaw = (text: string) => void flaws.push(`${title}: ${text}`);
    if (held.length > 0) flaw('it has changed something before it was submitted');
    if (
      !hasAskedBin &&
      /stays in the recycle bin for|go to the recycle bin/.test(await dialog.innerText())
    )
      flaw('it promises the recycle bin without asking the cluster');
    await fill(ui);
    const typed = await fill(ui, true);
    await ui.run(`vm set web --description change-${++serial}`);
    await settle(ui);
    if ((await dialog.count()) === 0) return flaw('an unrelated change closes it') ?? false;
    if (String(await fill(ui, true)) !== String(typed)) flaw('an unrelated change resets it');

    if ((await submitOf(ui).count()) === 0) return false;
    const heading = await titleOf(ui);
    await submitOf(ui).click();
    await settle(ui);
    const first = held.shift();
    const next = await titleOf(ui);
    if (first === undefined) return next !== null && next !== heading && check(`${title}: ${next}`);
    const mayCancel = next && (await dialog.getByRole('button', { name: 'Cancel' }).count());
    if (mayCancel && !/\/v1\/(shares|vms)$/.test(first.request().url()))
      flaw('it offers to cancel a request that cannot be cancelled');
    await refuse(first, `Refusal ${serial}`);
    await ui.see(`Refusal ${serial}`);
    if (next === null) return true;
    if (held.length > 0) flaw('it goes on after a refusal');
    if (String(await fill(ui, true)) !== String(typed)) flaw('a refusal resets it');

    await submitOf(ui).click();
    await expect.poll(() => held.length, { timeout: 60_000 }).toBeGreaterThan(0);
    await held.shift()?.fulfill({ json: { warning: `Warning ${serial}` } });
    await ui.see(`Warning ${serial}`);
    return true;
  }

  let submitted = 0;
  for await (const { title, open } of openers(ui)) {
    [isOpening, hasAskedBin] = [true, false];
    if ((await open()) && (await check(title))) submitted++;
    isOpening = false;
    for (const route of held.splice(0)) await refuse(route, 'Not now');
  }
  console.log(`${submitted} dialogs submitted`);
  expect(flaws).toEqual([]);
  expect(submitted).toBeGreaterThan(only.test('') ? 70 : 0);
});

it('shows the refusal of each wrong value at a field', { timeout: 3_600_000 }, async () => {
  const ui = await estate();
  const { page, dialog } = ui;
  const flaws = new Set<string>();
  const inputs = dialog.locator('input:is([type=text], [type=number], :not([type])), textarea');
  let isSubmitted = false;
  let refusals = 0;
  await onChange(ui, (route) => (isSubmitted ? route.continue() : refuse(route, 'Not now')));

  /** A number beyond the field's own limits would not leave the browser. */
  const spoil = (input: Locator) =>
    input.evaluate((it) => {
      const label = it.labels[0]?.textContent ?? it.ariaLabel ?? '';
      if (it.disabled || it.readOnly || / to confirm/.test(label)) return null;
      it.value = it.type === 'number' ? it.max || '999999999999' : 'My NAS, "x"!';
      it.dispatchEvent(new Event('input', { bubbles: true }));
      return label;
    });

  async function tryValue(title: string, input: Locator): Promise<void> {
    await fill(ui);
    const label = await spoil(input);
    if (label === null || (await submitOf(ui).count()) === 0) return;
    const statuses: number[] = [];
    const note = (response) => statuses.push(response.status());
    page.on('response', note);
    isSubmitted = true;
    await submitOf(ui).click();
    await settle(ui);
    await dialog.locator('[type=submit] .spinner').waitFor({ state: 'detached' });
    isSubmitted = false;
    page.off('response', note);
    const text = (await dialog.getByRole('alert').allInnerTexts()).join(' ');
    const flaw = (what: string) => void flaws.add(`${title}: ${what}: ${text}`);
    if (statuses.includes(500)) flaw(`${label} causes an internal error`);
    if (!statuses.includes(400)) return;
    refusals++;
    if ((await dialog.locator('[aria-invalid=true], [role=alert] button.link').count()) === 0)
      flaw('no field is named');
    if (/schema|anyOf|must match|undefined|NaN|command line|holdfast |(^|\s)--\w/.test(text))
      flaw('it is worded for a program');
    if (/iB/.test(label) && /\d{7}/.test(text)) flaw('it is in bytes, unlike its field');
  }

  for await (const { title, open } of openers(ui))
    for (let index = 0; (await open()) && index < (await inputs.count()); index++)
      await tryValue(title, inputs.nth(index));
  // Each creation of a VM is a task, also one that is refused at once.
  for (const { kind, title, error } of (await ui.json('task list --limit 200')).tasks)
    if (error?.code === 'bad-request' && kind !== 'vm.create')
      flaws.add(`${title}: a task has failed: ${error.message}`);
  console.log(`${refusals} refusals\n${[...flaws].join('\n')}`);
  expect([...flaws]).toEqual([]);
  expect(refusals).toBeGreaterThan(only.test('') ? 50 : 0);
});

it('says on every page that its requests have failed', { timeout: 1_200_000 }, async () => {
  const ui = await estate();
  const { page } = ui;
  const paths = await Array.fromAsync(pages(ui));
  const json = { code: 'internal', message: 'The planted failure', todo: '' };
  await page.route(/\/v1\/(?!browser-session)/, (route) => route.fulfill({ status: 500, json }));
  await page.reload();
  const silent: string[] = [];
  for (const path of paths) {
    await ui.go(path);
    await page.waitForTimeout(500);
    if (!(await page.locator('main').innerText()).includes(json.message)) silent.push(path);
  }
  // These ask nothing until the user has chosen something.
  expect(silent).toEqual(['/import', '/import/plan', '/rehearsal'].filter((it) => only.test(it)));
});
