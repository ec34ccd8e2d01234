// Observes which states a run really reaches while a replica is away. A plan only attempts: requests are refused, and faults miss.

import type { ClusterEvent } from '../../../model/events.ts';
import type { HostId } from '../../../model/ids.ts';
import { type Component, components, type DiskRecord } from '../../../model/record.ts';
import type { Point } from '../../../ports/probe.ts';
import type { StepKind } from '../../../scenario/scenario.ts';
import type { Ledger } from '../../checkers/ledger.ts';
import { fileOf } from '../../checkers/storage/replicas.ts';
import type { Machine, Observer } from '../../world/machine.ts';
import type { World } from '../../world/world.ts';

/** With their words in the summary. Each but `replicaAway` and the returns counts only while a replica is away. */
export const outageStates = {
  replicaAway: 'any',
  partialReplica: 'partial replica',
  merge: 'merge',
  retreat: 'retreat',
  twin: 'twin',
  rot: 'rot',
  fullDevice: 'full device',
  maintenance: 'maintenance',
  snapshot: 'snapshot',
  snapshotRemoval: 'snapshot removal',
  revert: 'revert',
  clone: 'clone',
  newDisk: 'new disk',
  newVm: 'new VM',
  stop: 'stop',
  start: 'start',
  migration: 'migration',
  resize: 'resize',
  backup: 'backup',
  restore: 'restore',
  secondFailure: 'second failure',
  firstReturnsFirst: 'the first host returns first',
  secondReturnsFirst: 'the second host returns first',
} as const;

export type OutageState = keyof typeof outageStates;

const statesOfEvents: Partial<Record<ClusterEvent['type'], OutageState>> = {
  'snapshot.created': 'snapshot',
  'snapshot.removed': 'snapshotRemoval',
  'snapshot.reverted': 'revert',
  'vm.cloned': 'clone',
  'vm.diskAdded': 'newDisk',
  'vm.created': 'newVm',
  'vm.stopped': 'stop',
  'vm.migrated': 'migration',
  'vm.diskResized': 'resize',
  'backup.created': 'backup',
  'backup.restoring': 'restore',
};

export class OutageStates implements Observer {
  readonly seen = new Set<OutageState>();
  /** When each host that is away now has left, the earliest first. */
  readonly awaySinceMs = new Map<HostId, number>();
  readonly #world: World;
  readonly #ledger: Ledger;
  readonly #inMaintenance = new Set<string>();
  /** The VMs whose lock was taken for a user, not by HA. */
  readonly #starting = new Set<string>();

  constructor(world: World, ledger: Ledger) {
    this.#world = world;
    this.#ledger = ledger;
    world.observe(this);
  }

  stepApplied({ kind }: StepKind): void {
    // Observers learn of a step before it has its effect.
    this.#world.time.after(0, () => this.#sample(kind === 'corruptDisk'));
  }

  daemonEnded(): void {
    this.#world.time.after(0, () => this.#sample());
  }

  emitted({ name }: Machine, { type }: ClusterEvent): void {
    if (type === 'host.maintenanceStarted') this.#inMaintenance.add(name);
    if (type === 'host.maintenanceEnded') this.#inMaintenance.delete(name);
    if (type === 'host.started' || type === 'host.up')
      this.#world.time.after(0, () => this.#sample());
    const state = statesOfEvents[type];
    if (state !== undefined) this.#note(state);
  }

  reached(_machine: Machine, point: Point): void {
    if (point.at === 'partial.merged') this.#note('merge');
    if (point.at === 'lock.taken' && point.byHa) this.#starting.delete(point.vm);
    if (point.at === 'lock.taken' && !point.byHa) this.#starting.add(point.vm);
    if (point.at === 'guest.started' && this.#starting.delete(point.vm)) this.#note('start');
    if (point.at === 'register.committed' && point.record.kind === 'disk') this.#sample();
  }

  #note(state: OutageState): void {
    if (this.#degraded().length > 0) this.seen.add(state);
  }

  #sample(hasRotted = false): void {
    const degraded = this.#degraded();
    this.#followHosts(degraded.length > 0);
    for (const disk of degraded) {
      const { blueprint, partials = [], retreat, inSync } = disk;
      const present = components(blueprint).filter((one) => !this.isAway(one));
      const drives = [...present, ...partials].flatMap(
        ({ host, id }) => this.#world.machine(host).diskWith(fileOf(id)) ?? [],
      );
      const hosts = blueprint.mirrors.flatMap(({ stripes: [first] }) =>
        first && inSync.includes(first.id) ? first.host : [],
      );
      const facts: [OutageState, boolean][] = [
        ['replicaAway', true],
        ['partialReplica', partials.some(({ isComplete }) => isComplete)],
        ['retreat', retreat !== undefined],
        ['twin', new Set(hosts).size < hosts.length],
        ['rot', hasRotted && drives.some(({ isRotten }) => isRotten)],
        ['fullDevice', drives.some(({ isFull }) => isFull)],
        ['maintenance', this.#inMaintenance.size > 0],
      ];
      for (const [state, holds] of facts) if (holds) this.seen.add(state);
    }
  }

  #followHosts(isDegraded: boolean): void {
    const since = this.awaySinceMs;
    const nowMs = this.#world.nowMs();
    const away = this.#world.machines.filter((one) => this.#isGone(one)).map(({ name }) => name);
    for (const [host, leftMs] of [...since].filter(([name]) => !away.includes(name))) {
      since.delete(host);
      // The hosts of a room leave and return together.
      const others = away.map((name) => since.get(name) ?? leftMs);
      if (!this.seen.has('secondFailure')) continue;
      if (others.some((ms) => ms > leftMs)) this.seen.add('firstReturnsFirst');
      if (others.some((ms) => ms < leftMs)) this.seen.add('secondReturnsFirst');
    }
    for (const host of away.filter((name) => !since.has(name))) {
      if (isDegraded && [...since.values()].some((ms) => ms < nowMs))
        this.seen.add('secondFailure');
      since.set(host, nowMs);
    }
  }

  /** The disks that have a replica which is away. */
  #degraded(): DiskRecord[] {
    return this.#ledger
      .disks()
      .filter(({ blueprint }) => components(blueprint).some((one) => this.isAway(one)));
  }

  /** Whether its host is gone, or its drive is dead, unplugged or replaced. */
  isAway({ host, id }: Component): boolean {
    const machine = this.#world.machine(host);
    const drive = machine.diskThatHad(fileOf(id));
    return (
      this.#isGone(machine) ||
      drive?.isFailed === true ||
      drive?.isPulled === true ||
      drive?.hasLost(fileOf(id)) === true
    );
  }

  /** Whether the host has no working daemon or no main device, or reaches fewer than half of the hosts. */
  #isGone({ name, host, disk, isFrozen }: Machine): boolean {
    const { machines } = this.#world;
    const linked = machines.filter((other) => this.#world.areLinked('storage', name, other.name));
    return host === null || isFrozen || disk.isFailed || 2 * linked.length < machines.length;
  }
}
