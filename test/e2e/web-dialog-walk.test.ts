// Opens every dialog that a button of a page or tab leads to, and checks what must hold for all of them. Their changes never
// reach the cluster: the test answers those.
//
// @longRun

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Route } from 'playwright-core';
import { expect, it } from 'vitest';
import { simulatedUi } from './support/simulated-ui.ts';

type Ui = Awaited<ReturnType<typeof simulatedUi>>;

const routesFile = join(import.meta.dirname, '../../web/src/app/routes.ts');
const routes = [...readFileSync(routesFile, 'utf8').matchAll(/^ {2}'(\/[^']*)':/gm)].map(
  ([, route]) =>
    route
      .replace(/\/:\w+\?/, '')
      .replace(':vm', 'web')
      .replace(':host', 'host-2')
      .replace(':group', 'base'),
);
const questions = /\/(what-if|plan|conversions|secrets|browser-session)$/;

async function estate(): Promise<Ui> {
  const ui = await simulatedUi();
  ui.cluster.allowViolation('removed-by-user'); // it knows only the requests of scenarios
  await ui.runVm('web', 'host-1', { project: 'shop' });
  for (const name of ['db', 'old']) await ui.addVm(name);
  for (const line of ['snapshot create web first', 'backup create db --to nas', 'vm remove old'])
    await ui.run(line);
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
    yield path;
  }
}

/** Fills the form until it can be sent. Resolves with the values of its fields. */
const fill = ({ dialog }: Ui, isOnlyRead = false) =>
  dialog.evaluate((element, isRead) => {
    const inputs = [...element.querySelectorAll('input, textarea')];
    for (const input of isRead ? [] : inputs) {
      const word = /^Type (.*) to confirm/.exec(input.labels[0]?.textContent ?? '')?.[1];
      if (word === undefined && (!input.required || input.value !== '')) continue;
      if (input.type === 'file' || input.type === 'checkbox') continue;
      const sample = { number: input.min || '1', password: 'correct horse battery' }[input.type];
      input.value = word ?? sample ?? (input.pattern ? '/sample' : 'sample');
      input.dispatchEvent(new Event('input', { bubbles: true }));
    }
    return inputs.map(({ value }) => value);
  }, isOnlyRead);

it('finds nothing untrue in any dialog', { timeout: 3_600_000 }, async () => {
  const ui = await estate();
  const { page, dialog } = ui;
  const flaws: string[] = [];
  const held: Route[] = [];
  await page.route('**/v1/**', (route) => {
    const request = route.request();
    const isQuestion =
      questions.test(request.url()) || request.postData()?.includes('"dryRun":true');
    return request.method() === 'GET' || isQuestion ? route.continue() : void held.push(route);
  });
  const settle = () => page.waitForTimeout(300);
  const refuse = (route: Route, message: string) =>
    route.fulfill({ status: 409, json: { code: 'conflict', message, todo: '' } });
  let serial = 0;

  async function check(title: string): Promise<boolean> {
    const flaw = (text: string) => void flaws.push(`${title}: ${text}`);
    if (held.length > 0) flaw('it has changed something before it was submitted');
    await page.locator('dialog .loading').first().waitFor({ state: 'detached' });
    await fill(ui);
    const typed = await fill(ui, true);
    await ui.run(`vm set web --description change-${++serial}`);
    await settle();
    if ((await dialog.count()) === 0) return flaw('an unrelated change closes it') ?? false;
    if (String(await fill(ui, true)) !== String(typed)) flaw('an unrelated change resets it');

    const submit = dialog.locator('[type=submit][aria-disabled=false]');
    if ((await submit.count()) === 0) return false;
    await submit.click();
    await settle();
    const first = held.shift();
    if (first === undefined) return false;
    const isWaiting = (await dialog.count()) > 0;
    const mayCancel = isWaiting && (await dialog.getByRole('button', { name: 'Cancel' }).count());
    if (mayCancel && !first.request().url().endsWith('/v1/shares'))
      flaw('it offers to cancel a request that cannot be cancelled');
    await refuse(first, `Refusal ${serial}`);
    await ui.see(`Refusal ${serial}`);
    if (!isWaiting) return true;
    if (String(await fill(ui, true)) !== String(typed)) flaw('a refusal resets it');

    await submit.click();
    await expect.poll(() => held.length, { timeout: 60_000 }).toBeGreaterThan(0);
    await held.shift()?.fulfill({ json: { warning: `Warning ${serial}` } });
    await ui.see(`Warning ${serial}`);
    return true;
  }

  const seen = new Set<string>();
  let submitted = 0;
  for await (const path of pages(ui)) {
    const buttons = page.locator('main button.button[type=button][aria-disabled=false]');
    const nameOf = (all) => all.map((it) => it.ariaLabel ?? it.textContent.trim());
    for (const [index, name] of (await buttons.evaluateAll(nameOf)).entries()) {
      const key = `${path.split('/')[1]} ${name}`;
      if (seen.has(key) || (await buttons.evaluateAll(nameOf))[index] !== name) continue;
      seen.add(key);
      await buttons.nth(index).dispatchEvent('click');
      await settle();
      if ((await dialog.count()) > 0 && (await check(`${path}: ${name}`))) submitted++;
      for (const route of held.splice(0)) await refuse(route, 'Not now');
      await page.evaluate(
        'for (const it of document.querySelectorAll("dialog[open]")) it.close(); for (const it of document.querySelectorAll(".toast > button")) it.click()',
      );
      if (new URL(page.url()).pathname !== path) await ui.go(path);
    }
  }
  console.log(`${seen.size} buttons, ${submitted} dialogs submitted`);
  expect(flaws).toEqual([]);
  expect(submitted).toBeGreaterThan(40);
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
  expect(silent).toEqual(['/import', '/import/plan', '/rehearsal']);
});
