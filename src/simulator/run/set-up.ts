// Sets a scenario's world up for time 0: all hosts are up, all VMs are created, and the powered-on ones run on their
// hosts and are protected.

import type { VmRequest } from '../../manager/api.ts';
import { temporaryService } from '../../manager/services/records/temporary.ts';
import { type HostId, hostId } from '../../model/ids.ts';
import { type Timings, timings } from '../../model/limits.ts';
import { countOf, optionalDevices, requiredDevices } from '../../model/passthrough/counts.ts';
import {
  basicRequestOf,
  busOfKind,
  isOnlyOnCeph,
  ownDisksOf,
  scenarioCeph,
} from '../../scenario/cluster.ts';
import { defaultWorkload } from '../../scenario/defaults.ts';
import { type Scenario, type ScenarioVm } from '../../scenario/scenario.ts';
import { applySettings } from '../../scenario/steps/capacity.ts';
import { defaultOvercommitRatio, defaultThresholds } from '../../storage/devices/fullness.ts';
import { hiddenVms } from '../strategies/hidden-vms.ts';
import { cephDefinition } from '../world/ceph/ceph.ts';
import type { Workload } from '../world/guest/program.ts';
import { VirtualHardware } from '../world/hardware/hardware.ts';
import { VirtualHostNetwork } from '../world/host-network.ts';
import { type Machine, type MachineOptions } from '../world/machine.ts';
import { virtualSoftware } from '../world/software.ts';
import { World } from '../world/world.ts';
import { advance, advanceUntil, fulfilled, type Script } from './script.ts';

export interface SetUpOptions extends Omit<MachineOptions, 'seed' | 'timings' | 'workload'> {
  /** Used in place of the scenario's seed. */
  readonly seed?: number;
  readonly workload?: Workload;
}

const overcommitting = {
  ...defaultThresholds,
  overcommit: { ratio: defaultOvercommitRatio, isStrict: false },
};

/** Number of VMs that are made, or started, at the same time. */
const atOnce = 100;
const upWithinMs = 60_000;
const callWithinMs = 60_000;

/** Holdfast's timings with the scenario's options. Guests get less time to shut down, because a run is too short for
 * the default. */
function timingsOf(scenario: Scenario): Timings {
  const changed = Object.entries(scenario.cluster.options).map(([name, ms]) => [`${name}Ms`, ms]);
  return { ...timings, powerOffGraceMs: 20_000, ...Object.fromEntries(changed) };
}

export function createWorld(scenario: Scenario, options: SetUpOptions): World {
  const { cluster } = scenario;
  const world = new World({
    ...options,
    seed: options.seed ?? scenario.seed,
    hosts: cluster.hosts.map((host) => ({ ...host, drift: cluster.drift[host.name] ?? 0 })),
    networks: cluster.networks,
    loss: cluster.loss,
    ...(cluster.backend === 'ceph' ? { ceph: scenarioCeph } : {}),
    timings: timingsOf(scenario),
    workload: options.workload ?? cluster.workload ?? defaultWorkload,
  });
  const common = [
    ...new Set(scenario.vms.flatMap((vm) => vm.networks?.map((it) => it.bridge) ?? [])),
  ];
  const changesNetworks = scenario.steps.some(({ kind }) => kind === 'changeNetwork');
  for (const { name, accelerator = 'none', poolDevices } of cluster.hosts) {
    const machine = world.machine(name);
    for (const [pool, kind] of Object.entries(cluster.pools ?? {})) {
      for (let left = countOf(poolDevices, pool); left > 0; left -= 1)
        machine.passthrough.add(kind, { name: pool });
    }
    machine.software = virtualSoftware(machine, world.time);
    if (cluster.keepers) machine.installKeeper();
    if (cluster.overcommit) machine.hostOptions = { thresholds: overcommitting };
    if (changesNetworks) void new VirtualHostNetwork(machine, world);
    const bridges = scenario.vms.flatMap(({ suitableHosts: hosts }) =>
      hosts?.includes(name) ? bridgeOf(hosts) : [],
    );
    machine.capabilities = {
      ...machine.capabilities,
      accelerator,
      bridges: [...new Set([...bridges, ...common])],
      vlanBridges: common,
    };
  }
  if (scenario.steps.some(({ kind }) => kind === 'qualify')) equip(world);
  return world;
}

