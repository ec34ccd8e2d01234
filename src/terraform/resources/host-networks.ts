// `holdfast_host_networks`. The cluster stores no network file, so drift is found by a plan of the file that was applied
// last: if a host would change, the state gets the file that describes the hosts now.

import { setTimeout as sleep } from 'node:timers/promises';
import type { ApiClient } from '../../api/client/client.ts';
import { updateLimits } from '../../model/ha/update.ts';
import { isChanging } from '../../model/network/host-change.ts';
import { turnLines } from '../../model/network/network-words.ts';
import { namesText } from '../../model/text/names-text.ts';
import {
  type NetworkChangeReply,
  type NetworkRequest,
  NetworkRequestSchema,
} from '../../schema/network/host-network.ts';
import type { Problem } from '../../schema/problems.ts';
import { InvalidFile, networkFileText, readNetworkFile } from '../../yaml/network-file.ts';
import { AttributeError, nullFor } from '../diagnostics.ts';
import { adjusted, routeAttributes, textAttribute } from '../schema/attributes.ts';
import { hasUnknown, type Values } from '../schema/values.ts';
import {
  type Change,
  type Context,
  changedKeys,
  type Resource,
  requestCheck,
  type Work,
} from './resource.ts';

const id = 'cluster';
const pollMs = 1000;
/** Damaged files are exported as they were applied, and must still show as drift. */
const driftHeading = '# The hosts differ from the file that was applied. They now have:\n';

const read = (text: unknown) =>
  readNetworkFile(
    String(text)
      .replace(/^\ufeff/, '')
      .replace(/\r\n?/g, '\n'),
    null,
  );

const optionProblems = requestCheck(NetworkRequestSchema);

function problems({ file, ...options }: Values): Problem[] {
  try {
    if (typeof file === 'string') read(file);
    return optionProblems(options);
  } catch (error) {
    if (!(error instanceof InvalidFile)) throw error;
    return [{ path: ['file'], text: error.lines.join('\n') }];
  }
}

const exported = async (client: ApiClient): Promise<string> =>
  networkFileText(await client.call('GET /v1/network/file'));

/** `seen` is the file that was applied last. A host that does not answer has no part in the plan. */
async function observe({ client, diagnostics }: Context, known: Values): Promise<Values> {
  const { seen = known['file'], hosts } = known;
  const { file } = read(seen);
  const isMeant = ({ name }: { name: string }): boolean =>
    Object.hasOwn(file.hosts, name) && (!Array.isArray(hosts) || hosts.includes(name));
  const plan = await client.call('POST /v1/network/plan', { body: { file } });
  const away = (await client.hosts()).filter((it) => isMeant(it) && it.storage !== 'reachable');
  if (away.length > 0) {
    const names = namesText(away.map(({ name }) => name));
    diagnostics.warn(`Cannot check the network of ${names} now`, 'It is taken to be unchanged.');
  }
  const text = plan.hosts.some(isMeant) ? driftHeading + (await exported(client)) : seen;
  return { ...known, id, file: text, seen };
}

/** Throws the refusals, each with its line. */
async function planOf(client: ApiClient, { file: text, hosts, takeOver, allowDowntime }: Values) {
  const { file, located } = read(text);
  const body = { file, hosts, takeOver, allowDowntime } as NetworkRequest;
  const plan = await client.call('POST /v1/network/plan', { body });
  if (plan.refusals.length > 0)
    throw new AttributeError(['file'], plan.refusals.map(located).join('\n'));
  return { body, plan };
}

/** The other attributes only say how a change is made. */
const asksForChange = ({ prior, planned }: Change): boolean =>
  prior === null || changedKeys(prior, planned, ['file', 'hosts']).length > 0;

async function check({ client, diagnostics }: Context, change: Change): Promise<unknown[]> {
  if (!asksForChange(change) || hasUnknown(change.config)) return [];
  const { hosts } = (await planOf(client, change.config)).plan;
  const lines = hosts.flatMap(turnLines).map((line) => `  ${line}`);
  if (hosts.length > 0)
    diagnostics.warn("The hosts' networks will change, one host at a time", lines.join('\n'));
  return [];
}

/** The host that is asked has its turn too. Another one that answers meanwhile may still know only the `former` change. */
async function ended(
  client: ApiClient,
  first: NetworkChangeReply,
  former: string | null,
): Promise<NetworkChangeReply> {
  let status = first;
  for (let heardAtMs = performance.now(); isChanging(status.state);) {
    if (performance.now() - heardAtMs > updateLimits.awayMs)
      throw new Error('No host says how the change goes on. `holdfast network status` shows it.');
    await sleep(pollMs);
    const now = await client
      .call('GET /v1/network/change')
      .catch(nullFor('unreachable', 'timeout', 'stopped'));
    if (now === null || now.id === former) continue;
    if (now.id !== first.id) throw new Error('Another change has taken the place of this one.');
    [status, heardAtMs] = [now, performance.now()];
  }
  return status;
}

async function rollOut({ client, config, diagnostics, note }: Work): Promise<void> {
  const { body, plan } = await planOf(client, config);
  const former = await client.call('GET /v1/network/change');
  const first = await client.call('POST /v1/network/change', { body: { ...body, plan: plan.id } });
  const { state, problem, nextStep, hosts } = await ended(client, first, former.id);
  for (const { name, warnings } of hosts)
    if (warnings.length > 0) diagnostics.warn(`The new network of ${name}`, warnings.join('\n'));
  if (state !== 'done')
    throw new Error(`${problem ?? 'The change was cancelled'}.\n\n${nextStep ?? ''}`.trim());
  note({ id });
}

export const hostNetworksResource: Resource = {
  type: 'holdfast_host_networks',
  noun: "hosts' networks",
  meaning:
    'The ports, bonds, bridges and VLANs of the hosts. A cluster has one such resource. Destroying it leaves the networks as they are.',
  attributes: {
    id: textAttribute('reported', `Always \`${id}\`.`),
    file: textAttribute(
      'required',
      'The text of a network file, such as from `file()` or `yamlencode()`.',
    ),
    ...adjusted(routeAttributes('POST /v1/network/change', 'body'), {
      file: null,
      vlans: null,
      plan: null,
    }),
  },
  importSyntax: id,
  exactKeys: ['file'],
  uniqueName: () => id,
  problems,
  planRemoval(_, diagnostics) {
    diagnostics.warn(
      "The hosts' networks stay as they are",
      'Destroying this resource only removes it from the state.',
    );
  },
  check,
  observe,
  async adopt(context, importId) {
    if (importId !== id) throw new Error(`The id of the hosts' networks is \`${id}\`.`);
    return observe(context, { file: await exported(context.client) });
  },
  create: rollOut,
  async update(work, prior) {
    if (!asksForChange(work)) return;
    const { file } = await observe(work, prior);
    if (String(file).trimEnd() !== prior['file'])
      throw new Error("The hosts' networks have changed since the plan. Plan again.");
    await rollOut(work);
  },
  async remove() {},
};
