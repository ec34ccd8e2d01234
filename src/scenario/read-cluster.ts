// Parses the cluster of a scenario: its hosts, its networks, and Holdfast's timing options.

import { deviceClasses, mainDeviceName } from '../model/device.ts';
import { limits, type Timings, timings, timingsProblem } from '../model/limits.ts';
import { labelRule } from '../model/names.ts';
import type { Reserve } from '../model/settings/settings.ts';
import { unknownKey } from '../yaml/nearest.ts';
import type { Place } from '../yaml/place.ts';
import { sizeAt } from '../yaml/scalars.ts';
import { poolKinds, type ScenarioWorkload } from './cluster.ts';
import {
  defaultCluster,
  defaultHost,
  defaultWorkload,
  gibibyte,
  mebibyte,
  numberedHosts,
} from './defaults.ts';
import {
  amount,
  boolean,
  complete,
  duration,
  each,
  type Field,
  hostName,
  integer,
  label,
  line,
  list,
  oneOf,
  optional,
  orNull,
  parts,
  percent,
  record,
  required,
  table,
} from './fields.ts';
import { createHostNames, type HostNames } from './names.ts';
import { optionKey, optionName, optionNames } from './option-keys.ts';
import type { ScenarioCluster, ScenarioDevice, ScenarioHost } from './scenario.ts';
import { present } from './values.ts';

const { maxHosts } = limits;
const maxHostMemoryBytes = 64 * 2 ** 40;
const maxHostDiskBytes = 2 ** 50;

const hostMemory: Field<number> = (place) =>
  sizeAt(place, { minBytes: mebibyte, maxBytes: maxHostMemoryBytes });

const deviceShape = {
  name: required(label),
  class: required(oneOf(...deviceClasses)),
  diskGiB: optional(amount(gibibyte, 0, maxHostDiskBytes), defaultHost.diskBytes),
};

const deviceEntry: Field<ScenarioDevice> = (place) => {
  const read = record(deviceShape)(place);
  if (read === undefined) return undefined;
  const { diskGiB: diskBytes, ...device } = read;
  return { ...device, diskBytes };
};

const poolName = (key: string): string | null =>
  new RegExp(labelRule.pattern).test(key) ? null : 'expected the name of a pool, such as gpu';

const hostShape = {
  name: required(hostName),
  kind: optional(oneOf('full', 'witness'), defaultHost.kind),
  cpus: optional(integer(1, 4096), defaultHost.cpus),
  memory: optional(hostMemory, defaultHost.memoryBytes),
  diskGiB: optional(amount(gibibyte, 0, maxHostDiskBytes), defaultHost.diskBytes),
  site: orNull(line),
  accelerator: orNull(oneOf('kvm', 'tcg')),
  workers: orNull(integer(0, limits.maxWorkers)),
  workerMoves: orNull(duration(100)),
  diskClass: orNull(oneOf(...deviceClasses)),
  devices: orNull(list(deviceEntry, 1, limits.maxDevices)),
  poolDevices: orNull(table(poolName, integer(1, 200))),
};

/** A name, or a map. */
const hostEntry: Field<ScenarioHost> = (place) => {
  if (place.text() !== undefined) {
    const name = hostName(place);
    return name === undefined ? undefined : { name, ...defaultHost };
  }
  const read = record(hostShape)(place);
  if (read === undefined) return undefined;
  const {
    memory,
    diskGiB,
    diskClass,
    devices,
    workers,
    workerMoves,
    accelerator,
    poolDevices,
    ...host
  } = read;
  const names = (devices ?? []).map(({ name }) => name);
  const twice = names.find((name, index) => name === mainDeviceName || names.indexOf(name) < index);
  if (twice !== undefined) {
    return place.child('devices').report(`duplicate device name ${twice}`);
  }
  const extras = present({
    diskClass,
    accelerator,
    workers,
    workerMovesMs: workerMoves,
    devices,
    poolDevices,
  });
  return { ...host, memoryBytes: memory, diskBytes: diskGiB, ...extras };
};

/** A number of equal hosts, or a list of hosts. */
const hostList: Field<readonly ScenarioHost[]> = (place) => {
  const count = place.number() ?? place.scalar();
  if (count !== undefined) {
    const isGood =
      Number.isInteger(count) && (count as number) >= 1 && (count as number) <= maxHosts;
    return isGood
      ? numberedHosts(count as number)
      : place.expected(`a number of hosts from 1 to ${maxHosts}, or a list of hosts`);
  }
  const items = place.items();
  if (items === null) return place.expected('a number of hosts or a list of hosts');
  if (items.length < 1 || items.length > maxHosts) {
    return place.report(`expected 1 to ${maxHosts} hosts, found ${items.length}`);
  }
  const hosts = each(place, hostEntry) ?? [];
  const names = new Set<string>();
  for (const [index, host] of hosts.entries()) {
    if (host !== undefined && names.has(host.name)) {
      items[index]?.child('name').report(`duplicate host name ${host.name}`);
    }
    if (host !== undefined) names.add(host.name);
  }
  const good = hosts.filter((host) => host !== undefined);
  if (good.length === hosts.length && good.every((host) => host.kind === 'witness')) {
    place.report('at least one host must be of the kind full');
  }
  return good.length === hosts.length && names.size === hosts.length ? good : undefined;
};

