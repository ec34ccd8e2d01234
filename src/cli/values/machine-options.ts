// The options of `vm create` and `vm set` for a VM's machine settings, tags and description, and the settings of a disk.

import { InvalidArgumentError, Option } from '@commander-js/extra-typings';
import { cpuModelPattern } from '../../model/cpu/cpu.ts';
import { cpuFlagPattern } from '../../model/cpu/flags.ts';
import { limits } from '../../model/limits.ts';
import { readSize } from '../../model/quantities.ts';
import {
  bandwidthKeys,
  bandwidthRange,
  type DiskSettings,
  diskBuses,
  diskSettingsOf,
  type LimitKey,
  limitKeys,
  maxIops,
  serialPattern,
} from '../../model/vm/disk-settings.ts';
import { guestSystems, type Topology, tagPattern } from '../../model/vm/machine-settings.ts';
import { wholeNumber } from '../shell/arguments.ts';
import { oneOf, Settings } from '../shell/settings.ts';
import { memorySize } from './quantity-arguments.ts';

export const machineOptions = {
  os: new Option(
    '--os <system>',
    'operating system of the guest; windows gets a local-time clock and Hyper-V enlightenments',
  ).choices(guestSystems),
  cpuModel: new Option(
    '--cpu-model <model>',
    'CPU model: auto (the best that every host can run), host, or one from `host show`, such as x86-64-v3',
  ).argParser(cpuModelArgument),
  cpuFlags: new Option(
    '--cpu-flags <flags>',
    'flags to add to the CPU model or to remove from it, such as +vmx,-hle',
  ).argParser(cpuFlagsArgument),
  uuid: new Option('--uuid <uuid>', "SMBIOS UUID; without it, the VM's id"),
  topology: new Option(
    '--topology <topology>',
    'CPU topology, such as sockets=1,cores=4,threads=2; it sets the number of vCPUs',
  ).argParser(topologyArgument),
  maxCpus: new Option(
    '--max-cpus <number>',
    'let the running guest grow to this many vCPUs',
  ).argParser(wholeNumber(1, limits.maxCpus)),
  maxMemory: new Option(
    '--max-memory <size>',
    'let the running guest grow to this much memory',
  ).argParser(memorySize),
  description: new Option('--description <text>', 'notes for people'),
};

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

export function serialArgument(text: string): string {
  if (new RegExp(serialPattern).test(text)) return text;
  throw new InvalidArgumentError('Expected at most 20 letters, digits and _ . + -.');
}

/** `read-iops` for `readIops`. */
export const limitName = (key: LimitKey): string =>
  key.replace(/[A-Z]/, (letter) => `-${letter.toLowerCase()}`);

export const isBandwidth = (key: LimitKey): boolean => bandwidthKeys.some((one) => one === key);

export function limitArgument(key: LimitKey, text: string): number {
  return isBandwidth(key) ? bandwidthArgument(text) : wholeNumber(1, maxIops)(text);
}

/** A bandwidth is a size, which may end in `/s`. */
export function bandwidthArgument(text: string): number {
  const { value, problem } = readSize(text.replace(/\/s$/, ''), bandwidthRange);
  if (problem === null) return value;
  throw new InvalidArgumentError(`${problem.replace(/^e/, 'E')}.`);
}

/** The keys that every kind of `--disk` takes. */
export const diskSettingNames: readonly string[] = ['bus', 'serial', ...limitKeys.map(limitName)];

export function diskSettingsArgument(settings: Settings): DiskSettings {
  const rates = limitKeys.flatMap((key) =>
    Object.entries(settings.field(limitName(key), (text) => limitArgument(key, text), key)),
  );
  return diskSettingsOf({
    ...settings.field('bus', oneOf(diskBuses), 'bus'),
    ...settings.field('serial', serialArgument, 'serial'),
    limits: Object.fromEntries(rates),
  });
}
