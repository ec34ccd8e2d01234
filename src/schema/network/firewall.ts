// Firewall groups: their rules, VMs and counters.

import { Type } from 'typebox';
import { directions, protocolNames, verdicts } from '../../model/network/firewall.ts';
import { firewallLimits } from '../../model/network/firewall-group.ts';
import {
  between,
  boolean,
  closed,
  field,
  flag,
  type Infer,
  integer,
  marked,
  Name,
  objects,
  optional,
  text,
  textOrNull,
  texts,
  textUpTo,
  VmNameOrId,
  vmIdAndName,
  written,
} from '../common.ts';

const { itemsPerRule, rulesPerGroup, commentLength } = firewallLimits;

const items = (description: string) =>
  Type.Array(textUpTo(64, description), {
    minItems: 1,
    maxItems: itemsPerRule,
    description: `a list of 1 to ${itemsPerRule} items`,
  });

export const FirewallRuleSchema = closed({
  direction: field(
    Type.Enum([...directions], { description: 'in or out' }),
    'The direction in which a connection is opened, as the guest sees it. Replies need no rule.',
  ),
  action: field(
    Type.Enum([...verdicts], { description: 'allow or drop' }),
    'What happens to a packet that matches.',
  ),
  protocol: optional(
    Type.Union([Type.Enum([...protocolNames]), between(1, 255)], {
      description: 'tcp, udp, icmp, or the number of another IP protocol',
    }),
    '`icmp` includes ICMPv6.',
    'all',
  ),
  ports: optional(
    items('a port such as "443", or a range such as "8000-8099"'),
    'Destination ports. Only with `tcp` or `udp`.',
    'all',
  ),
  addresses: optional(
    items('an IP address, or a range such as 192.0.2.0/24'),
    'The other end: the source for `in`, and the destination for `out`.',
    'all',
  ),
  comment: optional(textUpTo(commentLength), 'A note for people.'),
});

const Rules = Type.Array(FirewallRuleSchema, {
  maxItems: rulesPerGroup,
  description: `a list of at most ${rulesPerGroup} rules`,
});
const rules = field(Rules, 'The first rule that matches decides.');
const cards = texts('The cards that have the group.');
const Position = between(1, rulesPerGroup);

export const FirewallGroupSchema = closed({
  id: text('Id of the group. It stays when the group is renamed.'),
  name: text('Name of the group.'),
  project: textOrNull('The project whose VMs may use it. Null: every VM may.'),
  rules,
  vms: objects('The VMs that use it. The member of a project sees only its own.', {
    ...vmIdAndName,
    cards,
    isCurrent: boolean("Whether the VM's definition has these rules."),
    guest: field(
      Type.Enum(['running', 'none', 'unknown']),
      '`none`: the VM does not run. `unknown`: its host does not answer, so its guest may have older rules.',
    ),
    loadFailure: optional(
      closed({ host: text('The host that runs the VM.'), reason: text('Why, as a sentence.') }),
      "Present if its host has failed to load the VM's rules. Only the request for one group asks the hosts.",
    ),
  }),
});
export type FirewallGroupReply = Infer<typeof FirewallGroupSchema>;

const behind = objects('The VMs that may not have the change yet. They get it when they can.', {
  ...vmIdAndName,
  reason: text('Why not.'),
});

export const FirewallGroupSavedSchema = closed({
  ...FirewallGroupSchema.properties,
  ...written,
  behind,
});
export type FirewallGroupSaved = Infer<typeof FirewallGroupSavedSchema>;

export const FirewallGroupParamsSchema = closed({
  group: field(marked('firewallGroup', Name), 'Name or id of the group.'),
});

export const FirewallGroupRequestSchema = closed({
  name: field(Name, 'Name of the group. It is unique in the cluster.'),
  project: optional(
    marked('project', Name),
    'Only the VMs of this project may use the group, and its operators may edit it.',
    'none; for the member of one project, that project',
  ),
  rules: optional(Rules, 'The first rule that matches decides.', 'none'),
});
export type FirewallGroupRequest = Infer<typeof FirewallGroupRequestSchema>;

export const FirewallGroupChangeSchema = closed({
  name: optional(Name, 'The new name.'),
  rules: optional(Rules, 'Replaces all rules.'),
  addRule: optional(
    closed({
      rule: field(FirewallRuleSchema, 'The rule.'),
      position: optional(Position, 'The position that it gets, from 1.', 'the end'),
    }),
    'Adds a rule.',
  ),
  removeRule: optional(Position, 'Removes the rule at this position, from 1.'),
});

export const FirewallCountersSchema = closed({
  rules: objects('The rules of the group, with what they have matched on all its cards.', {
    ...FirewallRuleSchema.properties,
    packets: integer("Packets in the rule's direction; of a TCP connection, only the first."),
    bytes: integer('Their bytes.'),
  }),
  silentHosts: texts('Hosts that did not answer. Their counts are missing.'),
});
export type FirewallCountersReply = Infer<typeof FirewallCountersSchema>;

export const FirewallOrphanSchema = closed({
  ...vmIdAndName,
  project: textOrNull("The VM's project."),
  id: text('Id of the group that the rules came from.'),
  group: text("Name of the group on the VM's cards."),
  cards,
  rules,
});
export type FirewallOrphanReply = Infer<typeof FirewallOrphanSchema>;

export const AdoptionParamsSchema = closed({
  vm: field(VmNameOrId, 'Name or id of the VM.'),
  orphan: field(Name, 'Name or id of the orphaned group.'),
});

export const AdoptionRequestSchema = closed({
  group: optional(Name, "Name or id of the cluster's group.", "the orphan's name"),
  replace: flag("Accepts that the cluster's group has other rules.", 'false'),
});

export const AdoptionSchema = closed({ ...FirewallGroupSchema.properties, behind });
