// The fault budget: decides which faults the cluster must survive right now. A fault is admitted, weakened or refused
// at the moment when it would happen, because its effect depends on how far earlier faults are repaired: a host counts
// as failed until its replicas are in sync again.
//
// Where data is at stake, only as much may fail as the policy tolerates: no protocol saves a write whose two disks are
// both lost. A power cut loses no disk, so by default (`data`) power cuts are unlimited: flushed data must survive any
// number of them. Faults of networks, daemons and guests are always unlimited.

import { haLimits } from '../../ha/limits.ts';
import { type Ballot, compareBallots } from '../../model/ballot.ts';
import type { HostId, ObjectId } from '../../model/ids.ts';
import { hostsNeeded, replicaCount } from '../../model/policy.ts';
import {
  type Component,
  components,
  type DiskRecord,
  groupsOf,
  hasPolicyStripes,
  homeVoters,
  type ObjectRecord,
  stripeMoveOf,
  votersOf,
} from '../../model/record.ts';
import type { Point } from '../../ports/probe.ts';
import type { StepKind } from '../../scenario/scenario.ts';
import type { VirtualDisk } from '../world/disk/disk.ts';
import { type Machine, type Observer } from '../world/machine.ts';
import type { World } from '../world/world.ts';

/** `policy`: no more hosts lose power at a time than each object tolerates; `data`: only the loss of disks is bounded;
 * `none`: nothing is bounded, and data may be lost; `beyond`: likewise, but the plan has only faults under which all
 * invariants hold. */
export type FaultBound = 'policy' | 'data' | 'none' | 'beyond';

interface Known {
  readonly ballot: Ballot;
  readonly record: ObjectRecord;
}

interface ObjectEntry {
  committed: Known | null;
  /** The newest record that was proposed: it may still be chosen, or have been chosen already. */
  proposed: Known | null;
}

/** For this long after the loss of a disk nothing else may fail: by then its replicas are out of the in-sync set. */
export const quietMs = 12_000;
/** Images are restored 1.5 s after they were taken at the earliest, so with this `generationInterval` all are detected. */
const detectingIntervalMs = 1000;

/** How long Holdfast itself may keep taking hosts away after these steps. */
const goesOnMs: Partial<Record<StepKind['kind'], number>> = {
  drillHost: 30_000,
  qualify: Infinity,
  update: Infinity,
  changeNetwork: Infinity,
};

export class Budget implements Observer {
  readonly #world: World;
  readonly #faultBound: FaultBound;
  readonly #objects = new Map<ObjectId, ObjectEntry>();
  /** Hosts whose main disks have lost their contents, or that no longer belong to the cluster; and data devices (as
   * stores) that have lost theirs, once or permanently. */
  readonly #lost = new Set<string>();
  /** How often the guest of each VM has hung. */
  readonly #hangs = new Map<string, number>();
  #quietUntilMs = 0;
  #disturbedMs = 0;

  constructor(world: World, faultBound: FaultBound) {
    this.#world = world;
    this.#faultBound = faultBound;
    world.observe(this);
  }

  get lostDisks(): ReadonlySet<string> {
    return this.#lost;
  }

