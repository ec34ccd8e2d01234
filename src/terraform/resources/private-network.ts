// `holdfast_private_network`: a network that joins VMs across hosts. Their cards refer to its `bridge`.

import { HoldfastError } from '../../model/errors.ts';
import { namesText } from '../../model/text/names-text.ts';
import {
  type PrivateNetworkReply,
  type PrivateNetworkRequest,
  PrivateNetworkRequestSchema,
} from '../../schema/network/private-networks.ts';
import { adjusted, routeAttributes, textAttribute } from '../schema/attributes.ts';
import type { Values } from '../schema/values.ts';
import {
  assertProject,
  type Change,
  type Context,
  changedKeys,
  type Resource,
  removalHint,
  requestCheck,
} from './resource.ts';

/** An orphan counts as gone: it would not outlive its VMs. */
async function find({ client }: Context, wanted: unknown): Promise<PrivateNetworkReply | null> {
  const all = await client.call('GET /v1/private-networks');
  const [found = null, other] = all.filter(
    ({ kind, name, bridge }) => kind === 'defined' && (name === wanted || bridge === wanted),
  );
  if (other === undefined) return found;
  const hint = `Name the bridge instead: ${found?.bridge} or ${other.bridge}.`;
  throw new HoldfastError('conflict', `Several private networks are named ${other.name}`, { hint });
}

async function check(
  context: Context,
  { config: { project }, prior }: Change,
  replaced: Values | null,
): Promise<unknown[]> {
  if (prior === null) await assertProject(context, project);
  const hint =
    'Add the new network as another resource with another name, and move the cards to it. Then remove this one.';
  if (replaced !== null) await assertUnused(context, replaced, hint);
  return [];
}

async function assertUnused(context: Context, { id }: Values, hint: string): Promise<void> {
  const { name = '', vms = [] } = (await find(context, id)) ?? {};
  if (vms.length === 0) return;
  const names = namesText(vms.map((vm) => vm.name));
  const text = `Private network ${name} is used by VM ${names}, so it cannot be removed`;
  throw new HoldfastError('conflict', text, { hint });
}

export const privateNetworkResource: Resource = {
  type: 'holdfast_private_network',
  noun: 'private network',
  meaning:
    'A network that joins VMs across hosts, and nothing else. Give its `bridge` to their cards. A new `name` or `project` replaces the network, so remove those cards first.',
  attributes: {
    id: textAttribute('reported', 'Id of the network, which is its bridge.'),
    ...adjusted(routeAttributes('POST /v1/private-networks', 'body'), {
      project: { use: 'chosen' },
      bridge: null,
    }),
    bridge: textAttribute('reported', 'Name of its bridge on every host.'),
  },
  importSyntax: 'NAME',
  problems: requestCheck(PrivateNetworkRequestSchema),
  replacedBy: (prior, planned) => changedKeys(prior, planned, ['name', 'project']),
  check,
  async observe(context, { id }) {
    const found = await find(context, id);
    return found && { ...found, id: found.bridge };
  },
  async create({ client, config, note }) {
    const body = config as PrivateNetworkRequest;
    note({ id: (await client.call('POST /v1/private-networks', { body })).bridge });
  },
  update: async () => {},
  async remove(context, prior) {
    await assertUnused(context, prior, removalHint);
    const network = String(prior['id']);
    await context.client.call('DELETE /v1/private-networks/:network', { network });
  },
};
