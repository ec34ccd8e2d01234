// Parses the VMs of a scenario. An entry with a count expands to that many VMs; they share its values, so that large
// clusters take little memory.

import { limits } from '../model/limits.ts';
import type { GuestNetwork } from '../model/network/guest-networks.ts';
import { maxDevicesPerBus, requestPattern } from '../model/passthrough/requests.ts';
import { maxNics } from '../model/vm/nic.ts';
import type { HostAffinity } from '../model/vm/vm.ts';
import type { Place } from '../yaml/place.ts';
import { memorySizeAt } from '../yaml/scalars.ts';
import type { ScenarioVm } from './cluster.ts';
import { defaultVm } from './defaults.ts';
import {
  boolean,
  complete,
  distinct,
  distinctList,
  type Field,
  integer,
  line,
  list,
  oneOf,
  oneOrList,
  optional,
  orNull,
  parts,
  type Read,
  raw,
  record,
  required,
  table,
  vmName,
} from './fields.ts';
import { createVmNames, type HostNames, type VmNames } from './names.ts';
import { checkStorage, storageOf, storageShape } from './read-storage.ts';
import { present } from './values.ts';

const maxVms = 100_000;

/** Keys of a VM file that change nothing here: every guest is the built-in one, and every host can run it. */
const hardwareKeys = ['boot', 'bootOrder', 'cdrom', 'cloudInit', 'cpuModel', 'machineType', 'nics'];

export function affinityOf(hosts: Field<readonly string[]>): Field<HostAffinity> {
  const flag = optional(boolean, false);
  return (place) => {
    const named = { hosts: optional(hosts, []), sites: orNull(list(line, 1, 64)) };
    const read = record({ ...named, required: flag, ranks: orNull(raw), failback: flag })(place);
    if (read === undefined) return undefined;
    if (read.hosts.length === 0 && read.sites === null) return place.report('needs hosts or sites');
    const problemOf = (host: string) =>
      read.hosts.includes(host) ? null : `${host} is not one of the hosts of this affinity`;
    const ranks = read.ranks === null ? null : table(problemOf, integer(0))(read.ranks);
    if (ranks === undefined) return undefined;
    return {
      hosts: read.hosts,
      ...(read.sites === null ? {} : { sites: read.sites }),
      ...(read.required ? { required: true } : {}),
      ...(ranks === null ? {} : { ranks }),
      ...(read.failback ? { failback: true } : {}),
    };
  };
}

/** One label stays a string, as in a VM's stored definition. */
export const labels: Field<string | readonly string[]> = (place) => {
  const all = oneOrList(distinct(line, new Set()))(place);
  return all?.length === 1 ? all[0] : all;
};

/** `heard` is the stored value, and a hidden alias of `heartbeat`. */
const readyWhen: Field<'started' | 'heard'> = (place) => {
  if (place.scalar() === 'heard') return 'heard';
  const value = oneOf('started', 'heartbeat')(place);
  return value === 'heartbeat' ? 'heard' : value;
};

/** `leave` is the stored value, and a hidden alias of `ignore`. */
const network: Field<GuestNetwork> = (place) => {
  const text = line(place);
  if (text === undefined) return undefined;
  const [, bridge, vlan] = /^(\w[\w.-]{0,14})(?::([1-9]\d*))?$/.exec(text) ?? [];
  if (bridge !== undefined && Number(vlan ?? 0) <= 4094) return { bridge, vlan: Number(vlan ?? 0) };
  return place.report(
    'expected a bridge such as br0, or with a VLAN from 1 to 4094 such as br0:20',
  );
};

const whenHung: Field<'restart' | 'leave'> = (place) => {
  if (place.scalar() === 'leave') return 'leave';
  const value = oneOf('restart', 'ignore')(place);
  return value === 'ignore' ? 'leave' : value;
};

export const deviceRequest: Field<string> = (place) => {
  const text = line(place);
  if (text === undefined || new RegExp(requestPattern).test(text)) return text;
  return place.report('expected a device pool, as POOL or POOL:optional');
};

