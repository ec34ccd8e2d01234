// Connects the guests of a simulated machine, and other users of its disks, to that machine and to the world.

import type { GuestLaunch } from '../../ports/guests.ts';
import { FileClient } from './disk/file-client.ts';
import type { GuestSurroundings, VirtualGuest } from './guest/guest.ts';
import type { DisksOfVm, ProgramSurroundings } from './guest/program.ts';
import type { Machine, Surroundings } from './machine.ts';
import type { MachineClock } from './process.ts';

export function guestSurroundings(
  world: Surroundings,
  machine: Machine,
  clock: MachineClock,
  launch: GuestLaunch,
): GuestSurroundings {
  const { boots } = machine;
  return {
    ...programSurroundings(world, machine, launch),
    fileClient: new FileClient(world.time, {
      hasEnded: () => !machine.isPowered || machine.boots !== boots,
      reachesStorage: () => world.reachesSharedStorage(machine.name),
    }),
    host: machine.name,
    ceph: world.ceph,
    passthrough: machine.passthrough,
    clock,
    load: world.load(launch.name),
    changed: (guest) => guestChanged(world, machine, guest),
  };
}

export function programSurroundings(
  world: Surroundings,
  machine: Machine,
  of: DisksOfVm,
): ProgramSurroundings {
  const { truth, random, diskBytes } = world.vm(of);
  return {
    time: world.time,
    streams: machine.streams,
    truth,
    random,
    diskBytes,
    sharedDisk: (path) => world.sharedDisk(path, of.vm),
    workload: world.options.workload,
    misread: (...read) => world.notify('misread', machine, ...read),
    resumedStale: (guest, problem) => world.notify('resumedStale', machine, guest, problem),
    acknowledged: (...write) => world.notify('acknowledged', machine, ...write),
    flushed: (...write) => world.notify('flushed', ...write),
  };
}

function guestChanged(world: Surroundings, machine: Machine, guest: VirtualGuest): void {
  if (guest.isIncoming) {
    if (guest.isClearedAway) machine.incoming.delete(guest);
    return;
  }
  if (machine.incoming.delete(guest)) machine.guests.set(guest.vm, guest);
  if (guest.isClearedAway) machine.guests.delete(guest.vm);
  world.notify('guestChanged', machine, guest);
}
