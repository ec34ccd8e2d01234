// The options for a VM's restart rules, and the words for their values. The CLI and the VM file say `heartbeat` and
// `ignore`; the API and the stored definition say `heard` and `leave`, which the CLI also accepts.

import { InvalidArgumentError, Option } from '@commander-js/extra-typings';
import { type HaRules, restartPriorities } from '../../model/vm/vm.ts';
import { vmNames } from '../shell/arguments.ts';
import { accumulated } from '../values/option-rules.ts';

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
    'place VMs of this group on different hosts where possible',
  ),
  formerAntiAffinity: new Option('--separate <group>').hideHelp().conflicts('antiAffinity'),
};
