// No sentence decides which buttons the web UI shows, or what the member of a project sees. The manager's answers are
// reworded on their way to the API, or stripped of their data as those of an older host are.

import { join } from 'node:path';
import { build } from 'rolldown';
import { expect, it } from 'vitest';
import { routeList } from '../../../../src/api/routes/route-list.ts';
import { withheld } from '../../../../src/api/server/projects/scope.ts';
import { errorData, errorFrom } from '../../../../src/model/errors.ts';
import { testFolder } from '../run-cli.ts';
import type * as AdvicePage from './advice-page.ts';
import { twoProjects, type World } from './two-projects.ts';

/** With its own values for the globals of a browser, so that this file can share a worker with others. */
async function bundledPage(): Promise<typeof AdvicePage> {
  const file = join(testFolder(), 'page.mjs');
  const policies = routeList.map(({ key, role, members }) => [key, { role, members }]);
  const define = {
    routePolicies: JSON.stringify(Object.fromEntries(policies)),
    location: "new URL('https://host-1/')",
  };
  await build({
    input: join(import.meta.dirname, 'advice-page.ts'),
    platform: 'node',
    transform: { define },
    output: { file, codeSplitting: false },
  });
  return import(file);
}

type Edit = (key: string, value: unknown) => unknown;

const sentences =
  /^(text|message|todo|fix|summary|obstacle|details|next|command|note|warning|error)$/;
const rot13 = (text: string) =>
  text.replace(/[a-z]/gi, (letter) =>
    String.fromCharCode(letter.charCodeAt(0) + (letter.toLowerCase() < 'n' ? 13 : -13)),
  );
/** No word survives, and the text seems to suggest a command. */
const scrambled = (text: string) => `${rot13(text).replaceAll('`', '')} \`holdfast vm stop web\``;

const reword: Edit = (key, value) => {
  if (!sentences.test(key)) return value;
  if (Array.isArray(value)) return value.map(scrambled);
  return typeof value === 'string' ? scrambled(value) : value;
};
const makeOlder: Edit = (key, value) => {
  const isRequests = key === 'actions' && (value as object[]).every((one) => 'route' in one);
  return (isRequests && (value as object[]).length > 0) || /^(subjects|causes|action)$/.test(key)
    ? undefined
    : value;
};

/** Returns the function that sets the edit. */
function intercept({ manager }: World): (edit: Edit | null) => void {
  let edit: Edit | null = null;
  const edited = <Value>(value: Value): Value =>
    edit === null ? value : JSON.parse(JSON.stringify(value, edit));
  const rethrow = (error: unknown) => Promise.reject(errorFrom(edited(errorData(error))));
  for (const [part, names] of [
    [manager, ['status', 'vms', 'events', 'startVm', 'changeVm']],
    [manager.health, ['status']],
    [manager.why, ['vm', 'host']],
    [manager.history, ['search']],
  ] as [object, string[]][]) {
    for (const name of names) {
      const original = Reflect.get(part, name);
      Reflect.set(part, name, (...args: unknown[]) => {
        const result = original(...args);
        return result instanceof Promise ? result.then(edited, rethrow) : edited(result);
      });
    }
  }
  return (next) => {
    edit = next;
  };
}

const mac = '52:54:00:00:00:07';

/** Ann's `web` waits, because it must run apart from a foreign VM, and `big` because another has the memory. */
async function entangled() {
  const world = await twoProjects();
  const { manager, runVm, addVm, crash, cluster } = world;
  const on = (...hosts: string[]) => ({ affinity: { hosts, required: true } });
  const apart = { separate: 'pair', separateRequired: true };
  const memoryBytes = Math.floor((manager.hosts()[0]!.memoryBytes * 0.6) / 2 ** 20) * 2 ** 20;
  const nics = [{ bridge: 'br1', mac }];
  await runVm('secret-db', 'host-1', { project: 'secret-team', ...apart, nics });
  await runVm('secret-cache', 'host-1', { memoryBytes, priority: 'lowest' });
  await runVm('web', 'host-3', { project: 'shop', ...apart, ...on('host-1', 'host-3') });
  await addVm('big', { project: 'shop', memoryBytes, ...on('host-1') });
  await addVm('own', {
    project: 'shop',
    nics: [{ bridge: 'br0', vlan: 20, mac: '52:54:00:00:00:08' }],
  });
  await crash('host-3');
  await cluster.run(20_000);
  return { ...world, setEdit: intercept(world) };
}