function vmShape({ host, fullHost }: HostNames) {
  const pinned = distinctList(host, 1);
  return {
    name: required(vmName),
    count: optional(integer(1, maxVms), 1),
    on: orNull(fullHost),
    cpus: optional(integer(1, limits.maxCpus), defaultVm.cpus),
    memory: optional(memorySizeAt, defaultVm.memoryBytes),
    ...storageShape(pinned),
    protected: optional(boolean, defaultVm.protected),
    priority: optional(oneOf('highest', 'high', 'medium', 'low', 'lowest'), defaultVm.priority),
    // Read later, when the names of all VMs are known.
    after: orNull(raw),
    antiAffinity: orNull(labels),
    separateRequired: optional(boolean, false),
    separateBy: orNull(oneOf('host', 'site')),
    together: orNull(line),
    suitableHosts: orNull(distinctList(fullHost, 1)),
    networks: orNull(list(network, 1, maxNics)),
    whenNetworkFails: orNull(oneOf('migrate', 'stay')),
    pci: orNull(list(deviceRequest, 1, maxDevicesPerBus)),
    usb: orNull(list(deviceRequest, 1, maxDevicesPerBus)),
    maxRestarts: orNull(integer(0)),
    readyWhen: orNull(readyWhen),
    affinity: orNull(affinityOf(pinned)),
    isolationResponse: orNull(oneOf('pause', 'kill')),
    whenHung: orNull(whenHung),
    powered: optional(boolean, defaultVm.powered),
  };
}

type VmShape = ReturnType<typeof vmShape>;

interface VmEntry {
  readonly place: Place;
  readonly read: Partial<Read<VmShape>>;
  /** Null: the names could not be read. */
  readonly names: readonly string[] | null;
}

/** Also returns the names, which are known even if other values of the VMs are bad. */
export function readVms(
  place: Place | null,
  hosts: HostNames,
  hasCeph: boolean,
): { readonly vms: readonly ScenarioVm[] | undefined; readonly names: VmNames } {
  const items =
    place === null || place.isEmpty
      ? []
      : (place.items() ?? place.expected('a list of VMs') ?? null);
  const shape = vmShape(hosts);
  const entries = (items ?? []).map((item): VmEntry => {
    const read = parts(item, shape, hardwareKeys);
    checkStorage(item, read, hosts, hasCeph);
    if (read.separateRequired === true && read.antiAffinity === null) {
      item.child('separateRequired').report('needs an antiAffinity group');
    }
    if (read.separateBy === 'site' && read.antiAffinity === null) {
      item.child('separateBy').report('needs an antiAffinity group');
    }
    return { place: item, read, names: namesOf(item, read) };
  });
  const all = items === null ? null : allNames(entries);
  const names = createVmNames(all, groupsOf(entries));
  const afters = entries.map((entry) => readAfter(entry, names));
  checkCircles(entries, afters);
  const vms = entries.flatMap((entry, index) => expand(entry, afters[index], shape, hasCeph) ?? []);
  return { vms: all !== null && vms.length === all.length ? vms : undefined, names };
}

// --- names ---------------------------------------------------------------------------------------

function namesOf(place: Place, read: VmEntry['read']): readonly string[] | null {
  const { name, count } = read;
  if (name === undefined || count === undefined) return null;
  if (count === 1) return [name];
  if (name.length + 1 + String(count).length > limits.maxNameLength) {
    const last = `${name}-${count}`;
    place.child('name').report(`${last} is longer than ${limits.maxNameLength} characters`);
    return null;
  }
  return Array.from({ length: count }, (_, index) => `${name}-${index + 1}`);
}

/** The names of all VMs; null if some are not known. */
function allNames(entries: readonly VmEntry[]): readonly string[] | null {
  const seen = new Set<string>();
  for (const { place, names } of entries) {
    if (seen.size + (names?.length ?? 0) > maxVms) {
      return place.report(`this exceeds the limit of ${maxVms} VMs`) ?? null;
    }
    const twice = names?.find((name) => seen.has(name));
    if (twice !== undefined) place.child('name').report(`duplicate VM name ${twice}`);
    for (const name of names ?? []) seen.add(name);
  }
  return entries.every((entry) => entry.names !== null) ? [...seen] : null;
}

