// Serialises a scenario to YAML, so that a failure found by `sim explore` can be read, kept and replayed. Each VM
// entry, step and check takes one line, and defaults are omitted.

import { Document, isCollection, isMap, isSeq } from 'yaml';
import { formatSize } from '../model/quantities.ts';
import { checkText } from './check-text.ts';
import type { ScenarioWorkload } from './cluster.ts';
import {
  defaultCluster,
  defaultHost,
  defaultSeed,
  defaultVm,
  gibibyte,
  numberedHosts,
} from './defaults.ts';
import { matching } from './names.ts';
import { optionKey } from './option-keys.ts';
import {
  type Check,
  defaultDurationMs,
  productStrategies,
  type Scenario,
  type ScenarioCluster,
  type ScenarioDevice,
  type ScenarioHost,
  type ScenarioVm,
} from './scenario.ts';
import { writeStep } from './steps/steps.ts';
import {
  changed,
  changes,
  type Plain,
  type PlainOrNot,
  percentText,
  present,
  timeText,
} from './values.ts';

/**
 * Returns text that `readScenario` reads as the same scenario, with `comment` as lines at its top.
 *
 * Two things change if the scenario was not read from a file: a partition gets a group of the hosts that none of its
 * groups has, and a check of VMs that no pattern matches becomes one check per VM.
 */
export function writeScenario(scenario: Scenario, comment: readonly string[] = []): string {
  const { name, seed, pending, durationMs, cluster, strategies, vms, steps, expect } = scenario;
  const names = vms.map((vm) => vm.name);
  const top = present({
    name,
    seed: changed(seed, defaultSeed),
    pending,
    duration: durationMs === defaultDurationMs(steps, expect) ? undefined : timeText(durationMs),
    cluster: writeCluster(cluster),
    strategies: unlessEmpty(changes(strategies, productStrategies)),
    vms: unlessEmpty(grouped(vms, cluster.backend === 'ceph')),
    steps: unlessEmpty(steps.map(writeStep)),
    expect: unlessEmpty(expect.flatMap((check) => writeCheck(check, names))),
  });
  const document = new Document(top, { aliasDuplicateObjects: false });
  if (isMap(document.contents)) {
    for (const { value } of document.contents.items) {
      const lines = isSeq(value) ? value.items : [value];
      for (const line of lines) if (isCollection(line)) line.flow = true;
    }
  }
  const comments = comment.flatMap((text) => text.split(/\r?\n|\r/));
  const head = comments.map((text) => `# ${text}`.trimEnd());
  // A line width of 0 keeps long lines from being folded.
  return [...head, document.toString({ lineWidth: 0, flowCollectionPadding: false })].join('\n');
}

// --- cluster -------------------------------------------------------------------------------------

function writeCluster(cluster: ScenarioCluster): Plain {
  const {
    hosts,
    options,
    drift,
    loss,
    balance,
    secondPath,
    keepers,
    overcommit,
    voteRetreat,
    partialReplicas,
    workload,
    ...rest
  } = cluster;
  return present({
    hosts: same(hosts, numberedHosts(hosts.length)) ? hosts.length : hosts.map(writeHost),
    ...changes(rest, defaultCluster),
    balance: balance && 'on',
    secondPath: secondPath && 'on',
    keepers: keepers && 'on',
    overcommit: overcommit && 'on',
    voteRetreat: voteRetreat === false ? 'off' : undefined,
    partialReplicas: partialReplicas === false ? 'off' : undefined,
    workload: workload && writeWorkload(workload),
    options: unlessEmpty(
      Object.fromEntries(
        Object.entries(options).map(([name, ms]) => [optionKey(name), timeText(ms)]),
      ),
    ),
    drift: unlessEmpty(mapped(drift, percentText)),
    loss: unlessEmpty(mapped(changes(loss, defaultCluster.loss), percentText)),
  });
}

function writeWorkload(workload: ScenarioWorkload): Plain {
  const { intervalMs, blocks, hotBlocks, ignoresReadErrors, forcesRings } = workload;
  return present({
    interval: timeText(intervalMs),
    blocks,
    hotBlocks,
    ignoresReadErrors,
    forcesRings,
    forcesQcow2: workload.forcesQcow2,
  });
}

function writeHost(host: ScenarioHost): Plain {
  const { kind, cpus, memoryBytes, diskBytes, site } = host;
  return present({
    name: host.name,
    kind: changed(kind, defaultHost.kind),
    cpus: changed(cpus, defaultHost.cpus),
    memory: memoryBytes === defaultHost.memoryBytes ? undefined : formatSize(memoryBytes),
    diskGiB: diskBytes === defaultHost.diskBytes ? undefined : diskBytes / gibibyte,
    site,
    accelerator: host.accelerator,
    workers: host.workers,
    workerMoves: host.workerMovesMs && timeText(host.workerMovesMs),
    diskClass: host.diskClass,
    devices: host.devices?.map(writeDevice),
    poolDevices: host.poolDevices,
  });
}

function writeDevice({ name, class: deviceClass, diskBytes }: ScenarioDevice): Plain {
  const diskGiB = diskBytes === defaultHost.diskBytes ? undefined : diskBytes / gibibyte;
  return present({ name, class: deviceClass, diskGiB });
}

// --- VMs -----------------------------------------------------------------------------------------