const requests: readonly (readonly [route: string, body?: object])[] = [
  ['GET /v1/cluster'],
  ['GET /v1/vms'],
  ['GET /v1/vms/web/why'],
  ['GET /v1/vms/big/why'],
  ['GET /v1/history?vm=web&type=failover'],
  ['POST /v1/vms/web/start', {}],
  ['POST /v1/vms/big/start', {}],
  ['PATCH /v1/vms/big', { addNics: [{ bridge: 'br0', vlan: 20, mac }] }],
  ['PATCH /v1/vms/big', { addNics: [{ bridge: 'br0', vlan: 20, mac: '52:54:00:00:00:08' }] }],
];

async function repliesTo(ann: World['ann']): Promise<string[]> {
  const replies: string[] = [];
  for (const [route, body] of requests) replies.push((await ann(route, body)).text);
  return replies;
}

/** The reply with each sentence reduced to whether it is shown, and without what changes with time. */
function outline(reply: string): unknown {
  return JSON.parse(reply, (key, value) => {
    if (typeof value === 'number' || (key === 'reason' && String(value).includes(' ')))
      return undefined;
    if (key === 'details' && Array.isArray(value)) return value.length;
    return sentences.test(key) && typeof value === 'string' ? !value.includes(withheld) : value;
  });
}

it('shows a member the same after every sentence is reworded, and never a foreign name', async () => {
  const { ann, send, setEdit } = await entangled();
  const whole = await Promise.all(
    requests.map(([route, body]) => send(route, body && JSON.stringify(body))),
  );
  const namesOthers = whole.map(({ body }) => body.includes('secret'));
  expect(namesOthers).toEqual([true, true, true, true, true, true, false, true, false]);

  const plain = await repliesTo(ann);
  expect(plain.join()).not.toContain('secret');
  expect(plain.map((one) => one.includes(withheld))).toEqual(namesOthers.with(3, false));
  expect(plain[3]).toContain('free memory');
  expect(plain[8]).toContain('nic0 of VM own');

  setEdit(reword);
  const reworded = await repliesTo(ann);
  expect(reworded[3]).toContain(rot13('free memory'));
  expect(reworded.join()).not.toMatch(new RegExp(`secret|${rot13('secret')}`));
  expect(reworded.map(outline)).toEqual(plain.map(outline));

  setEdit(makeOlder);
  const older = await repliesTo(ann);
  expect(older.join()).not.toContain('secret');
  expect(older.filter((one) => !one.includes(withheld))).toEqual([]);
});

it('shows the same buttons after every sentence is reworded, and only text for an older host', async () => {
  const { send, setEdit } = await entangled();
  const { advicePage } = await bundledPage();
  const json = async (route: string, body?: string) => JSON.parse((await send(route, body)).body);
  async function page(): Promise<string> {
    const { warnings } = await json('GET /v1/cluster');
    const error = await json('POST /v1/vms/none/start', '{}');
    const findings = [];
    for (const path of ['vms/web', 'vms/big', 'hosts/host-3'])
      findings.push(...(await json(`GET /v1/${path}/why`)).findings);
    return advicePage([...warnings, error], findings);
  }
  const buttonsOf = (html: string) => html.match(/<(button|a) .*?<\/\1>/g) ?? [];

  const plain = await page();
  for (const part of [
    'href="/hosts/host-3"',
    'Shut down secret-cache',
    'Change web',
    'href="/vms/web"',
  ])
    expect(buttonsOf(plain).join()).toContain(part);
  setEdit(reword);
  const reworded = await page();
  expect(reworded).toContain(rot13('Check its power'));
  expect(buttonsOf(reworded)).toEqual(buttonsOf(plain));
  setEdit(makeOlder);
  const older = await page();
  expect(older).toContain('<code>holdfast host why host-3</code>');
  expect(buttonsOf(older)).toEqual([]);
});
