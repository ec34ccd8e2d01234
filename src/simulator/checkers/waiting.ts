// Checks that each VM on a master's wait list waits for something that is really missing. A VM that waits for a false
// reason would wait forever.

import type { HostId, VmId } from '../../model/ids.ts';
import { sum } from '../../model/primitives/totals.ts';
import { objectDisks } from '../../model/vm/vm.ts';
import type { World } from '../world/world.ts';
import { canUseCeph, type Reachability, type Working } from './reachability.ts';

type Seen = Pick<World, 'machines' | 'areLinked' | 'options'> & Partial<Pick<World, 'ceph'>>;

/** Returns what is wrong with the entries of all masters' wait lists. */
export function waitingProblems(
  world: Seen,
  up: readonly Working[],
  reach: Reachability,
  isAllowed: (vm: VmId, host: HostId) => boolean,
): string[] {
  return up.flatMap(({ machine: { name: master }, host }) =>
    host.manager.status().waiting.flatMap((entry) => {
      // The hosts that the master can order to start a VM, itself included.
      const targets = up.filter(
        ({ machine }) =>
          machine.member.kind === 'full' && world.areLinked('ha', master, machine.name),
      );
      const allowed = targets.filter(
        ({ machine }) => entry.reason !== 'capacity' || isAllowed(entry.vm, machine.name),
      );
      const problem = problemOf(world, reach, allowed, entry.vm, entry.reason);
      return problem === null
        ? []
        : [`${entry.name} waits for ${entry.reason} on ${master}: ${problem}`];
    }),
  );
}

function problemOf(
  world: Seen,
  reach: Reachability,
  targets: readonly Working[],
  vm: VmId,
  reason: string,
): string | null {
  const runsOn = targets.find(({ machine }) => machine.guests.get(vm)?.state === 'running');
  if (runsOn !== undefined) return `it runs on ${runsOn.machine.name}`;
  switch (reason) {
    case 'storage': {
      const able = targets.find((one) => canUse(world, reach, one, vm));
      return able === undefined ? null : `${able.machine.name} can use all its objects`;
    }
    case 'lock': {
      const isThere = world.machines.some((machine) => {
        const guest = machine.guests.get(vm);
        return guest !== undefined && guest.state !== 'exited';
      });
      return isThere ? null : 'it has no guest on any host';
    }
    case 'capacity': {
      const roomy = targets.find((one) => hasRoom(world, one, vm) && canUse(world, reach, one, vm));
      return roomy === undefined ? null : `${roomy.machine.name} has capacity for it`;
    }
    default:
      return null; // a pause between two attempts: `runProblems` reports that the VM does not run
  }
}

function canUse(world: Seen, reach: Reachability, { machine, host }: Working, vm: VmId): boolean {
  const spec = host.manager.vms().find((one) => one.id === vm)?.spec;
  if (spec === undefined || !canUseCeph(world, machine.name, spec)) return false;
  const objects = reach.objects(machine.name, vm);
  // The object of a disk may be known only to hosts that have no power.
  const areKnown = objectDisks(spec.disks).every(
    ({ name, required }) => required === false || objects.some((object) => object.name === name),
  );
  return areKnown && reach.canUse(machine.name, vm, objects);
}

function hasRoom({ options }: Seen, { machine, host }: Working, vm: VmId): boolean {
  const size = options.hosts.find((one) => one.name === machine.name);
  if (size === undefined) return false;
  const vms = host.manager.vms();
  const spec = vms.find((one) => one.id === vm)?.spec;
  const usedBytes = sum(vms.map((one) => (machine.guests.has(one.id) ? one.spec.memoryBytes : 0)));
  if (spec === undefined || spec.cpus > size.cpus) return false;
  return spec.memoryBytes <= size.memoryBytes - usedBytes;
}
