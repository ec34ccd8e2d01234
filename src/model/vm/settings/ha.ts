// The settings that HA follows: whether it protects a VM, and the rules by which it restarts and places the VM.

import { limits } from '../../limits.ts';
import { vmNameRule } from '../../names.ts';
import { type Affinity, flag, type SettingTable } from './setting.ts';

const rule = { applies: 'now', copy: 'kept' } as const;
const choice = { ...rule, stored: 'ifGiven', acceptsNull: true } as const;

const groupName = {
  kind: 'text',
  minLength: 1,
  maxLength: limits.maxNameLength,
  description: `a group name of 1 to ${limits.maxNameLength} characters`,
} as const;

type Groups = string | readonly string[];

/** A single group is stored as a string. */
export function normalGroups(groups: Groups): Groups | undefined {
  const distinct = [...new Set([groups].flat())];
  return distinct.length > 1 ? distinct : distinct[0];
}

/** Drops ranks and a failback that only spell out the default. A request
 * may leave `hosts` out. */
function normalAffinity(affinity: Partial<Affinity>): Affinity {
  const { hosts = [], sites = [], ranks = {}, failback, ...rest } = affinity;
  const ranked = Object.entries(ranks).filter(([, rank]) => rank !== 0);
  return {
    hosts,
    ...(sites.length === 0 ? {} : { sites: [...new Set(sites)] }),
    ...rest,
    ...(ranked.length === 0 ? {} : { ranks: Object.fromEntries(ranked) }),
    ...(failback === true ? { failback } : {}),
  };
}

export const protectionSettings = {
  protected: {
    type: flag,
    default: true,
    stored: 'always',
    ...rule,
    meaning: 'Whether HA restarts the VM after a failure.',
    option: '--protected',
    help: 'whether HA restarts it after a failure',
  },
} as const satisfies SettingTable;

/** These are the `HaRules`, which a VM's protection state also has. */
export const ruleSettings = {
  priority: {
    type: { kind: 'choice', choices: ['highest', 'high', 'medium', 'low', 'lowest'] },
    default: 'medium',
    stored: 'always',
    ...rule,
    meaning: 'Order in which HA restarts VMs.',
    option: '--priority <priority>',
    help: 'HA restart priority',
  },
  after: {
    type: {
      kind: 'list',
      item: {
        kind: 'text',
        pattern: vmNameRule.pattern,
        description: vmNameRule.syntax,
        mark: 'dependency',
      },
      maxItems: limits.maxDependencies,
      description: `a list of at most ${limits.maxDependencies} VM names`,
    },
    comparable: (vms: readonly string[]) => (vms.length === 0 ? null : vms),
    ...rule,
    meaning: 'HA restarts the VM only after these VMs run. It does not wait for unprotected ones.',
    option: '--after <vms>',
    help: 'VMs that must run before HA restarts this one, such as db,dns',
    changeHelp: 'add VMs that must run before HA restarts this one, such as db,dns',
  },
  readyWhen: {
    type: { kind: 'choice', choices: ['started', 'heard'], words: { heard: 'heartbeat' } },
    default: 'started',
    ...choice,
    meaning:
      "What VMs that start after this one wait for: its start, or its guest's first heartbeat.",
    option: '--ready-when <event>',
    help: "what VMs that start after it wait for: its start, or its guest's first heartbeat",
  },
  separate: {
    type: {
      kind: 'oneOrList',
      item: { ...groupName, mark: 'separate' },
      maxItems: limits.maxSeparateLabels,
      description: `${groupName.description}, or a list of at most ${limits.maxSeparateLabels}`,
    },
    normalise: normalGroups,
    ...rule,
    meaning:
      'Anti-affinity group, or several: VMs of one group are placed on different hosts where possible.',
    fileKey: 'antiAffinity',
    option: '--anti-affinity <group>',
    help: 'place VMs of this group on different hosts where possible (repeatable)',
    changeHelp:
      'join this group, whose VMs are placed on different hosts where possible (repeatable)',
  },
  separateRequired: {
    type: flag,
    default: false,
    acceptsNull: true,
    ...rule,
    meaning: 'Never share a host with a VM of its anti-affinity groups: the VM waits instead.',
    option: '--separate-required <yes|no>',
    help: 'whether it waits rather than share a host with a VM of its anti-affinity groups',
  },
  separateBy: {
    type: { kind: 'choice', choices: ['host', 'site'] },
    default: 'host',
    acceptsNull: true,
    ...rule,
    meaning:
      'With `site`, the VMs of its anti-affinity groups are kept in different sites, even those without this setting.',
    option: '--separate-by <level>',
    help: 'keep the VMs of its anti-affinity groups on different hosts, or in different sites',
  },
  together: {
    type: { ...groupName, mark: 'together' },
    ...rule,
    meaning: 'VMs with the same label run on one host. They fail over and migrate as one.',
    option: '--together <group>',
    help: 'run VMs of this group on one host',
  },
  affinity: {
    type: {
      kind: 'affinity',
      description: '`hosts` or `sites`, and optionally `required`, `ranks` and `failback`',
    },
    normalise: normalAffinity,
    comparable: ({ required, ...rest }: Affinity) => (required ? { ...rest, required } : rest),
    ...rule,
    meaning: 'The hosts or sites that the VM prefers or requires.',
    changeMeaning: 'Keys that are absent stay as they are. Null removes the affinity.',
    option: '--affinity <hosts>',
    help: 'preferred hosts: HOST[:RANK],...[,required=yes][,failback=yes]; a higher rank comes first, and site=SITE stands for the hosts of a site',
  },
  isolationResponse: {
    type: { kind: 'choice', choices: ['pause', 'kill'] },
    default: 'pause',
    ...choice,
    meaning: 'What happens to the guest when its host is isolated and cannot renew the lease.',
    option: '--isolation-response <action>',
    help: 'action when its host is isolated from the cluster',
  },
  whenHung: {
    type: { kind: 'choice', choices: ['restart', 'leave'], words: { leave: 'ignore' } },
    default: 'restart',
    ...choice,
    meaning:
      'What happens to a guest that has stopped sending heartbeats and shows no other sign of life.',
    option: '--when-hung <action>',
    help: 'action when the guest stops sending heartbeats and shows no other sign of life',
  },
  maxRestarts: {
    type: { kind: 'count', min: 0, max: limits.maxRestartLimit },
    ...rule,
    meaning:
      'Restarts in a row that may fail, or end with a guest that exits, before HA leaves the VM in the error state.',
    defaultText: 'no limit',
    option: '--max-restarts <number>',
    help: 'failed restarts in a row that put it in the error state',
  },
} as const satisfies SettingTable;
