// The simulated world, as the steps of a scenario see it.

import type { Manager } from '../../manager/api.ts';
import { vmId } from '../../model/ids.ts';
import { rbdDisks } from '../../model/vm/vm.ts';
import type { ScenarioVm } from '../../scenario/scenario.ts';
import type { OnDevice, SimulatedDevice, SimulatedStage } from '../../scenario/steps/stage.ts';
import { groupCount, secondPool } from '../world/ceph/rados.ts';
import { damageVotes } from '../world/disk/vote-damage.ts';
import type { Machine } from '../world/machine.ts';
import type { World } from '../world/world.ts';
import { requestOf } from './set-up.ts';

export function simulatedStage(world: World, vms: readonly ScenarioVm[]): SimulatedStage {
  const truthOf = (manager: Manager, nameOrId: string) => {
    const { id, name } = manager.vm(nameOrId);
    return world.vm({ vm: id, name, disks: [] }).truth;
  };
  return {
    network: world,
    hostsAt: (site) => world.members.filter((it) => it.site === site).map(({ name }) => name),
    kept: world.kept,
    imports: world.imports,
    ceph: () => world.ceph.rados,
    setForeignWriter(vm, isOpen) {
      if (!isOpen) return world.ceph.closeForeign(vm);
      const known = world
        .manager()
        ?.vms()
        .find(({ name }) => name === vm);
      const images = rbdDisks(known?.spec.disks ?? []).map(({ image }) => image);
      for (const image of images.filter((one) => world.ceph.images.has(one)))
        world.ceph.openForeign(image, vm);
    },
    cephFaults: cephFaultsOf(world),
    host: (name) => world.machine(name),
    freezeDaemon(host, forMs, thread) {
      const machine = world.machine(host);
      if (thread !== undefined) return machine.stickThread(thread, forMs);
      machine.freezeDaemon();
      world.time.after(forMs, () => {
        if (machine.isFrozen) world.tell(`the daemon of ${host} resumes`);
        machine.thawDaemon();
      });
    },
    device: (on) => deviceOf(world, on),
    poolDevices: (host, pool) => ({
      pullOne: () => world.machine(host).passthrough.setOnePulled(pool, true),
      plugOne: () => world.machine(host).passthrough.setOnePulled(pool, false),
    }),
    uplinks: (host) => ({
      cut: (bridge, vlan) => world.machine(host).uplinks.cut(world.time, bridge, vlan),
      repair: (bridge) => world.machine(host).uplinks.repair(bridge),
    }),
    replaceDevice({ host, device }) {
      if (device === undefined) world.machine(host).replaceDisk();
      else world.machine(host).device(device).install();
    },
    guests: (vm) => guestsOf(world, vm),
    requestOf: (vm) => requestOf(vms.find(({ name }) => name === vm) as ScenarioVm),
    useDisk: (via, vm, disk, forMs) => (world.answering(via) as Machine).useDisk(vm, disk, forMs),
    expectBackup: (manager, vm) => world.copies.expectBackup(truthOf(manager, vm)),
    expectJob(manager) {
      const known = manager.vms().filter(({ name }) => vms.some((vm) => vm.name === name));
      return world.copies.expectJob(known.map(({ id }) => [id, truthOf(manager, id)]));
    },
    expectClone: (manager, vm, clone) => world.copies.expectClone(clone, truthOf(manager, vm)),
    expectCopyOfRemoved: ({ id, name }, copy) =>
      world.copies.expectClone(copy, world.vm({ vm: vmId(id), name, disks: [] }).truth),
    expectCopiedDisk: (manager, vm) => truthOf(manager, vm).expectCopiedDisk(),
  };
}

function deviceOf(world: World, { host, device }: OnDevice): SimulatedDevice {
  const machine = world.machine(host);
  const { disk } = device === undefined ? machine : machine.device(device);
  const set = (faults: Partial<typeof disk>): void => void Object.assign(disk, faults);
  return {
    fail: () => set({ isFailed: true }),
    slow: (slowerByMs) => set({ slowerByMs }),
    failRequests: (errorChance) => set({ errorChance }),
    fill: () => set({ isFull: true }),
    free: () => set({ isFull: false }),
    pull: () => disk.pull(),
    plug: () => set({ isPulled: false }),
    corrupt(blocks) {
      for (const { file, offset } of disk.corrupt(blocks)) {
        world.tell(`${host}: bits flip in ${file} at ${offset}`);
      }
    },
    setEncrypted: (isOn) => set({ encryption: isOn ? 'encrypted' : 'plain' }),
    takeImage: () => disk.takeImage(),
    damageVotes(damage, other) {
      machine.killDaemon();
      if (damageVotes(disk, world.machine(other).disk, damage) === null)
        world.tell('there is no such file');
      machine.startDaemon();
    },
    damageReplica(damage) {
      machine.killDaemon();
      const all = world.machines.flatMap(({ disks }) => disks);
      world.tell(disk.damageReplica(damage, all) ?? 'there is no such file');
      machine.startDaemon();
    },
    restoreImageOf(other) {
      const from = world.machine(other);
      const isDone =
        device === undefined ? machine.restoreDisk(from) : disk.restore(from.device(device).disk);
      if (!isDone) world.tell('there is no image');
    },
  };
}

function guestsOf(world: World, vm: string): ReturnType<SimulatedStage['guests']> {
  const { machines, time } = world;
  const guests = machines.flatMap((machine) => machine.guest(vm) ?? []);
  return {
    hosts: () => machines.filter((one) => one.guest(vm) !== null).map(({ name }) => name),
    kill() {
      for (const one of guests)
        if (one.state !== 'exited') one.exit(false, 'killed by the scenario');
    },
    hang() {
      for (const one of guests) if (one.state !== 'exited') one.isHung = true;
    },
    breakService() {
      for (const one of guests) one.isServiceBroken = true;
    },
    startAgent(agent) {
      for (const one of guests) one.os.memory.agent = agent;
    },
    panic(rebootAfterMs) {
      for (const one of guests)
        if (one.state === 'running') one.os.panic(rebootAfterMs ?? Number.POSITIVE_INFINITY);
    },
    ignoreUnplugs(forMs) {
      for (const one of guests) one.os.keepDisks(forMs ?? Number.POSITIVE_INFINITY);
    },
    setLoad({ cpu, memory }) {
      if (cpu !== null) world.load(vm).setCpuShare(cpu, time.now());
      if (memory !== null) world.load(vm).memoryShare = memory;
    },
    failStops(forMs) {
      for (const one of guests)
        one.stopsFailUntilMs = time.now() + (forMs ?? Number.POSITIVE_INFINITY);
    },
    failStarts(on, forMs) {
      const untilMs = time.now() + (forMs ?? Number.POSITIVE_INFINITY);
      for (const { name, startsFailUntilMs } of machines) {
        if (on === null || on.includes(name)) startsFailUntilMs.set(vm, untilMs);
      }
    },
  };
}

function cephFaultsOf({ ceph }: World): SimulatedStage['cephFaults'] {
  const second = Array.from({ length: groupCount }, (_, group) => secondPool + group);
  return {
    setGroupSilent: (group, isSilent) => ceph.rados.setGroupsSilent([group], isSilent),
    useSecondPool: (use) => ceph.useSecondPool(use),
    setSecondPoolSilent: (isSilent) => ceph.rados.setGroupsSilent(second, isSilent),
    setSecondPoolFull: (isFull) => ceph.rados.setSecondPoolFull(isFull),
    replaceMonitors: () => ceph.rados.replaceMonitors(),
  };
}
