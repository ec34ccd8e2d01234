// The options for a VM's restart rules, and the words for their values. The CLI and the VM file say `heartbeat` and
// `ignore`; the API and the stored definition say `heard` and `leave`, which the CLI also accepts.

import { InvalidArgumentError, Option } from '@commander-js/extra-typings';
import { limits } from '../../model/limits.ts';
import { type HaRules, type HostAffinity, restartPriorities } from '../../model/vm/vm.ts';
import { hostNames, vmNames, wholeNumber } from '../shell/arguments.ts';
import { UsageError } from '../shell/failure.ts';
import { defined } from '../shell/settings.ts';
import { each } from '../values/device-arguments.ts';
import { accumulated } from '../values/option-rules.ts';
import { yesOrNo } from '../values/quantity-arguments.ts';

export function readyWhenValue(word: string): NonNullable<HaRules['readyWhen']> {
  if (word === 'started') return word;
  if (word === 'heartbeat' || word === 'heard') return 'heard';
  throw new InvalidArgumentError('Allowed choices are started, heartbeat.');
}

export function whenHungValue(word: string): NonNullable<HaRules['whenHung']> {
  if (word === 'restart') return word;
  if (word === 'ignore' || word === 'leave') return 'leave';
  throw new InvalidArgumentError('Allowed choices are restart, ignore.');
}

/** The options that `vm create` and `vm set` share. */
export const ruleOptions = {
  priority: new Option('--priority <priority>', 'HA restart priority').choices(restartPriorities),
  after: new Option(
    '--after <vms>',
    'VMs that must run before HA restarts this one, such as db,dns',
  ).argParser(accumulated(vmNames)),
  antiAffinity: new Option(
    '--anti-affinity <group>',
    'place VMs of this group on different hosts where possible (repeatable)',
  ).argParser(accumulated((group) => [group])),
  formerAntiAffinity: new Option('--separate <group>')
    .argParser(accumulated((group) => [group]))
    .hideHelp()
    .conflicts('antiAffinity'),
  separateRequired: new Option(
    '--separate-required <yes|no>',
    'whether it waits rather than share a host with a VM of its anti-affinity groups',
  ).argParser(yesOrNo),
  together: new Option('--together <group>', 'run VMs of this group on one host'),
  affinity: new Option(
    '--affinity <hosts>',
    'preferred hosts: HOST[:RANK],...[,required=yes][,failback=yes]; a higher rank comes first',
  ).argParser(each(affinityArgument)),
  maxRestarts: new Option(
    '--max-restarts <number>',
    'failed restarts in a row that put it in the error state',
  ).argParser(wholeNumber(0, limits.maxRestartLimit)),
};

/** The values of `ruleOptions` that a request spells differently, or that only `ruleFields` passes on. */
interface RuleValues {
  readonly antiAffinity?: readonly string[] | undefined;
  readonly separate?: readonly string[] | undefined;
  readonly separateRequired?: boolean | undefined;
  readonly together?: string | undefined;
  readonly affinity?: readonly HostAffinity[] | undefined;
  readonly maxRestarts?: number | undefined;
}

export function ruleFields(values: RuleValues) {
  const { separateRequired, together, maxRestarts } = values;
  const groups = values.antiAffinity ?? values.separate;
  // An older daemon takes only a string.
  const separate = groups?.length === 1 ? groups[0] : groups;
  const affinity = values.affinity?.reduce(joinedAffinity);
  return defined({ separate, separateRequired, together, affinity, maxRestarts });
}

function joinedAffinity(earlier: HostAffinity, next: HostAffinity): HostAffinity {
  for (const key of ['required', 'failback'] as const) {
    if (earlier[key] === next[key]) continue;
    throw new UsageError(`--affinity is given both with and without ${key}=yes.`, '');
  }
  const ranks = (earlier.ranks ?? next.ranks) ? { ...earlier.ranks, ...next.ranks } : undefined;
  return { ...next, hosts: [...new Set([...earlier.hosts, ...next.hosts])], ...defined({ ranks }) };
}

function affinityArgument(text: string): HostAffinity {
  const syntax = 'Expected HOST[:RANK],...[,required=yes][,failback=yes].';
  const hosts = new Set<string>();
  const ranks = new Map<string, number>();
  const flags = new Map<string, boolean>();
  for (const word of hostNames(text)) {
    const [, key, value = ''] = /^(required|failback)=(.*)$/s.exec(word) ?? [];
    const [, host, rank] = /^([^:=]+)(?::([^:=]*))?$/s.exec(word) ?? [];
    if (key !== undefined && !flags.has(key)) flags.set(key, yesOrNo(value));
    else if (host === undefined) throw new InvalidArgumentError(syntax);
    else hosts.add(host);
    if (host !== undefined && rank !== undefined) {
      ranks.set(host, wholeNumber(0, limits.maxAffinityRank)(rank));
    }
  }
  if (hosts.size === 0) throw new InvalidArgumentError(syntax);
  return {
    hosts: [...hosts],
    ...Object.fromEntries([...flags].filter(([, isSet]) => isSet)),
    ...(ranks.size === 0 ? {} : { ranks: Object.fromEntries(ranks) }),
  };
}