function groupsOf(entries: readonly VmEntry[]): Map<string, readonly string[]> {
  const groups = new Map<string, readonly string[]>();
  for (const { read, names } of entries) {
    if (read.name !== undefined && names !== null && names.length > 1) groups.set(read.name, names);
  }
  return groups;
}

// --- what starts after what ----------------------------------------------------------------------

function readAfter({ read }: VmEntry, names: VmNames): readonly string[] | undefined {
  if (read.after === undefined || read.after === null) return defaultVm.after;
  const lists = list(names.dependency)(read.after);
  return lists === undefined ? undefined : [...new Set(lists.flat())];
}

/**
 * Reports VMs that wait for each other, because they would never start. All VMs of an entry wait for the same VMs, so a
 * circle of entries is a circle of VMs.
 */
function checkCircles(
  entries: readonly VmEntry[],
  afters: readonly (readonly string[] | undefined)[],
): void {
  const entryOf = new Map<string, number>();
  for (const [index, { names }] of entries.entries()) {
    for (const name of names ?? []) entryOf.set(name, index);
  }
  const next = afters.map((after) => [
    ...new Set((after ?? []).flatMap((name) => entryOf.get(name) ?? [])),
  ]);
  // Entries that wait for none are removed again and again; whatever is left contains a circle.
  const waiters = next.map((): number[] => []);
  const open = next.map((before) => before.length);
  for (const [index, before] of next.entries()) {
    for (const other of before) waiters[other]?.push(index);
  }
  const free = open.flatMap((count, index) => (count === 0 ? [index] : []));
  for (let index = free.pop(); index !== undefined; index = free.pop()) {
    for (const waiter of waiters[index] ?? []) {
      open[waiter] = (open[waiter] as number) - 1;
      if (open[waiter] === 0) free.push(waiter);
    }
  }
  const first = open.findIndex((count) => count > 0);
  if (first < 0) return;
  // Every entry that is left waits for another one that is left, so this walk returns to an entry that it has passed.
  const behind = (index: number) => next[index]?.find((other) => open[other] !== 0) as number;
  const walk = new Set<number>();
  let back = first;
  for (; !walk.has(back); back = behind(back)) walk.add(back);
  const path = [...walk];
  const names = path.slice(path.indexOf(back)).map((index) => entries[index]?.read.name);
  const text = [...names.slice(0, 8), ...(names.length > 8 ? ['...'] : []), names[0]];
  entries[back]?.place
    .child('after')
    .report(`VMs that wait for each other never start: ${text.join(' after ')}`);
}

// --- VMs -----------------------------------------------------------------------------------------

function expand(
  { read, names }: VmEntry,
  after: readonly string[] | undefined,
  shape: VmShape,
  hasCeph: boolean,
): ScenarioVm[] | undefined {
  const whole = complete(read, shape);
  if (whole === undefined || names === null || after === undefined) return undefined;
  const { on, cpus, memory, priority, readyWhen, affinity, isolationResponse, whenHung } = whole;
  const { suitableHosts, together, maxRestarts, networks, whenNetworkFails, pci, usb } = whole;
  const vm = {
    on,
    cpus,
    memoryBytes: memory,
    ...storageOf(whole, hasCeph),
    protected: whole.protected,
    priority,
    after,
    separate: whole.antiAffinity,
    readyWhen,
    affinity,
    ...(whole.separateRequired ? { separateRequired: true as const } : {}),
    ...present({ suitableHosts, together, maxRestarts, networks, whenNetworkFails, pci, usb }),
    ...present({ separateBy: whole.separateBy }),
    isolationResponse,
    whenHung,
    powered: whole.powered,
  };
  return names.map((name) => ({ name, ...vm }));
}
