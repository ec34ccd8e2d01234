// `holdfast_firewall_group`: a named list of firewall rules, which the cards of VMs refer to.

import { checkedRule, checkedRules } from '../../manager/network/firewall/rules.ts';
import { HoldfastError } from '../../model/errors.ts';
import type { FirewallRule } from '../../model/network/firewall.ts';
import {
  type FirewallGroupReply,
  type FirewallGroupRequest,
  FirewallGroupRequestSchema,
} from '../../schema/network/firewall.ts';
import type { Problem } from '../../schema/problems.ts';
import { nullFor, problemsOf } from '../diagnostics.ts';
import { adjusted, routeAttributes, textAttribute } from '../schema/attributes.ts';
import { hasUnknown, mapItems, type Values, valueAt } from '../schema/values.ts';
import {
  assertProject,
  type Change,
  type Context,
  changedKeys,
  type Resource,
  removalHint,
  requestCheck,
  type Work,
} from './resource.ts';

const type = 'holdfast_firewall_group';
const schemaProblems = requestCheck(FirewallGroupRequestSchema);

const find = ({ client }: Context, nameOrId: unknown): Promise<FirewallGroupReply | null> =>
  client
    .call('GET /v1/firewall-groups/:group', { group: String(nameOrId) })
    .catch(nullFor('unknown-firewall-group'));

/** An attribute has one type, so the number of a protocol is text. */
function requestOf(config: Values): FirewallGroupRequest {
  const rules = mapItems(config['rules'] ?? [], (rule) => {
    const protocol = valueAt(rule, 'protocol');
    const isNumber = typeof protocol === 'string' && /^\d+$/.test(protocol);
    return isNumber ? { ...(rule as Values), protocol: Number(protocol) } : rule;
  });
  return { ...config, rules } as FirewallGroupRequest;
}

function problems(config: Values): Problem[] {
  const request = requestOf(config);
  const malformed = schemaProblems(request);
  if (malformed.length > 0 || !Array.isArray(request.rules)) return malformed;
  const rules: readonly FirewallRule[] = request.rules;
  const wrong = rules.flatMap((rule, at) =>
    hasUnknown(rule) ? [] : problemsOf(() => checkedRule(`rules[${at}]`, rule)),
  );
  if (wrong.length > 0 || hasUnknown(rules)) return wrong;
  return problemsOf(() => checkedRules('rules', rules));
}

async function observe(context: Context, { id }: Values): Promise<Values | null> {
  const found = await find(context, id);
  const rules = found?.rules.map((rule) => ({ ...rule, protocol: rule.protocol?.toString() }));
  return found && { ...found, rules };
}

async function check(
  context: Context,
  { config, prior }: Change,
  replaced: Values | null,
): Promise<unknown[]> {
  const { name, project } = config;
  if (prior === null) await assertProject(context, project);
  const isOwn = context.run.states(type).some((state) => state['name'] === name);
  if (prior !== null && typeof name === 'string' && !isOwn && (await find(context, name))) {
    const hint = 'Choose another name.';
    throw new HoldfastError('name-in-use', `The firewall group ${name} exists already`, { hint });
  }
  const hint =
    'Add the new group as another resource with another name, and give it to the cards. Then remove this one.';
  if (replaced !== null) await assertDetached(context, replaced, hint);
  return [];
}

async function assertDetached(context: Context, { id }: Values, hint: string): Promise<void> {
  const { name = '', vms = [] } = (await find(context, id)) ?? {};
  if (vms.length === 0) return;
  const names = vms.slice(0, 5).map((vm) => vm.name);
  const others = vms.length > names.length ? ` and ${vms.length - names.length} more` : '';
  const text = `Firewall group ${name} is attached to VM ${names.join(', ')}${others}, so it cannot be removed`;
  throw new HoldfastError('conflict', text, { hint });
}

async function update({ client, run, diagnostics, planned }: Work, prior: Values): Promise<void> {
  const keys = changedKeys(prior, planned, ['name', 'rules']);
  if (keys.length === 0) return;
  const body = mapItems(requestOf(planned), (value, key) =>
    keys.includes(key) ? value : undefined,
  ) as object;
  const group = String(prior['id']);
  const { name, behind } = await client.call('PATCH /v1/firewall-groups/:group', { group, body });
  if (keys.includes('name')) run.formerGroupNames.set(name, String(prior['name']));
  if (behind.length === 0) return;
  const reasons = behind.map((vm) => `${vm.name}: ${vm.reason}`).join('\n');
  diagnostics.warn(
    `Some VMs may still have the former rules of firewall group ${name}`,
    `They get the new ones as soon as they can.\n\n${reasons}`,
  );
}

export const firewallGroupResource: Resource = {
  type,
  noun: 'firewall group',
  meaning:
    'A named list of firewall rules. Changes apply to running guests at once. A new `project` replaces the group, so detach it from all cards first.',
  attributes: {
    id: textAttribute('reported', 'Id of the group. It survives a rename.'),
    ...adjusted(routeAttributes('POST /v1/firewall-groups', 'body'), {
      project: { use: 'chosen' },
      rules: { meaning: 'A rule. The first that matches decides.' },
      'rules.direction': {
        meaning:
          '`in` or `out`: how a connection is opened, as the guest sees it. Replies need no rule.',
      },
      'rules.action': { meaning: '`allow` or `drop`.' },
      'rules.protocol': {
        meaning: '`tcp`, `udp`, `icmp` (with ICMPv6), or the number of another IP protocol.',
      },
    }),
  },
  importSyntax: 'NAME',
  problems,
  replacedBy: (prior, planned) => changedKeys(prior, planned, ['project']),
  check,
  observe,
  async create({ client, config, note }) {
    note({ id: (await client.call('POST /v1/firewall-groups', { body: requestOf(config) })).id });
  },
  update,
  async remove(context, prior) {
    const hint = `${removalHint} A group with \`create_before_destroy\` is removed last.`;
    await assertDetached(context, prior, hint);
    await context.client.call('DELETE /v1/firewall-groups/:group', { group: String(prior['id']) });
  },
};
