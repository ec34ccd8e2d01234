// Turns the model of a real cluster into a scenario without faults. Its steps at time 0 establish what a new cluster
// does not have: hosts that are down or in maintenance, settings, and changes that wait for a VM's next start.

import { withoutRemovedHosts } from '../../model/ha/affinity.ts';
import { HostSites } from '../../model/host-sites.ts';
import { limits } from '../../model/limits.ts';
import { countOf, requiredDevices } from '../../model/passthrough/counts.ts';
import type { StoragePolicy } from '../../model/policy.ts';
import type { Reserve } from '../../model/settings/settings.ts';
import { maxNics } from '../../model/vm/nic.ts';
import type { PoolKind } from '../../scenario/cluster.ts';
import {
  defaultCluster,
  defaultHost,
  defaultSeed,
  defaultVm,
  mebibyte,
} from '../../scenario/defaults.ts';
import {
  defaultDurationMs,
  productStrategies,
  type Scenario,
  type ScenarioHost,
  type ScenarioVm,
  type StepKind,
} from '../../scenario/scenario.ts';
import type { ClusterModel, ModelHost, ModelObject, ModelVm } from '../../schema/cluster/model.ts';

/** A disk's size does not affect a failover, and small ones are quick to simulate. */
const diskBytes = 4 * mebibyte;

export function scenarioOf(model: ClusterModel): Scenario {
  const master = model.hosts.find(({ name, isUp }) => isUp && name === model.master)?.name;
  const { admission, preferredSite } = model;
  const runsVms = (name: string | undefined): name is string =>
    model.hosts.some(({ site, kind }) => site === name && kind === 'full');
  const names = new Set(model.vms.map(({ name }) => name));
  return {
    name: `Cluster ${model.name}`,
    seed: defaultSeed,
    pending: null,
    durationMs: defaultDurationMs([], []),
    cluster: {
      ...defaultCluster,
      hosts: model.hosts.map((host) => ({ ...hostOf(host), ...devicesOf(host, model) })),
      ...(model.pools && {
        pools: Object.fromEntries(model.pools.map((it) => [it.name, kindOf(it)])),
      }),
      options: model.timingsMs,
      ...(model.secondPath === true && { secondPath: true }),
      ...(model.voteRetreat !== true && { voteRetreat: false }),
      ...(runsVms(preferredSite) && { preferredSite }),
      ...(model.partialReplicas !== true && { partialReplicas: false }),
      backend: model.vms.some(({ usesCeph }) => usesCeph) ? 'ceph' : 'builtin',
      ...(admission !== null &&
        admission.hostFailures < model.hosts.length && { admission: reserveOf(admission, model) }),
      ...(master !== undefined && { master }),
    },
    strategies: productStrategies,
    vms: model.vms.map((vm) => vmOf(vm, model.hosts, names)),
    steps: initialSteps(model).map((step) => ({ ...step, atMs: 0 })),
    expect: [],
  };
}

/** A new cluster refuses a reserve for a site if it has only one. */
function reserveOf({ siteFailure, ...rest }: Reserve, { hosts }: ClusterModel): Reserve {
  const hasSites = new HostSites(hosts).withVmHosts().length > 1;
  return { ...rest, ...(siteFailure && hasSites && { siteFailure }) };
}

function initialSteps({ hosts, vms, isDisarmed, timingProfile }: ClusterModel): StepKind[] {
  const steps: StepKind[] = [];
  const via = null;
  for (const { name: host, hasFenceAgent } of hosts)
    if (hasFenceAgent) steps.push({ kind: 'fenceAgent', host });
  for (const { name: host, isUp } of hosts) if (!isUp) steps.push({ kind: 'crash', host });
  for (const { name: host, isUp, isDraining } of hosts) {
    if (isUp && isDraining) steps.push({ kind: 'maintenance', host, on: true, force: true, via });
  }
  if (isDisarmed) steps.push({ kind: 'ha', armed: false, via });
  if (timingProfile !== 'default') steps.push({ kind: 'timing', profile: timingProfile, via });
  for (const { name: vm, size, nextSize, nextPci: pci } of vms) {
    const isResized = size.cpus !== nextSize.cpus || size.memoryBytes !== nextSize.memoryBytes;
    if (isResized) steps.push({ kind: 'setVm', vm, ...nextSize, tag: null, via });
    if (pci) steps.push({ kind: 'setVm', vm, pci, memoryBytes: null, tag: null, via });
  }
  return steps;
}

function hostOf({ name, kind, site, capacity, accelerator }: ModelHost): ScenarioHost {
  return {
    name,
    ...defaultHost,
    kind,
    site,
    ...(capacity.memoryBytes > 0 && {
      cpus: capacity.cpus,
      memoryBytes: Math.max(1, Math.floor(capacity.memoryBytes / mebibyte)) * mebibyte,
    }),
    ...((accelerator === 'kvm' || accelerator === 'tcg') && { accelerator }),
  };
}

