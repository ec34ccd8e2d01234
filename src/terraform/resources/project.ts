// `holdfast_project`: what a project may use. Its grants are resources of their own.

import type { PartOf } from '../../api/routes/call.ts';
import { checkedRange } from '../../manager/network/cards/security.ts';
import { HoldfastError } from '../../model/errors.ts';
import { ProjectRequestSchema } from '../../schema/access/projects.ts';
import type { Problem } from '../../schema/problems.ts';
import { nullFor, problemsOf } from '../diagnostics.ts';
import {
  adjusted,
  innerAttributes,
  routeAttributes,
  type Shape,
  textAttribute,
} from '../schema/attributes.ts';
import { mapItems, type Values, valueAt } from '../schema/values.ts';
import { type Context, changedKeys, leftAlone, type Resource, requestCheck } from './resource.ts';

const settings = adjusted(routeAttributes('POST /v1/projects', 'body'), {
  quota: { meaning: 'Limits for all its VMs together, running or not.' },
  filter: {
    meaning: `\`mac\` or \`ip\`: the address filter that new cards of its VMs must have. ${leftAlone}`,
  },
  addresses: {
    meaning: `IP addresses and ranges that the filters of its cards may name. ${leftAlone}`,
    defaultValue: undefined,
  },
});
const quotaKeys = innerAttributes(settings['quota']?.shape as Shape);

const schemaProblems = requestCheck(ProjectRequestSchema);

function problems(config: Values): Problem[] {
  const ranges = [config['addresses']]
    .flat()
    .flatMap((text, at) =>
      typeof text === 'string' ? problemsOf(() => checkedRange(`addresses[${at}]`, text)) : [],
    );
  const malformed = schemaProblems(config);
  return malformed.length > 0 ? malformed : ranges;
}

async function observe({ client }: Context, known: Values): Promise<Values | null> {
  const { id } = known;
  const found = await client
    .call('GET /v1/projects/:project', { project: String(id) })
    .catch(nullFor('unknown-project'));
  if (found === null) return null;
  const hasQuota = Object.values(found.quota).some((limit) => limit !== null);
  const isImport = known['name'] === undefined;
  const isManaged = (key: string): boolean => isImport || known[key] !== undefined;
  return {
    ...found,
    id,
    quota: hasQuota ? found.quota : undefined,
    filter: isManaged('filter') ? found.filter : undefined,
    addresses: isManaged('addresses') && found.addresses?.length ? found.addresses : undefined,
  };
}

export const projectResource: Resource = {
  type: 'holdfast_project',
  noun: 'project',
  meaning:
    'A project, without its grants. A new `name` replaces it, which it must have no VMs for.',
  attributes: { id: textAttribute('reported', 'Its name.'), ...settings },
  importSyntax: 'NAME',
  problems,
  plan({ prior, planned }, diagnostics) {
    if (prior?.['filter'] !== undefined && planned['filter'] === undefined) {
      const summary = `This plan removes \`filter\` from project ${String(prior['name'])}`;
      diagnostics.warn(summary, 'Its members can then add cards that have no address filter.');
    }
    return planned;
  },
  replacedBy: (prior, planned) => changedKeys(prior, planned, ['name']),
  async check({ client }, _change, replaced) {
    if (replaced === null) return [];
    const project = String(replaced['id']);
    const { vms } = await client.call('GET /v1/projects/:project', { project });
    if (vms === 0) return [];
    throw new HoldfastError(
      'conflict',
      `Project ${project} would be removed first, and still has VMs`,
      {
        hint: 'Add the new project as another resource, and move the VMs there. Remove this one in a second apply. With `create_before_destroy`, set `check_plans = false` instead.',
      },
    );
  },
  observe,
  async create({ client, config, note }) {
    const body = config as PartOf<'POST /v1/projects', 'body'>;
    note({ id: (await client.call('POST /v1/projects', { body })).name });
  },
  async update({ client, planned }, prior) {
    const { id, name: _, filter = null, addresses = [], pools, ...lists } = planned;
    // What was set by hand stays, unless the configuration changes the key.
    const changed = changedKeys({ pools: [], ...prior }, planned, ['filter', 'addresses', 'pools']);
    const demands = mapItems({ filter, addresses, pools }, (value, key) =>
      changed.includes(key) ? value : undefined,
    );
    // A limit that the request leaves out would stay.
    const quota = mapItems(quotaKeys, (_one, key) => valueAt(planned['quota'], key) ?? null);
    const body = { ...lists, ...(demands as object), quota: quota as object };
    await client.call('PATCH /v1/projects/:project', { project: String(id), body });
  },
  async remove({ client }, { id }) {
    await client.call('DELETE /v1/projects/:project', { project: String(id) });
  },
};