  reached(_machine: Machine, point: Point): void {
    if (point.at !== 'register.accepting' && point.at !== 'register.committed') return;
    const { object, ballot, record } = point;
    const known = this.#objects.getOrInsertComputed(object, () => ({
      committed: null,
      proposed: null,
    }));
    if (isNewer(ballot, known.proposed)) known.proposed = { ballot, record };
    if (point.at === 'register.committed' && isNewer(ballot, known.committed)) {
      known.committed = { ballot, record };
    }
  }

  hostRemoved(host: HostId): void {
    this.#lost.add(host);
    this.#quietUntilMs = this.#world.nowMs() + quietMs;
  }

  /** Returns what to do instead: the step itself, a milder one, or nothing (null). */
  admit(step: StepKind): StepKind | null {
    if (this.#faultBound === 'none' || this.#faultBound === 'beyond') return step;
    const admitted = this.#admitted(step);
    const now = this.#world.nowMs();
    if (admitted === null) return null;
    if (isDisturbance(admitted))
      this.#disturbedMs = Math.max(this.#disturbedMs, now + (goesOnMs[admitted.kind] ?? 0));
    // A stopped VM's replica stays damaged until the next audit.
    if (admitted.kind === 'damageReplica') {
      this.#lost.add(admitted.host);
      this.#quietUntilMs = now + quietMs;
    }
    if (admitted.kind === 'failDisk' || admitted.kind === 'restoreDisk') {
      this.#lost.add(this.#storeOf(admitted.host, admitted.device));
      this.#quietUntilMs = now + quietMs;
    }
    // The host relearns its votes only while all other hosts are up, which the plan does not promise.
    if (admitted.kind === 'damageVotes' && admitted.file === 'journal')
      this.#lost.add(admitted.host);
    return admitted;
  }

  #admitted(step: StepKind): StepKind | null {
    if (isDisturbance(step) && this.#world.nowMs() < this.#quietUntilMs) return null;
    // A guest's exit fails no replica: the next guest reads everything.
    const isSecond = isDisturbance(step) && step.kind !== 'killGuest';
    if (isSecond && hasRot(this.#world)) return null;
    switch (step.kind) {
      case 'crash':
        return this.#standsPowerLoss(step.host) ? step : { kind: 'stopDaemon', host: step.host };
      case 'shutdown':
        return this.#standsPowerLoss(step.host) ? step : null;
      case 'boot':
        // The end of a loss of power that was made milder.
        return this.#faultBound === 'policy' && this.#world.machine(step.host).isPowered
          ? { kind: 'startDaemon', host: step.host }
          : step;
      case 'failDisk':
        return this.#standsDiskLoss(step.host, step.device) ? step : null;
      case 'damageReplica':
        return this.#standsRot(step.host) && this.#standsDiskLoss(step.host, undefined)
          ? step
          : null;
      case 'damageVotes':
        return this.#standsDiskLoss(step.host, undefined) ? step : null;
      case 'restoreDisk':
        return this.#standsRollback() && this.#standsDiskLoss(step.host, step.device) ? step : null;
      case 'pullDisk':
      case 'flakyDisk':
        // Writes that were not synced may be lost there, as if the host had lost its power.
        return this.#standsPowerLoss(step.host) ? step : null;
      case 'corruptDisk':
        return this.#standsRot(step.host) ? step : null;
      case 'repairDisk':
        // An empty disk in place of a good one would be a loss as well.
        return hasLostData(this.#disk(step.host, step.device)) ? step : null;
      case 'hangGuest':
      case 'panicGuest':
        return this.#standsHang(step.vm) ? step : null;
      case 'breakService':
        this.#standsHang(step.vm); // its restart counts like that of a hung guest
        return step;
      default:
        return step;
    }
  }

  /** A rollback that goes undetected breaks the promises of a voter, so no object may be left then. */
  #standsRollback(): boolean {
    if (this.#world.options.timings.agingIntervalMs <= detectingIntervalMs) return true;
    return [...this.#objects.values()].every(
      ({ committed }) => committed?.record.kind === 'tombstone',
    );
  }

  /** HA leaves a guest alone that hangs more often, for longer than a run lasts. */
  #standsHang(vm: string): boolean {
    const often = (this.#hangs.get(vm) ?? 0) + 1;
    this.#hangs.set(vm, often);
    return often <= haLimits.hungRestarts;
  }

  /** Whether all has been well for a while, no record is about to change, and each one `stands` the fault. */
  #isCalmAndAll(stands: (record: ObjectRecord) => boolean): boolean {
    if (this.#disturbedMs > 0 && this.#world.nowMs() < this.#disturbedMs + quietMs) return false;
    if (!this.#isWell()) return false;
    return [...this.#objects.values()].every(({ committed, proposed }) => {
      if (committed === null || isNewer(proposed?.ballot ?? null, committed)) return false;
      return stands(committed.record);
    });
  }

  /** Whether other hosts hold everything that this host holds, too. */
  #standsRot(host: string): boolean {
    return this.#isCalmAndAll((record) => {
      if (record.kind !== 'disk') return true;
      if (isChanging(record)) return false;
      const copies = components(record.blueprint);
      if (!copies.every((one) => record.inSync.includes(one.id) && !this.#isLost(one)))
        return false;
      return record.blueprint.mirrors.length > 1 || !copies.some((one) => one.host === host);
    });
  }

  #isWell(): boolean {
    const world = this.#world;
    return (
      world.machines.every(
        (one) =>
          one.isPowered &&
          one.host !== null &&
          !one.isFrozen &&
          !one.isShuttingDown &&
          one.disks.every(
            (disk) => disk.slowerByMs === 0 && disk.errorChance === 0 && !disk.isPulled,
          ),
      ) &&
      world.storageNetwork.isWhole &&
      world.haNetwork.isWhole
    );
  }

  /** Whether no object has more failed hosts than it tolerates if this one fails, too. */
  #standsPowerLoss(host: string): boolean {
    if (this.#faultBound === 'data') return true;
    return [...this.#objects.values()].every(({ committed }) => {
      if (committed === null) return false;
      const { record } = committed;
      const failed = new Set([host, ...this.#failedHosts(record)]);
      const voters = hostsWithVote(record);
      const concerned = voters.filter((voter) => failed.has(voter)).length;
      return !voters.includes(host) || concerned <= tolerated(record);
    });
  }

  /** Hosts of the object without power, with a disk that is lost, pulled or flaky, or with a replica out of sync. */
  #failedHosts(record: ObjectRecord): string[] {
    const isDown = (host: string) => {
      const machine = this.#world.machine(host);
      return (
        !machine.isPowered ||
        this.#lost.has(host) ||
        machine.disks.some((it) => it.isPulled || it.errorChance > 0)
      );
    };
    const down = hostsWithVote(record).filter(isDown);
    if (record.kind !== 'disk') return down;
    const stale = components(record.blueprint).filter((one) => !record.inSync.includes(one.id));
    return [...down, ...stale.map((one) => one.host as string)];
  }

  /** Whether each object can do without this host, or this device of it, for ever. */
  #standsDiskLoss(host: string, device: string | undefined): boolean {
    return this.#isCalmAndAll((record) => {
      if (device !== undefined) return this.#standsLossOf(record, this.#storeOf(host, device));
      const voters = hostsWithVote(record);
      if (!voters.includes(host)) return this.#standsLossOf(record, host);
      const gone = voters.filter((voter) => voter === host || this.#lost.has(voter)).length;
      if (gone > tolerated(record) || isChanging(record)) return false;
      return this.#standsLossOf(record, host);
    });
  }

  /** Whether the object survives the loss of everything on this host, or on this device: each stripe must keep a
   * replica, and no replica that can come back may be out of sync. */
  #standsLossOf(record: ObjectRecord, hostOrStore: string): boolean {
    if (record.kind !== 'disk') return true;
    const isOn = ({ host, store }: Component) => host === hostOrStore || store === hostOrStore;
    const all = components(record.blueprint);
    if (!all.some(isOn)) return true;
    if (isChanging(record)) return false;
    if (!all.every((one) => record.inSync.includes(one.id) || this.#isLost(one))) return false;
    return stripesOf(record).every((copies) =>
      copies.some((one) => record.inSync.includes(one.id) && !isOn(one) && !this.#isLost(one)),
    );
  }

  #isLost({ host, store }: Component): boolean {
    return this.#lost.has(host) || this.#lost.has(store);
  }

  /** The host stands for its main device. */
  #storeOf(host: string, device: string | undefined): string {
    return device === undefined ? host : this.#world.machine(host).device(device).store;
  }

  #disk(host: string, device: string | undefined): VirtualDisk {
    const machine = this.#world.machine(host);
    return device === undefined ? machine.disk : machine.device(device).disk;
  }
}

