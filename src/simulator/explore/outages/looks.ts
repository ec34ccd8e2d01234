// Looks at the VMs while failures last: which of them write, which have lost data, and whether one absent host has cost an object
// its quorum. After the failures have ended, most of that can no longer be seen.

import { mergeablePair } from '../../../model/disk-copies.ts';
import type { ClusterEvent } from '../../../model/events.ts';
import type { HostId, ObjectId, VmId } from '../../../model/ids.ts';
import { append } from '../../../model/primitives/multimap.ts';
import {
  type Component,
  components,
  type DiskRecord,
  isQuorum,
  type NamespaceRecord,
  type ObjectRecord,
  type Voter,
} from '../../../model/record.ts';
import type { Point } from '../../../ports/probe.ts';
import type { StepKind } from '../../../scenario/scenario.ts';
import { writingWithinMs } from '../../../scenario/verdicts.ts';
import type { Invariants } from '../../checkers/invariants.ts';
import { guestsOf } from '../../checkers/liveness.ts';
import { Reachability, working } from '../../checkers/reachability.ts';
import { currentCopies, hasSettledContent } from '../../checkers/storage/current-copies.ts';
import { fileOf } from '../../checkers/storage/replicas.ts';
import type { DiskWriter } from '../../world/guest/program.ts';
import type { Machine, Observer } from '../../world/machine.ts';
import type { World } from '../../world/world.ts';
import { type ListedSequence, listedSequenceOf } from './listed-sequences.ts';
import type { OutageStates } from './states.ts';

export interface Look {
  readonly atMs: number;
  readonly vm: string;
  readonly isWriting: boolean;
  /** The blocks whose last flushed write is on no working drive, although rot has not hit them. Each is `DISK/BLOCK`. */
  readonly lostBlocks: readonly string[];
  /** The blocks that simulated bit rot has destroyed. It damages different blocks in each run, so these are not compared. */
  readonly rottedBlocks: readonly string[];
  /** The times so far at which a guest of the VM has started or had a write acknowledged, or a client has opened a disk. */
  readonly activeMs: readonly number[];
  /** Since when a disk has had only in-sync replicas that are out of reach now. Null if each has one in reach, or could be merged. */
  readonly aloneSinceMs: number | null;
  /** How often it has been restored from a backup. */
  readonly restores: number;
  /** The number of the VM's disk objects, including the layers of its snapshots. */
  readonly objects: number;
  /** Whether rot has hit a block that no whole replica has intact. */
  readonly hasUnreadable: boolean;
  /** The hosts on which its disks have replicas, in sync or not. */
  readonly replicaHosts: readonly HostId[];
  /** Only full main devices keep a record from changing. Which vote is the first to find no room is a matter of chance. */
  readonly isVoterFull: boolean;
  /** Why it is down, if the mechanisms are known to cause that. */
  readonly sequence: ListedSequence | null;
}

/** A VM that is less available than it must be, or has less data. */
export interface Shortfall {
  readonly check: 'availability' | 'differential';
  readonly atMs: number;
  readonly vm: string;
  readonly text: string;
}

/** The time that a round of repair and a change of voters take. */
const changeMs = 3000;

export class Looks implements Observer {
  readonly taken: Look[] = [];
  readonly shortfalls: Shortfall[] = [];
  readonly #world: World;
  readonly #invariants: Invariants;
  readonly #states: OutageStates;
  readonly #lostVotes = new Set<string>();
  /** By the name of each VM. */
  readonly #activeMs = new Map<string, number[]>();
  readonly #restored: string[] = [];
  /** When a replica last left each disk's in-sync set. */
  readonly #evictedMs = new Map<ObjectId, number>();

  constructor(world: World, invariants: Invariants, states: OutageStates) {
    this.#world = world;
    this.#invariants = invariants;
    this.#states = states;
    world.observe(this);
  }

  stepApplied(step: StepKind): void {
    if (step.kind === 'damageVotes' || (step.kind === 'failDisk' && step.device === undefined))
      this.#lostVotes.add(step.host);
  }

  emitted(_machine: Machine, { type, vmName }: ClusterEvent): void {
    if (type === 'backup.restoring') this.#restored.push(vmName ?? '');
  }

