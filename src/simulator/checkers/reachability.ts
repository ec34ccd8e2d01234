// The ground truth of which machines can reach what, from the state of the links rather than from what hosts believe.
// The reasons that hosts report are compared with it.

import type { Host } from '../../host/create-host.ts';
import type { HostInfo } from '../../manager/api.ts';
import type { HostId, ObjectId, VmId } from '../../model/ids.ts';
import { isQuorum, majority, type Voter, type Voting } from '../../model/record.ts';
import { rbdDisks, type VmSpec } from '../../model/vm/vm.ts';
import type { ObjectView } from '../../storage/api/storage.ts';
import type { Machine } from '../world/machine.ts';
import type { World } from '../world/world.ts';
import { fileOf } from './storage/replicas.ts';

/** A machine with a daemon that works. */
export interface Working {
  readonly machine: Machine;
  readonly host: Host;
}

export function working(world: Pick<World, 'machines'>): Working[] {
  return world.machines.flatMap((machine) => {
    const { host, isFrozen } = machine;
    return host === null || isFrozen ? [] : [{ machine, host }];
  });
}

/** Whether Ceph lets the host run the VM; true if that has no disk there. */
export function canUseCeph(
  { ceph }: Partial<Pick<World, 'ceph'>>,
  host: HostId,
  { disks = [] }: Partial<VmSpec>,
): boolean {
  return rbdDisks(disks).length === 0 || (ceph?.problem(host) ?? null) === null;
}

type Network = 'storage' | 'ha';

/** The partitions of a network: machines that reach each other, directly or through others. */
export function parts(
  world: Pick<World, 'areLinked'>,
  network: Network,
  machines: readonly Working[],
): Working[][] {
  const found: Working[][] = [];
  const rest = new Set(machines);
  for (const first of machines) {
    if (!rest.delete(first)) continue;
    const part = [first];
    // The loop also goes through what is added to the part meanwhile.
    for (const { machine } of part) {
      for (const other of rest) {
        if (!world.areLinked(network, machine.name, other.machine.name)) continue;
        rest.delete(other);
        part.push(other);
      }
    }
    found.push(part);
  }
  return found;
}

/** Describes one moment: it asks each host only once. */
export class Reachability {
  readonly #world: Pick<World, 'areLinked'>;
  readonly #working: ReadonlyMap<HostId, Working>;
  readonly #voting: (object: ObjectId) => Voting | null;
  readonly #infos = new Map<HostId, HostInfo | undefined>();
  readonly #objects = new Map<string, readonly ObjectView[]>();

  /** `voting`: see `Ledger.voting`. */
  constructor(
    world: Pick<World, 'areLinked'>,
    machines: readonly Working[],
    voting: (object: ObjectId) => Voting | null,
  ) {
    this.#world = world;
    this.#voting = voting;
    this.#working = new Map(machines.map((one) => [one.machine.name, one]));
  }

  /** The VM's objects, as listed by the host that knows most of them among those that the machine reaches: every host
   * should know them all. */
  objects(from: HostId, vm: VmId): readonly ObjectView[] {
    let most: readonly ObjectView[] = [];
    for (const name of this.#working.keys()) {
      if (!this.#isLinked(from, name)) continue;
      const objects = this.#ownObjects(name, vm);
      if (objects.length > most.length) most = objects;
    }
    return most;
  }

  /** Whether the machine can use the VM: for each object it must reach a majority of the voters and a replica of every
   * stripe. */
  canUse(from: HostId, vm: VmId, objects: readonly ObjectView[]): boolean {
    return objects.every((object) => this.#canUseObject(from, vm, object));
  }

  /** Whether the machine still has the component, on a device that works. What was lost with a replaced device comes
   * back only when it is rebuilt. */
  hasComponent(host: HostId, component: ObjectView['components'][number]['component']): boolean {
    const { machine } = this.#working.get(host) ?? {};
    const disk = machine?.diskWith(fileOf(component)) ?? null;
    if (disk === null) return false;
    const further = machine?.devices.find((one) => one.disk === disk);
    if (further === undefined) return this.storeProblem(host) === null;
    const device = this.#own(host)?.devices.find(({ name }) => name === further.name);
    return device?.problem === null;
  }

  #canUseObject(from: HostId, vm: VmId, { object, voters, components }: ObjectView): boolean {
    const heard = voters.filter((host) => this.#hears(from, host));
    if (heard.length < majority(voters.length)) return false;
    const voting = this.#voting(object);
    if (voting !== null && !isQuorum(voting, (voter) => this.hasVote(from, voter))) return false;
    const stripes = new Set(components.map((one) => one.stripe));
    for (const one of components) {
      if (!stripes.has(one.stripe) || !this.#isLinked(from, one.host)) continue;
      // The component's own host knows best whether it counts, because it reaches itself.
      if (this.#ownState(vm, object, one.component, one.host) === 'active')
        stripes.delete(one.stripe);
    }
    return stripes.size === 0;
  }

  /** Why the machine's store does not work, by its own account; null: it works. */
  storeProblem(host: HostId): string | null {
    const info = this.#own(host);
    return info?.storage === 'failed' ? (info.problem ?? 'it does not say why') : null;
  }

  /** What the machine says about itself. */
  #own(host: HostId): HostInfo | undefined {
    return this.#infos.getOrInsertComputed(host, () => {
      const own = this.#working.get(host)?.host.manager.hosts();
      return own?.find((one) => one.name === host);
    });
  }

  /** The VM's objects as that machine lists them; none if it does not know the VM. */
  #ownObjects(host: HostId, vm: VmId): readonly ObjectView[] {
    return this.#objects.getOrInsertComputed(`${host} ${vm}`, () => {
      const own = this.#working.get(host)?.host.manager;
      return own?.vms().some((one) => one.id === vm) === true ? own.vm(vm).objects : [];
    });
  }

  #hears(from: HostId, to: HostId): boolean {
    return this.#isLinked(from, to) && this.storeProblem(to) === null;
  }

  /** Whether the voter can be reached and still has its vote. A host with another disk than the one it voted with has
   * none. */
  hasVote(from: HostId, { host, store }: Voter): boolean {
    return this.#hears(from, host) && this.#own(host)?.devices[0]?.store === store;
  }

  #isLinked(from: HostId, to: HostId): boolean {
    return this.#working.has(to) && this.#world.areLinked('storage', from, to);
  }

  #ownState(vm: VmId, object: string, component: string, host: HostId): string | null {
    const view = this.#ownObjects(host, vm).find((one) => one.object === object);
    return view?.components.find((one) => one.component === component)?.state ?? null;
  }
}