/** For qualifications, whose VMs no scenario lists. */
function equip(world: World): void {
  for (const machine of world.machines) void new VirtualHardware(machine, world);
  world.observe({
    reached(_, point) {
      if (point.at !== 'register.committed' || point.record.kind !== 'namespace') return;
      const { name, metadata } = point.record;
      if (metadata[temporaryService] !== undefined && !world.hasVm(name))
        world.addVm(name, [2 ** 22]);
    },
  });
}

/** Stands for whatever only these hosts have. */
function bridgeOf(hosts: readonly string[]): string {
  return `of-${hosts.join('+')}`;
}

/** A master that shuts down hands its role on, so the other hosts pretend to until this one has it. */
function* elect(world: World, master: string): Script<boolean> {
  const isElected = () =>
    world.machines.every(({ host }) => host?.manager.ha.status().master === master);
  if (isElected()) return true;
  const others = world.machines.flatMap(({ name, host }) =>
    name === master ? [] : (host?.manager ?? []),
  );
  for (const { shutdown } of others) shutdown.host().catch(() => undefined);
  yield* advanceUntil(world.time, isElected, upWithinMs, 100);
  for (const { shutdown } of others) shutdown.cancelHost();
  yield* advance(world.time, 4 * world.options.timings.heartbeatIntervalMs);
  return isElected();
}

/** Brings the world to time 0. Failures are written to the trace, and returned. */
export function* setUp(world: World, scenario: Scenario): Script<string[]> {
  const problems: string[] = [];
  const { time } = world;
  for (const machine of world.machines) machine.powerOn();
  const isUp = () =>
    world.machines.every((one) => (one.host?.manager.ha.status().master ?? null) !== null);
  if (!(yield* advanceUntil(time, isUp, upWithinMs))) problems.push('the cluster does not come up');
  yield* advance(time, 2 * world.options.timings.heartbeatIntervalMs); // all hosts have exchanged heartbeats
  if (!(yield* advanceUntil(time, () => reachEachOther(world), upWithinMs, 100))) {
    problems.push('not all hosts reach each other');
  }
  const { master } = scenario.cluster;
  if (master !== undefined && !(yield* elect(world, master)))
    problems.push(`${master} is not the master`);
  if (scenario.cluster.backend === 'ceph') yield* addCeph(world);
  if (scenario.cluster.pools !== undefined) problems.push(...(yield* addPools(world, scenario)));
  const make = (vm: ScenarioVm, via: Machine) => makeVm(world, vm, via);
  const files = hiddenVms(scenario.strategies, scenario.cluster.hosts);
  problems.push(...(yield* inBatches(world, [...files, ...scenario.vms], 'made', make)));
  yield* advance(time, 1000); // what was announced has arrived
  const on = scenario.vms.filter(
    (vm) => vm.powered && !problems.some((it) => it.startsWith(`${vm.name} `)),
  );
  // A VM that only wishes for devices must leave those that others require.
  const wishing = new Set(on.filter((vm) => optionalDevices([vm]) && !requiredDevices([vm])));
  for (const batch of [on.filter((vm) => !wishing.has(vm)), [...wishing]])
    problems.push(...(yield* inBatches(world, batch, 'started', startVm)));
  const shallBeProtected = on.filter((vm) => vm.protected).map((vm) => vm.name);
  if (!(yield* advanceUntil(time, () => areProtected(world, shallBeProtected), upWithinMs, 100))) {
    problems.push('not all VMs are protected');
  }
  yield* configure(world, scenario);
  world.begin();
  for (const problem of problems) world.tell(problem);
  return problems;
}

function* configure(world: World, { cluster }: Scenario): Script<void> {
  const manager = world.manager(null);
  if (
    manager === null ||
    (cluster.balance ??
      cluster.admission ??
      cluster.voteRetreat ??
      cluster.preferredSite ??
      cluster.partialReplicas ??
      cluster.secondPath) === undefined
  )
    return;
  yield* fulfilled(world.time, applySettings(cluster, manager), callWithinMs);
}