/** A corrupt replica is a failure until it is repaired, and the cluster need not survive a second one. */
export function hasRot({ machines }: World): boolean {
  return machines.some(({ disks }) => disks.some((disk) => disk.isRotten));
}

/** The replicas of each stripe. */
export function stripesOf({ blueprint: { mirrors } }: DiskRecord): Component[][] {
  const stripes = mirrors[0]?.stripes ?? [];
  return stripes.map((_, index) => mirrors.flatMap((mirror) => mirror.stripes[index] ?? []));
}

/** With the home voters of a retreat, which still have its replicas and get their votes back. */
function hostsWithVote(record: ObjectRecord): string[] {
  return [...new Set([...votersOf(record), ...homeVoters(record)].map(({ host }) => host))];
}

function isNewer(ballot: Ballot | null, known: Known | null): boolean {
  return compareBallots(ballot, known?.ballot ?? null) > 0;
}

/** The number of failures that the object survives as it is now: a new policy counts only once the object matches
 * it. */
function tolerated(record: ObjectRecord): number {
  const votes = Math.min(...groupsOf(record).map((group) => Math.floor((group.length - 1) / 2)));
  const least = Math.min(record.policy.failuresToTolerate, votes);
  return record.kind === 'disk' ? Math.min(least, record.blueprint.mirrors.length - 1) : least;
}