const options: Field<Readonly<Record<string, number>>> = (place) => {
  const known = (key: string) =>
    optionNames.includes(optionName(key)) ? null : unknownKey(key, optionNames.map(optionKey));
  const byKey = table(known, duration(1))(place);
  if (byKey === undefined) return undefined;
  const twice = optionNames.find(
    (name) => optionKey(name) !== name && name in byKey && optionKey(name) in byKey,
  );
  if (twice !== undefined) return place.child(twice).report(`duplicate of ${optionKey(twice)}`);
  const read = Object.fromEntries(Object.entries(byKey).map(([key, ms]) => [optionName(key), ms]));
  const changed = Object.entries(read).map(([name, ms]) => [`${name}Ms`, ms]);
  const result: Timings = { ...timings, ...Object.fromEntries(changed) };
  const problem = timingsProblem(result);
  return problem === null ? read : place.report(problem);
};

const reserve: Field<Reserve> = (place) => {
  const read = record({
    hostFailures: optional(integer(1, maxHosts - 1), 1),
    siteFailure: optional(boolean, false),
    action: optional(oneOf('warn', 'refuse'), 'warn'),
  })(place);
  if (read === undefined) return undefined;
  const { hostFailures, siteFailure, action } = read;
  return { hostFailures, ...(siteFailure && { siteFailure }), action };
};

const workloadEntry: Field<ScenarioWorkload> = (place) => {
  const read = record({
    interval: optional(duration(1), defaultWorkload.intervalMs),
    blocks: optional(integer(0, 256), defaultWorkload.blocks),
    hotBlocks: orNull(integer(1, 256)),
    ignoresReadErrors: optional(boolean, false),
    forcesRings: optional(boolean, false),
    forcesQcow2: optional(boolean, false),
  })(place);
  if (read === undefined) return undefined;
  const { interval: intervalMs, blocks, hotBlocks, ignoresReadErrors, forcesRings } = read;
  if (hotBlocks !== null && hotBlocks > blocks)
    return place.child('hotBlocks').report(`expected at most the ${blocks} blocks of the workload`);
  return {
    intervalMs,
    blocks,
    ...present({ hotBlocks }),
    ...(ignoresReadErrors && { ignoresReadErrors }),
    ...(forcesRings && { forcesRings }),
    ...(read.forcesQcow2 && { forcesQcow2: true }),
  };
};

/** Also returns the names of the hosts, which are known even if another key of the cluster is bad. */
export function readCluster(place: Place | null): {
  readonly cluster: ScenarioCluster | undefined;
  readonly names: HostNames;
  readonly hasCeph: boolean;
} {
  let names = createHostNames(null);
  const hosts: Field<readonly ScenarioHost[]> = (inner) => {
    const read = hostList(inner);
    if (read !== undefined) names = createHostNames(read);
    return read;
  };
  const loss = record({ storage: optional(percent(0, 100), 0), ha: optional(percent(0, 100), 0) });
  // `hosts` comes first, because the keys are read in the order of the shape and `drift` needs the names.
  const shape = {
    hosts: required(hosts),
    networks: optional(oneOf('separate', 'shared'), defaultCluster.networks),
    options: optional(options, defaultCluster.options),
    drift: optional(
      table((key) => names.problemOf(key), percent(-10, 10)),
      defaultCluster.drift,
    ),
    loss: optional(loss, defaultCluster.loss),
    backend: optional(oneOf('builtin', 'ceph'), defaultCluster.backend),
    guest: optional(oneOf('qemu', 'process'), defaultCluster.guest),
    balance: optional(boolean, false),
    secondPath: optional(boolean, false),
    keepers: optional(boolean, false),
    overcommit: optional(boolean, false),
    voteRetreat: optional(boolean, true),
    partialReplicas: optional(boolean, true),
    preferredSite: orNull((inner) => names.site(inner)),
    master: orNull((inner) => names.fullHost(inner)),
    admission: orNull(reserve),
    pools: orNull(table(poolName, oneOf(...poolKinds))),
    workload: orNull(workloadEntry),
  };
  const read = place === null ? {} : parts(place, shape);
  const known = { names, hasCeph: read.backend === 'ceph' };
  const whole = complete(read, shape);
  if (whole === undefined) return { cluster: undefined, ...known };
  const {
    balance,
    secondPath,
    keepers,
    overcommit,
    voteRetreat,
    partialReplicas,
    admission,
    master,
    pools,
    preferredSite,
    workload,
    ...rest
  } = whole;
  if (admission !== null && admission.hostFailures >= rest.hosts.length) {
    place?.child('admission').report(`needs at least ${admission.hostFailures + 1} hosts`);
  }
  const atSite = rest.hosts.filter(({ site }) => site === preferredSite);
  if (preferredSite !== null && atSite.every(({ kind }) => kind === 'witness'))
    place?.child('preferredSite').report(`${preferredSite} has only a witness, which runs no VMs`);
  const cluster = {
    ...rest,
    ...(balance && { balance }),
    ...(secondPath && { secondPath }),
    ...(keepers && { keepers }),
    ...(overcommit && { overcommit }),
    ...(!voteRetreat && { voteRetreat }),
    ...(!partialReplicas && { partialReplicas }),
    ...present({ admission, master, pools, preferredSite, workload }),
  };
  return { cluster, ...known };
}