function* addPools(world: World, { cluster }: Scenario): Script<string[]> {
  const problems: string[] = [];
  const add = async (): Promise<void> => {
    const pools = world.manager(null)?.pools;
    for (const [name, kind] of Object.entries(cluster.pools ?? {})) {
      await pools?.create({ name, bus: busOfKind(kind) });
      for (const { name: host, passthrough } of world.machines) {
        for (const { address } of passthrough.named(name))
          await pools?.add(name, { host, address });
      }
    }
  };
  const added = add().catch((error: unknown) =>
    problems.push(`the pools are not made: ${String(error)}`),
  );
  yield* fulfilled(world.time, added, 10 * callWithinMs);
  yield* advance(world.time, 2000); // all hosts know the pools, and offer their devices
  return problems;
}

function* addCeph(world: World): Script<void> {
  // An adopted image may have the feature, or an administrator may enable it.
  world.ceph.createsWithLock = world.options.seed % 4 !== 3;
  const added = world
    .answering()
    ?.host?.settings.set('storage', cephDefinition, scenarioCeph.storage);
  if (added !== undefined) yield* fulfilled(world.time, added, callWithinMs);
}

function* inBatches(
  world: World,
  vms: readonly ScenarioVm[],
  what: string,
  act: (vm: ScenarioVm, via: Machine) => Promise<unknown>,
): Script<string[]> {
  const problems: string[] = [];
  for (let from = 0; from < vms.length; from += atOnce) {
    const batch = vms.slice(from, from + atOnce).map((vm, index) => {
      // Each host is asked in turn, so that none is the bottleneck of a large cluster.
      const via = world.machines[index % world.machines.length] as Machine;
      return act(vm, via).catch((error: unknown) => {
        problems.push(
          `${vm.name} is not ${what}: ${error instanceof Error ? error.message : String(error)}`,
        );
      });
    });
    yield* fulfilled(world.time, Promise.all(batch), callWithinMs);
  }
  return problems;
}

async function makeVm(world: World, vm: ScenarioVm, via: Machine): Promise<void> {
  world.addVm(vm.name, vm.disksBytes);
  await via.host?.manager.createVm(requestOf(vm));
}

export function requestOf(vm: ScenarioVm): VmRequest {
  // Without disk objects, the namespace object always has three voters.
  const hosts = isOnlyOnCeph(vm) && vm.components?.length !== 3 ? null : vm.components;
  const named = Object.entries(vm.objects).map(([object, hosts]) => [object, hosts.map(hostId)]);
  const atPath = (name: string) => ({
    path: `/${vm.mount ?? 'shared'}/${vm.name}/${name}`,
    ...(vm.unfenced && { unfenced: true }),
  });
  const shared = vm.disksBytes.map((_, index) => atPath(`disk${index}`));
  const own = ownDisksOf(vm);
  const mixed = { ...own, disks: [...own.disks, ...(vm.mount ? [atPath('extra')] : [])] };
  const nics = [
    ...(vm.networks ?? []).map(({ bridge, vlan }) => (vlan === 0 ? { bridge } : { bridge, vlan })),
    ...(vm.suitableHosts ? [{ bridge: bridgeOf(vm.suitableHosts) }] : []),
  ];
  return {
    ...basicRequestOf(vm),
    ...(vm.storage === 'shared' ? { disks: shared } : mixed),
    ...(nics.length > 0 && { nics }),
    ...(vm.pci && { pci: [...vm.pci] }),
    ...(vm.usb && { usb: [...vm.usb] }),
    ...(vm.whenNetworkFails && { whenNetworkFails: vm.whenNetworkFails }),
    ...(hosts === null ? {} : { hosts: hosts.map(hostId) }),
    ...(named.length === 0
      ? {}
      : { objectHosts: Object.fromEntries(named) as Record<string, HostId[]> }),
  };
}

async function startVm(vm: ScenarioVm, via: Machine): Promise<void> {
  await via.host?.manager.startVm(vm.name, vm.on === null ? {} : { on: hostId(vm.on) });
}

/** Whether all hosts take each other for reachable. A message that was lost on the way is sent again later. */
function reachEachOther(world: World): boolean {
  return world.machines.every((one) =>
    one.host?.manager.status().hosts.every(({ storage }) => storage === 'reachable'),
  );
}

function areProtected(world: World, names: readonly string[]): boolean {
  const [manager] = world.machines.flatMap((one) => one.host?.manager ?? []);
  if (names.length === 0) return true;
  const isProtected = new Set(
    manager?.vms().flatMap((vm) => (vm.protection.status === 'protected' ? [vm.name] : [])),
  );
  return names.every((name) => isProtected.has(name));
}