function kindOf({ bus, reachesOutside }: NonNullable<ClusterModel['pools']>[number]): PoolKind {
  if (bus === 'usb') return 'usb';
  return reachesOutside ? 'nic' : 'gpu';
}

/** A host has at least what its VMs require: a running guest may still wait for a USB device. */
function devicesOf(
  { name, poolDevices }: ModelHost,
  { pools = [], vms }: ClusterModel,
): Pick<ScenarioHost, 'poolDevices'> {
  const required = requiredDevices(vms.filter(({ host }) => host === name));
  const counts = pools
    .map(
      (it) =>
        [it.name, Math.max(countOf(poolDevices, it.name), countOf(required, it.name))] as const,
    )
    .filter(([, count]) => count > 0);
  return counts.length === 0 ? {} : { poolDevices: Object.fromEntries(counts) };
}

function vmOf(vm: ModelVm, hosts: readonly ModelHost[], names: ReadonlySet<string>): ScenarioVm {
  const { after = [], affinity, separateRequired, ...rules } = vm.rules;
  const full = hosts.filter(({ kind }) => kind === 'full').map(({ name }) => name);
  const suitableHosts = full.filter(
    (name) => name === vm.host || vm.unsuitableHosts.every(({ host }) => host !== name),
  );
  return {
    name: vm.name,
    ...defaultVm,
    on: vm.host,
    powered: vm.host !== null,
    protected: vm.isProtected,
    ...vm.size,
    ...rules,
    after: after.filter((name) => names.has(name)),
    affinity:
      affinity === undefined
        ? null
        : withoutRemovedHosts(affinity, new HostSites(hosts.filter(({ kind }) => kind === 'full'))),
    ...(separateRequired === true && { separateRequired }),
    ...(suitableHosts.length > 0 && suitableHosts.length < full.length && { suitableHosts }),
    // One card is kept free for `suitableHosts`.
    ...(vm.networks && { networks: vm.networks.slice(0, maxNics - 1) }),
    ...(vm.staysWhenNetworkFails === true && { whenNetworkFails: 'stay' }),
    ...(vm.pci && { pci: vm.pci }),
    ...(vm.usb && { usb: vm.usb }),
    ...storageOf(vm, hosts),
    ...(vm.fencedPath ? { mount: vm.fencedPath.hasLock ? 'nfs4' : 'san' } : { unfenced: true }),
  };
}

interface Layout {
  readonly policy: StoragePolicy;
  readonly hosts: readonly string[];
}

/** Objects on the same hosts fail together, so one disk stands for them all. So does one for all disks on Ceph. */
function storageOf(
  { objects, usesCeph }: ModelVm,
  hosts: readonly ModelHost[],
): Partial<ScenarioVm> {
  const all = objects.filter(({ disk }) => disk !== null).map((it) => layoutOf(it, hosts));
  const layouts = [...new Map(all.map((it) => [JSON.stringify(it), it])).values()];
  const disks = layouts
    .slice(0, limits.maxDisks - 2)
    .map((it, index) => ({ ...it, name: `disk${index}` }));
  const failuresToTolerate = Math.max(...objects.map((it) => it.failuresToTolerate));
  const namespace = objects
    .filter(({ disk }) => disk === null)
    .map((it) => ({ ...layoutOf({ ...it, failuresToTolerate }, hosts), name: 'namespace' }));
  const pins = Object.fromEntries([...namespace, ...disks].map((it) => [it.name, it.hosts]));
  if (disks.length === 0 && !usesCeph) return { objects: pins, storage: 'shared' };
  return {
    objects: pins,
    disksBytes: Array.from({ length: disks.length + Number(usesCeph) }, () => diskBytes),
    policy: disks[0]?.policy ?? { failuresToTolerate: 0, stripes: 1 },
    ...(disks.length > 1 && {
      diskPolicies: Object.fromEntries(disks.map((it) => [it.name, it.policy])),
    }),
    ...(usesCeph && { cephDisks: [`disk${disks.length}`] }),
  };
}

/** A scenario's objects are complete. Hosts that are down fill the gaps first; `ClusterCopy.reaches` accounts for the rest. */
function layoutOf(object: ModelObject, members: readonly ModelHost[]): Layout {
  const rank = ({ name, isUp }: ModelHost) =>
    object.replicas.includes(name) ? 0 : object.voters.includes(name) ? 1 : isUp ? 3 : 2;
  const ranked = members.toSorted((a, b) => rank(a) - rank(b));
  const able = ranked.filter(({ kind }) => kind === 'full' || object.disk === null);
  const failures = Math.min(
    object.failuresToTolerate,
    Math.floor((members.length - 1) / 2),
    able.length - 1,
  );
  const voters = 2 * failures + 1;
  const data = able.slice(0, Math.min(Math.max(object.replicas.length, failures + 1), voters));
  return {
    policy: {
      failuresToTolerate: failures,
      stripes: 1,
      ...(data.length > failures + 1 && { replicas: data.length }),
    },
    hosts: [...new Set([...data, ...ranked])].slice(0, voters).map(({ name }) => name),
  };
}