/** Makes one entry with a count of equal VMs `x-1`, `x-2`, ... that follow each other. */
function grouped(vms: readonly ScenarioVm[], hasCeph: boolean): Plain[] {
  const entries: Plain[] = [];
  for (let index = 0; index < vms.length;) {
    const vm = vms[index] as ScenarioVm;
    const base = vm.name.endsWith('-1') ? vm.name.slice(0, -2) : null;
    let count = 1;
    const isNext = (next: ScenarioVm | undefined) =>
      next?.name === `${base}-${count + 1}` && same({ ...next, name: vm.name }, vm);
    while (base !== null && base !== '' && isNext(vms[index + count])) count += 1;
    entries.push(writeVm(vm, count > 1 ? (base ?? vm.name) : vm.name, count, hasCeph));
    index += count;
  }
  return entries;
}

function writeVm(vm: ScenarioVm, name: string, count: number, hasCeph: boolean): Plain {
  const { memoryBytes, policy, objects, after, powered } = vm;
  return present({
    name,
    count: changed(count, 1),
    on: vm.on,
    cpus: changed(vm.cpus, defaultVm.cpus),
    memory: memoryBytes === defaultVm.memoryBytes ? undefined : formatSize(memoryBytes),
    disks: writeDisks(vm),
    policy: unlessEmpty(changes(policy, defaultVm.policy)),
    storageHosts: vm.components,
    objectHosts: unlessEmpty(objects),
    required: vm.required,
    storage:
      hasCeph && vm.cephDisks === undefined ? vm.storage : changed(vm.storage, defaultVm.storage),
    mount: vm.mount,
    unfenced: vm.unfenced,
    protected: changed(vm.protected, defaultVm.protected),
    priority: changed(vm.priority, defaultVm.priority),
    after: unlessEmpty(after),
    antiAffinity: vm.separate,
    separateRequired: vm.separateRequired,
    separateBy: vm.separateBy,
    together: vm.together,
    suitableHosts: vm.suitableHosts,
    networks: vm.networks?.map(({ bridge, vlan }) => (vlan === 0 ? bridge : `${bridge}:${vlan}`)),
    whenNetworkFails: vm.whenNetworkFails,
    pci: vm.pci,
    usb: vm.usb,
    maxRestarts: vm.maxRestarts,
    readyWhen: vm.readyWhen === 'heard' ? 'heartbeat' : vm.readyWhen,
    affinity: vm.affinity && { ...vm.affinity, hosts: unlessEmpty(vm.affinity.hosts) },
    isolationResponse: vm.isolationResponse,
    whenHung: vm.whenHung === 'leave' ? 'ignore' : vm.whenHung,
    powered: powered === defaultVm.powered ? undefined : powered ? 'on' : 'off',
  });
}

function writeDisks({ disksBytes, diskPolicies, cephDisks }: ScenarioVm): PlainOrNot {
  if (diskPolicies === undefined && same(disksBytes, defaultVm.disksBytes)) return undefined;
  return disksBytes.map(formatSize).map((size, index) => {
    const policy = diskPolicies?.[`disk${index}`];
    const storage = cephDisks?.includes(`disk${index}`) === false ? 'builtin' : undefined;
    if (policy === undefined && storage === undefined) return size;
    return present({ size, policy: policy && { ...policy }, storage });
  });
}

// --- checks --------------------------------------------------------------------------------------

function writeCheck(check: Check, names: readonly string[]): Plain[] {
  switch (check.kind) {
    case 'masters':
      return [{ at: timeText(check.atMs), masters: check.groups }];
    case 'counter': {
      const { counter, min, max } = check;
      return [present({ counter, min, max })];
    }
    case 'apart':
    case 'together':
      return [{ at: timeText(check.atMs), [check.kind]: check.patterns }];
    case 'refused': {
      const { stepAtMs, step, reason } = check;
      return [present({ at: timeText(stepAtMs), refused: step, reason })];
    }
    default:
      return patternsOf(check, names).map((vm) => {
        switch (check.kind) {
          case 'state': {
            const { state, on, for: reason } = check;
            return present({ at: timeText(check.atMs), vm, state, on, for: reason });
          }
          case 'never': {
            const { fromMs, toMs, state } = check;
            return { from: timeText(fromMs), to: timeText(toMs), vm, never: state };
          }
          case 'protected':
            return { at: timeText(check.atMs), protected: vm };
          case 'vmsPerHost': {
            const { atMs, on, min, max } = check;
            return present({ at: timeText(atMs), vmsPerHost: vm, on, min, max });
          }
          case 'restartedWithin':
            return { vm, restartedWithin: timeText(check.withinMs) };
        }
      });
  }
}

/** Returns the pattern that the check was read with, or another one that matches its VMs, or the name of each. */
function patternsOf(
  check: Extract<Check, { vms: readonly string[] }>,
  names: readonly string[],
): readonly string[] {
  const { vms, text } = check;
  const isRight = (pattern: string) => same(matching(pattern, names), vms);
  const written = text.split(' ').find((word) => checkText(check, word) === text);
  if (written !== undefined && isRight(written)) return [written];
  const [first = ''] = vms;
  if (vms.length < 2) return vms;
  let shared = first.length;
  while (!vms.every((name) => name.startsWith(first.slice(0, shared)))) shared -= 1;
  const pattern = `${first.slice(0, shared)}*`;
  return isRight(pattern) ? [pattern] : vms;
}

// --- leaving out ---------------------------------------------------------------------------------

/** Whether two values are equal as JSON, with their keys in the same order. */
function same(a: unknown, b: unknown): boolean {
  return JSON.stringify(a) === JSON.stringify(b);
}

function mapped(all: Readonly<Record<string, number>>, text: (value: number) => string) {
  return Object.fromEntries(Object.entries(all).map(([key, value]) => [key, text(value)]));
}

function unlessEmpty<T extends object>(all: T): T | undefined {
  return Object.keys(all).length === 0 ? undefined : all;
}