/** Whether the object does not match its policy yet: a replica that is to be removed may be the only one left after a
 * failure. */
function isChanging(record: ObjectRecord): boolean {
  const { policy, voters, nextVoters } = record;
  if (record.retreat !== undefined) return true;
  if (nextVoters !== undefined || voters.length !== hostsNeeded(policy)) return true;
  if (record.kind !== 'disk') return false;
  const { mirrors } = record.blueprint;
  return (
    record.next !== undefined ||
    stripeMoveOf(record.blueprint) !== null ||
    mirrors.length !== replicaCount(policy) ||
    !hasPolicyStripes(record.blueprint, policy)
  );
}

/** Whether the disk has lost everything that was on it. */
export function hasLostData({ isFailed, isRestored }: VirtualDisk): boolean {
  return isFailed || isRestored;
}

/** Whether the step takes something away, if only for a while. */
function isDisturbance({ kind }: StepKind): boolean {
  const mends = [
    'heal',
    'restoreLink',
    'slowLink',
    'repairUplink',
    'boot',
    'startDaemon',
    'freeDisk',
    'repairDisk',
    'plugDisk',
    'powerOn',
    'removeVm',
    'restoreRemoved',
    'purgeRemoved',
    'copyRemoved',
    'restoreDisks',
    'purgeDisks',
    'createVm',
    'serveDisk',
    'unpinDisks',
    'imageDisk',
    'setClock',
    'fenceAgent',
    'confirmOff',
    'startAgent',
    'ignoreUnplug',
    'prepareRestart',
    'grace',
    'voteRetreat',
    'cancelMigration',
    'ha',
    'protect',
    'resizeDisk',
    'createSnapshot',
    'setSnapshot',
    'revertSnapshot',
    'removeSnapshot',
    'backup',
    'restoreLive',
    'replaceLive',
    'cancelRestore',
    'cutRepository',
    'clone',
    'flattenClone',
    'copyDisk',
    'suspend',
    'convert',
    'importVm',
    'changeSource',
    'startImported',
    'moveDisk',
    'setVm',
    'setLoad',
    'balance',
    'admission',
    'createProject',
    'backupJob',
    'allowPort',
    'removeFirewallGroup',
    'setFirewall',
    'addDisk',
    'removeDisk',
    'failStart',
    'startOsd',
    'thawOsd',
    'startMonitors',
    'freePool',
    'restoreKey',
    'reconnectToCeph',
  ];
  return !mends.includes(kind);
}