  acknowledged(_machine: Machine, { name }: DiskWriter): void {
    append(this.#activeMs, name, this.#world.nowMs());
  }

  reached(_machine: Machine, point: Point): void {
    const { ledger } = this.#invariants;
    const active = (vm: VmId | undefined): void =>
      append(this.#activeMs, (vm && ledger.namespace(vm)?.name) ?? '', this.#world.nowMs());
    if (point.at === 'guest.started') active(point.vm);
    if (point.at === 'disk.opened' && point.hasClient) active(ledger.disk(point.object)?.vm);
    if (
      point.at === 'partial.merged' ||
      (point.at === 'disk.inSyncChanged' && point.removed.length > 0)
    )
      this.#evictedMs.set(point.object, this.#world.nowMs());
  }

  take(atMs: number): void {
    const world = this.#world;
    const { ledger } = this.#invariants;
    const up = working(world);
    const reach = new Reachability(world, up, (object) => ledger.voting(object));
    const hasQuorum = (record: ObjectRecord, counts = (_voter: Voter): boolean => true): boolean =>
      up.some(({ machine }) =>
        isQuorum(
          ledger.voting(record.id) ?? record,
          (voter) => reach.hasVote(machine.name, voter) && counts(voter),
        ),
      );
    const hasRoom = ({ host }: Voter): boolean => !world.machine(host).disk.isFull;
    for (const vm of ledger.namespaces().filter(({ lifecycle }) => lifecycle === 'ready')) {
      const objects = [vm, ...vm.disks.flatMap((id) => ledger.disk(id) ?? [])];
      const silenced = objects.filter((record) => !hasQuorum(record));
      const frozen = objects.filter((record) => !hasQuorum(record, hasRoom));
      this.#checkQuorums(atMs, vm, silenced);
      this.taken.push({
        atMs,
        vm: vm.name,
        isWriting: this.#isWriting(vm.name),
        ...this.#missingBlocks(vm),
        activeMs: [...(this.#activeMs.get(vm.name) ?? [])],
        aloneSinceMs: this.#aloneSinceMs(vm),
        restores: this.#restored.filter((name) => name === vm.name).length,
        objects: vm.disks.length,
        hasUnreadable: objects.some((one) => one.kind === 'disk' && this.#hasUnreadable(one)),
        replicaHosts: objects.flatMap((one) =>
          one.kind === 'disk' ? components(one.blueprint).map(({ host }) => host) : [],
        ),
        isVoterFull: silenced.length === 0 && frozen.length > 0,
        sequence: this.#sequenceOfFrozen(vm, frozen) ?? this.#sequenceOf(silenced),
      });
    }
  }

  /** An object that tolerates a failure keeps its quorum without any one host, whenever it was created. A retreat gives that up. */
  #checkQuorums(atMs: number, vm: NamespaceRecord, silenced: readonly ObjectRecord[]): void {
    const absent = this.#onlyAbsentHost();
    if (absent === null) return;
    for (const record of silenced) {
      const { id, policy, retreat, voters } = record;
      if (policy.failuresToTolerate === 0 || retreat || this.#invariants.ledger.joint(id)) continue;
      const name = record.kind === 'disk' ? `${vm.name}/${record.name}` : vm.name;
      const hosts = voters.map(({ host }) => host).join(', ');
      const text = `${name} has no quorum of ${hosts}, although only ${absent} is away`;
      this.shortfalls.push({ check: 'availability', atMs, vm: vm.name, text });
    }
  }

  /** Null unless all other hosts reach each other, and have never lost their votes. */
  #onlyAbsentHost(): HostId | null {
    const world = this.#world;
    const names = world.machines.map(({ name }) => name);
    const [absent] = names.filter((name) => this.#states.awaySinceMs.has(name));
    const others = names.filter((name) => name !== absent);
    const isWell = (name: HostId): boolean =>
      !this.#states.awaySinceMs.has(name) &&
      !this.#lostVotes.has(name) &&
      !world.machine(name).disk.isFull &&
      others.every((other) => world.areLinked('storage', name, other));
    return absent !== undefined && others.every(isWell) ? absent : null;
  }

  #isWriting(vm: string): boolean {
    const sinceMs = this.#world.nowMs() - writingWithinMs;
    return guestsOf(this.#world, vm).some(
      ({ guest }) =>
        guest.state === 'running' &&
        (this.#invariants.lastAcknowledgedMs(guest) ?? Number.NEGATIVE_INFINITY) >= sinceMs,
    );
  }

  #aloneSinceMs(vm: NamespaceRecord): number | null {
    const isHere = (one: Component): boolean => !this.#states.isAway(one);
    const times = vm.disks
      .flatMap((id) => this.#invariants.ledger.disk(id) ?? [])
      .filter(
        (disk) =>
          !components(disk.blueprint).some((one) => disk.inSync.includes(one.id) && isHere(one)),
      )
      .map((disk) =>
        mergeablePair(disk, 0)?.every(isHere) ? -1 : (this.#evictedMs.get(disk.id) ?? -1),
      );
    return times.length === 0 || times.includes(-1) ? null : Math.min(...times);
  }

  #missingBlocks(vm: NamespaceRecord): Pick<Look, 'lostBlocks' | 'rottedBlocks'> {
    if (!hasSettledContent(vm)) return { lostBlocks: [], rottedBlocks: [] };
    const { ledger, spoiled } = this.#invariants;
    const disks = vm.disks.flatMap((id) => ledger.disk(id) ?? []);
    const keyOf = ({ disk, block }: { disk: number; block: number }): string => `${disk}/${block}`;
    const present = disks.flatMap((disk) => currentCopies(this.#world, disk)).map(keyOf);
    const rotted = disks.flatMap(({ id }) => spoiled?.of(id) ?? []).map(keyOf);
    const missing = this.#world
      .truthOf(vm.vm)
      .flushedBlocks()
      .map(([disk, block]) => keyOf({ disk, block }))
      .filter((key) => !present.includes(key));
    return {
      lostBlocks: missing.filter((key) => !rotted.includes(key)),
      rottedBlocks: missing.filter((key) => rotted.includes(key)),
    };
  }

  #hasUnreadable(disk: DiskRecord): boolean {
    const files = components(disk.blueprint).map(({ id }) => fileOf(id));
    const intact = currentCopies(this.#world, disk).filter(({ file }) => files.includes(file));
    const rotted = this.#invariants.spoiled?.of(disk.id) ?? [];
    return rotted.some(({ block }) => intact.every((one) => one.block !== block));
  }

  /** The known case of vote-retreat.md that explains why the VM is down, if any. `frozen` are the VM's records that
   * cannot be changed, because too many of their voters are down or full. */
  #sequenceOfFrozen(vm: NamespaceRecord, frozen: readonly ObjectRecord[]): ListedSequence | null {
    const hasFullLoneVoter = ({ retreat, voters }: ObjectRecord): boolean =>
      retreat !== undefined &&
      voters.length === 1 &&
      voters.every(
        ({ host }) => this.#world.machine(host).disk.isFull && !this.#states.awaySinceMs.has(host),
      );
    if (this.#waitsForPartial(vm, frozen)) return 'partialCannotLeave';
    return frozen.some(hasFullLoneVoter) ? 'loneVoterFull' : null;
  }

  /** Whether the guest runs, and a partial replica that takes no writes is in one of the records that cannot change. */
  #waitsForPartial({ name }: NamespaceRecord, frozen: readonly ObjectRecord[]): boolean {
    const refusesWrites = ({ host, id }: Component): boolean => {
      if (this.#states.awaySinceMs.has(host)) return true;
      const drive = this.#world.machine(host).diskThatHad(fileOf(id));
      return (
        drive === null || drive.isFull || drive.isFailed || drive.isPulled || !drive.has(fileOf(id))
      );
    };
    return (
      guestsOf(this.#world, name).length > 0 &&
      frozen.some(
        (record) =>
          record.kind === 'disk' &&
          record.partials?.some((one) => one.isComplete && refusesWrites(one)),
      )
    );
  }

  /** Null unless listed sequences explain each object that has no quorum. */
  #sequenceOf(silenced: readonly ObjectRecord[]): ListedSequence | null {
    const { failAfterMs, retreatDelayMs } = this.#world.options.timings;
    const absences = {
      awaySinceMs: this.#states.awaySinceMs,
      lostVotes: this.#lostVotes,
      moveMs: failAfterMs + retreatDelayMs + changeMs,
    };
    const sequences = silenced.map((record) => listedSequenceOf(record, absences));
    return sequences.includes(null) ? null : (sequences[0] ?? null);
  }
}
