// The options of `vm create` and `vm set` for a VM's settings, made from their declarations.

import { type Command, InvalidArgumentError, Option } from '@commander-js/extra-typings';
import { cpuModelPattern } from '../../model/cpu/cpu.ts';
import { cpuFlagPattern } from '../../model/cpu/flags.ts';
import { limits } from '../../model/limits.ts';
import { requestPattern } from '../../model/passthrough/requests.ts';
import { type Topology, tagPattern } from '../../model/vm/machine-settings.ts';
import { parseCheck } from '../../model/vm/service-checks.ts';
import { normalGroups } from '../../model/vm/settings/ha.ts';
import { listEdits } from '../../model/vm/settings/list-edits.ts';
import type { Affinity, ChoiceType, SettingType } from '../../model/vm/settings/setting.ts';
import {
  byKey,
  type SettingKey,
  type SettingsRequest,
  settingKeys,
  settingOf,
} from '../../model/vm/settings/values.ts';
import { choiceOf, wordsOf } from '../../model/vm/settings/words.ts';
import { vmNames, wholeNumber } from '../shell/arguments.ts';
import { defined, Settings } from '../shell/settings.ts';
import { affinityArgument, joinedAffinity } from './affinity-argument.ts';
import { bootOrderArgument, each } from './device-arguments.ts';
import { accumulated } from './option-rules.ts';
import { decimalBetween, durationBetween, memorySize, yesOrNo } from './quantity-arguments.ts';

type Parser = (text: string, earlier: never) => unknown;

const groupArgument = accumulated((group) => [group]);

/** The settings that have a syntax of their own. The others are read as their type says. */
const parsers: Partial<Record<SettingKey, Parser>> = {
  bootOrder: accumulated(bootOrderArgument),
  cpuModel: cpuModelArgument,
  cpuFlags: cpuFlagsArgument,
  topology: topologyArgument,
  tags: tagsArgument,
  checks: each(checkArgument),
  pci: poolsArgument,
  usb: poolsArgument,
  after: accumulated(vmNames),
  separate: groupArgument,
  affinity: each(affinityArgument),
};

/** The command's options have each value under the key of the API. They stay out of the command's type: one chain of
 * all options is too deep for the compiler. */
export function addSettingOptions(
  command: Pick<Command<unknown[]>, 'addOption'>,
  purpose: 'create' | 'change',
  keys: readonly SettingKey[] = settingKeys,
): void {
  for (const key of keys) {
    const { type, default: absent, option: flags, help, changeHelp = help } = settingOf(key);
    const isSwitch = purpose === 'create' && absent === false;
    const option: Option = new Option(
      isSwitch || flags.includes('<') ? flags : `${flags} <yes|no>`,
      purpose === 'create' ? help : changeHelp,
    );
    if (type.kind === 'choice') option.choices(wordsOf(type));
    const parse = option.required && (parsers[key] ?? parserOf(type));
    if (parse) option.argParser(parse as (text: string) => unknown);
    option.attributeName = () => key;
    command.addOption(option);
  }
}

/** The option of `vm set` that takes items off a list, under the key of the API. */
export function removalOption(key: keyof typeof listEdits): Option {
  const flags = settingOf(key).option;
  const option = new Option(
    flags.replace('--', '--remove-'),
    `undo ${flags.replace(/ .*/, '')} for only this (repeatable)`,
  ).argParser(parsers[key] as (text: string) => unknown);
  option.attributeName = () => listEdits[key].remove;
  return option;
}

/** The repeatable options whose values a request spells differently. */
interface Collected {
  readonly separate?: readonly string[];
  readonly affinity?: readonly Affinity[];
}

/** Returns all of a command's options, with the settings among them as a request has them. */
export function withSettingsRead<Options extends object>(options: Options) {
  const { separate, affinity, ...rest }: Options & Collected = options;
  return {
    ...rest,
    ...defined({
      separate: separate && normalGroups(separate),
      affinity: affinity?.reduce(joinedAffinity),
    }),
  };
}

/** Returns only the settings among a command's options. */
export function settingsIn(options: object): SettingsRequest {
  const given: SettingsRequest = withSettingsRead(options);
  return byKey(settingKeys, (key) => given[key]) as SettingsRequest;
}

function parserOf(type: SettingType): Parser | undefined {
  if (type.kind === 'flag') return yesOrNo;
  if (type.kind === 'choice') return (word) => choiceArgument(type, word);
  if (type.kind === 'memory') return memorySize;
  if (type.kind === 'count') return wholeNumber(type.min, type.max);
  if (type.kind === 'decimal') return decimalBetween(type.min, type.max);
  if (type.kind === 'list') return each(String);
  return type.kind === 'duration' ? durationBetween(type.min, type.max) : undefined;
}

function choiceArgument(type: ChoiceType, word: string): string {
  const choice = choiceOf(type, word);
  if (choice !== undefined) return choice;
  throw new InvalidArgumentError(`Allowed choices are ${wordsOf(type).join(', ')}.`);
}

function cpuModelArgument(text: string): string {
  if (new RegExp(cpuModelPattern).test(text)) return text;
  throw new InvalidArgumentError(
    'Expected the name of a model, such as x86-64-v3. Flags go in --cpu-flags.',
  );
}

function cpuFlagsArgument(text: string, earlier: readonly string[] = []): string[] {
  const flags = text.split(',').map((flag) => flag.trim().toLowerCase());
  if (flags.every((flag) => new RegExp(cpuFlagPattern).test(flag))) return [...earlier, ...flags];
  throw new InvalidArgumentError('Expected flags that each start with + or -, such as +vmx,-hle.');
}

function topologyArgument(text: string): Partial<Topology> {
  const settings = new Settings(text.split(','), ['sockets', 'cores', 'threads']);
  const count = wholeNumber(1, limits.maxCpus);
  return {
    ...settings.field('sockets', count, 'sockets'),
    ...settings.field('cores', count, 'cores'),
    ...settings.field('threads', count, 'threads'),
  };
}

/** Repeatable, and separated by commas. */
export function tagsArgument(text: string, earlier: readonly string[] = []): string[] {
  const tags = text.split(',').map((tag) => tag.trim());
  if (tags.every((tag) => new RegExp(tagPattern).test(tag))) return [...earlier, ...tags];
  throw new InvalidArgumentError(
    'Expected tags of at most 64 letters, digits and _ . : = + / -, each starting with a letter, digit or _.',
  );
}

/** Repeatable, and separated by commas. */
export function poolsArgument(text: string, earlier: readonly string[] = []): string[] {
  const pools = text.split(',').map((pool) => pool.trim());
  if (pools.every((pool) => new RegExp(requestPattern).test(pool))) return [...earlier, ...pools];
  throw new InvalidArgumentError(
    'Expected POOL or POOL:optional. A VM names a device pool, not an address: see `holdfast pool list`.',
  );
}

function checkArgument(text: string): string {
  const check = parseCheck(text);
  if (typeof check === 'string') throw new InvalidArgumentError(`Expected ${check}.`);
  return text;
}
