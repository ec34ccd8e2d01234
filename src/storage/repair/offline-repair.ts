// Schedules the repair of powered-off VMs: stale replicas, bad blocks, replicas on hosts that are gone, and disks that
// need another layout or other sites. The responsible host (the first reachable voter) takes the VM's lock *for repair* and opens the disks without
// a guest. They are then repaired like those of a running VM, so no new safety argument is needed: there is one writer,
// under the lock, with a lease.
//
// Nobody has to wait for this. A host that wants the lock for anything else asks for it (`lock.yield`); the disks are
// closed, and the lock is free a few milliseconds later. Data copied so far is not copied again. If the repairing host
// dies, others wait for its lease to expire, as always.

import { HoldfastError } from '../../model/errors.ts';
import type { StoreId, VmId } from '../../model/ids.ts';
import { replicaCount } from '../../model/policy.ts';
import { backoffMs } from '../../model/primitives/backoff.ts';
import {
  components,
  type DiskRecord,
  type NamespaceRecord,
  type ObjectRecord,
} from '../../model/record.ts';
import { isBinned } from '../../model/storage/recycle-bin.ts';
import type { Job } from '../../ports/jobs.ts';
import { flatMapOf, forEachOf, type Work } from '../../ports/slices.ts';
import type { BadBlock } from '../block/messages.ts';
import { objectAccessibility } from '../directory/accessibility.ts';
import { isSupported, withDisks } from '../directory/needs.ts';
import type { ObjectParts } from '../objects/parts.ts';
import { canSpread } from '../placement/sites.ts';
import { BadBlocks } from './bad-blocks.ts';
import { firstReachableVoter, IdleVms, type IdleVmsOptions } from './idle-vms.ts';
import { disksOf, OfflineSession, type SessionOptions } from './offline-session.ts';
import type { Relocations } from './relocation/relocations.ts';

/** How many VMs one host repairs at once. Copying a large disk may take hours, so a repair older than `recentMs` frees
 * its slot, up to `total`. Only `total` limits the first attempt for a last copy. */
const maxRunning = { recent: 2, total: 8 };
const recentMs = 60_000;
/** After a repair, the lock is left to others for this long. The time doubles with each repair that changed nothing. */
const cooldown = { minMs: 10_000, maxMs: 600_000 };
/** A repair runs for this long before it pauses for an update of a standby VM, so that both make progress. */
const minTurnMs = 15_000;
const searchMs = 60_000;

interface OfflineRepairOptions
  extends SessionOptions,
    IdleVmsOptions,
    Pick<ObjectParts, 'self' | 'jobs' | 'holder' | 'sites'> {
  readonly relocations: Relocations;
  /** The devices that have free capacity. */
  readonly devicesWithCapacity: () => readonly StoreId[];
}

interface Running {
  readonly session: OfflineSession;
  readonly ended: Promise<void>;
}

/** Another attempt is useless before `untilMs`, unless the fingerprint changes. */
interface Backoff {
  readonly fingerprint: string;
  /** Repairs in a row that left the fingerprint unchanged. */
  readonly repeats: number;
  readonly untilMs: number;
}

export class OfflineRepair {
  private readonly options: OfflineRepairOptions;
  private readonly idleVms: IdleVms;
  private readonly badBlocks = new BadBlocks();
  private readonly running = new Map<VmId, Running>();
  /** VMs that have a disk with work, or whose lock is held for repair. */
  private readonly pending = new Set<VmId>();
  /** When each VM's cooldown ends, in the order of the last attempts. */
  private readonly cooldowns = new Map<VmId, number>();
  private readonly backoffs = new Map<VmId, Backoff>();
  readonly job: Job;
  private devicesWithCapacity = '';
  private nextSearchMs = 0;

  constructor(options: OfflineRepairOptions) {
    const { directory, locks, holder } = options;
    this.options = options;
    this.job = options.jobs.add('offline-repair', {
      intervalMs: options.timings.repairIntervalMs,
      atTick: true,
      run: (job) => job.inSlices(this.round()),
    });
    this.idleVms = new IdleVms(options);
    for (const record of directory.namespaces()) this.onRecord(record);
    directory.onChange((record) => this.onRecord(record));
    options.relocations.onWanted((record) => this.onRecord(record));
    options.sites.onChange(() => {
      this.nextSearchMs = 0;
    });
    options.audits.onDue((record) => this.onRecord(record));
    options.disks.onBadBlock = (block) => this.onBadBlock(block);
    locks.onYield((vm) => this.yieldLock(vm));
    locks.pauseRepair = (vm) => this.pause(vm);
    holder.onLease({
      // A resync blocks until the lease is valid again, so there is nothing to pause.
      lapsed: (vm, paused) => {
        if (this.running.has(vm)) paused();
      },
      lost: (vm) => {
        const running = this.running.get(vm);
        if (running !== undefined) running.session.isInterrupted = true;
      },
    });
  }

  /** Call it after the jobs have stopped. Resolves when all locks are released. */
  async stop(): Promise<void> {
    await Promise.all([...this.running.values()].map(({ ended }) => ended));
  }

  private onBadBlock(block: BadBlock): void {
    const { self, directory, isStoreReachable } = this.options;
    const disk = directory.disk(block.object);
    const vm = disk && directory.namespace(disk.vm);
    if (vm === null || firstReachableVoter(vm, isStoreReachable) !== self) return;
    this.badBlocks.add(block);
    this.pending.add(vm.vm);
    this.backoffs.delete(vm.vm);
  }

  private hasBadBlocks({ id }: DiskRecord): boolean {
    return this.badBlocks.countOf(id) > 0;
  }

  private onRecord({ vm, id, kind }: ObjectRecord): void {
    if (kind === 'tombstone') this.badBlocks.forget(id);
    const { directory, work } = this.options;
    const record = directory.namespace(vm);
    const needsWork = (disk: DiskRecord) =>
      this.hasBadBlocks(disk) || work.reasonsOf(disk).length > 0;
    this.idleVms.update(vm, record);
    if (record === null) {
      this.pending.delete(vm);
      this.cooldowns.delete(vm);
      this.backoffs.delete(vm);
    } else if (record.lock.use === 'repair' || disksOf(directory, record).some(needsWork)) {
      this.pending.add(vm);
    } else this.pending.delete(vm);
  }

  private async yieldLock(vm: VmId): Promise<void> {
    const { directory, log } = this.options;
    const running = this.running.get(vm);
    if (running === undefined) return;
    log.info(
      `stopping the repair of ${directory.namespace(vm)?.name ?? vm}: its lock was requested`,
    );
    running.session.isInterrupted = true;
    await running.ended;
  }

  private async pause(vm: VmId): Promise<void> {
    const { clock, directory } = this.options;
    const session = this.running.get(vm)?.session;
    const record = directory.namespace(vm);
    if (!session || !record || clock.now() - session.startedAtMs < minTurnMs) return;
    // A resync resumes, but a restriping would start over each time.
    if (!disksOf(directory, record).some(({ next }) => next)) await this.yieldLock(vm);
  }

  private *round(): Work<void> {
    const { cooldowns, pending } = this;
    const { directory, absence } = this.options;
    yield* this.findMisplaced();
    const isAnythingGone = absence.isAnythingGone();
    if (!isAnythingGone && pending.size === 0) return;
    this.devicesWithCapacity = this.options.devicesWithCapacity().join();
    const vms = isAnythingGone ? directory.vmIds() : [...pending];
    const consider = (vm: VmId) => this.job.contain(vm, () => this.consider(vm));
    const due = yield* this.byDanger(vms.filter((vm) => !cooldowns.has(vm)));
    yield* forEachOf(due, consider);
    // VMs that were tried before come last, so that those that cannot be repaired do not starve the others.
    yield* forEachOf([...cooldowns.keys()], (vm) => {
      if (isAnythingGone || pending.has(vm)) consider(vm);
    });
  }

  /** A disk's record does not change when a site or a host returns, or this host learns the sizes of
   * its devices. */
  private *findMisplaced(): Work<void> {
    const { clock, directory, work } = this.options;
    if (clock.now() < this.nextSearchMs) return;
    this.nextSearchMs = clock.now() + searchMs;
    yield* forEachOf(directory.entries(), ({ record }) => {
      if (record.kind !== 'disk' || !isSupported(record)) return;
      if (this.pending.has(record.vm) || work.reasonsOf(record, ['move', 'refit']).length > 0)
        this.job.contain(record.vm, () => this.onRecord(record));
    });
  }

  /** The VMs that are due, beginning with those whose disks have the fewest usable replicas. */
  private *byDanger(vms: readonly VmId[]): Work<VmId[]> {
    if (this.isFull()) return [];
    const { directory } = this.options;
    const replicasOf = (disk: DiskRecord): number => this.usableReplicas(disk);
    const isBusy = this.isBusy();
    const ifDue = (vm: VmId) => {
      const record = directory.namespace(vm);
      if (record === null || (isBusy && !this.isUrgent(record)) || !this.isDue(record)) return [];
      if (isBinned(record)) return [{ vm, replicas: Number.MAX_VALUE }];
      const disks = disksOf(directory, record).filter((disk) => this.options.work.canBegin(disk));
      return [{ vm, replicas: Math.min(Number.MAX_SAFE_INTEGER, ...disks.map(replicasOf)) }];
    };
    const due = yield* flatMapOf(vms, (vm) => this.job.contain(vm, () => ifDue(vm)) ?? []);
    return due.sort((a, b) => a.replicas - b.replicas).map(({ vm }) => vm);
  }

  private usableReplicas({ blueprint, inSync }: DiskRecord): number {
    const { isStoreReachable } = this.options;
    return blueprint.mirrors.filter(({ stripes }) =>
      stripes.every(({ id, host, store }) => inSync.includes(id) && isStoreReachable(host, store)),
    ).length;
  }

  /** Begins the VM's repair if it is due. The record is read anew, because it may have changed between two slices. */
  private consider(id: VmId): void {
    const vm = this.options.directory.namespace(id);
    if (vm === null || this.isFull() || this.running.has(vm.vm)) return;
    // The recycle bin comes last, and takes at most one of the slots.
    if (isBinned(vm) && this.running.size > 0) return;
    if ((!this.isBusy() || this.isUrgent(vm)) && this.isDue(vm)) this.begin(vm);
  }

  /** Whether a disk is down to its last copy, and no repair has failed in the same circumstances. */
  private isUrgent(vm: NamespaceRecord): boolean {
    const { options } = this;
    const isLastCopy = (disk: DiskRecord): boolean =>
      replicaCount(disk.policy) > 1 &&
      this.usableReplicas(disk) === 1 &&
      options.work.canBegin(disk);
    if (!disksOf(options.directory, vm).some(isLastCopy)) return false;
    const backoff = this.backoffs.get(vm.vm);
    return backoff === undefined || backoff.fingerprint !== this.fingerprintOf(vm);
  }

  private isFull(): boolean {
    return this.running.size >= maxRunning.total;
  }

  private isBusy(): boolean {
    const sinceMs = this.options.clock.now() - recentMs;
    const recent = [...this.running.values()].filter(
      ({ session }) => session.startedAtMs > sinceMs,
    );
    return recent.length >= maxRunning.recent;
  }

  private isDue(vm: NamespaceRecord): boolean {
    const { self, clock, directory, isStoreReachable } = this.options;
    if ((this.cooldowns.get(vm.vm) ?? 0) > clock.now()) return false;
    if (!this.idleVms.isIdle(vm) || !withDisks(directory, vm).every(isSupported)) return false;
    const backoff = this.backoffs.get(vm.vm);
    const isBackedOff = backoff !== undefined && backoff.untilMs > clock.now();
    if (isBackedOff && backoff.fingerprint === this.fingerprintOf(vm)) return false;
    const isAbandoned = this.idleVms.isLockAbandoned(vm);
    if (vm.lock.holder !== null && !isAbandoned) return false;
    const isResponsible = firstReachableVoter(vm, isStoreReachable) === self;
    return isResponsible && (isAbandoned || this.canRepair(vm));
  }

  private canRepair(vm: NamespaceRecord): boolean {
    const { options } = this;
    const { directory, isStoreReachable } = options;
    return (
      objectAccessibility(vm, isStoreReachable).accessible &&
      disksOf(directory, vm).some(
        (disk) =>
          (options.work.canBegin(disk) || this.hasBadBlocks(disk)) &&
          objectAccessibility(disk, isStoreReachable).accessible,
      )
    );
  }

  private begin(vm: NamespaceRecord): void {
    const { clock } = this.options;
    const session = new OfflineSession(this.options, this.badBlocks, () => this.job.isStopped);
    const { promise: ended, resolve: end } = Promise.withResolvers<void>();
    this.running.set(vm.vm, { session, ended });
    this.idleVms.keepIdle(vm);
    void this.job.contain(vm.vm, async () => {
      await this.job.attempt(vm.vm, () => session.run(vm, (current) => this.assertIdle(current)));
      this.running.delete(vm.vm);
      this.cooldowns.delete(vm.vm);
      this.cooldowns.set(vm.vm, clock.now() + cooldown.minMs);
      end();
      if (session.epoch !== null && !session.isInterrupted) this.backOff(vm);
    });
  }

  /** A user may have just powered the VM on, or may be removing it. */
  private assertIdle(vm: NamespaceRecord): void {
    if (this.idleVms.isIdle(vm)) return;
    throw new HoldfastError('conflict', `VM ${vm.name} is not powered off, or is being removed`);
  }

  private backOff(vm: NamespaceRecord): void {
    const fingerprint = this.fingerprintOf(vm);
    const last = this.backoffs.get(vm.vm);
    const repeats = last?.fingerprint === fingerprint ? last.repeats + 1 : 0;
    const untilMs = this.options.clock.now() + backoffMs(cooldown, repeats);
    this.backoffs.set(vm.vm, { fingerprint, repeats, untilMs });
  }

  /** Sums up what a repair would change, and what it depends on. */
  private fingerprintOf(vm: NamespaceRecord): string {
    const { directory, isStoreReachable, absence } = this.options;
    const disks = disksOf(directory, vm).map(
      ({ blueprint, inSync, policy, acceptFrom, sizeBytes, partials }) => [
        partials?.length,
        acceptFrom,
        sizeBytes,
        policy,
        inSync,
        components(blueprint).map(({ id, host, store }) => [
          id,
          isStoreReachable(host, store),
          absence.isGone(host, store),
        ]),
      ],
    );
    const moves = disksOf(directory, vm).map((disk) => [
      this.options.relocations.hasLeavingReplica(disk),
      this.options.relocations.hasSlowReplica(disk),
      canSpread(this.options.sites, disk, 'replicas'),
    ]);
    const retired = disksOf(directory, vm).map((disk) =>
      disk.retired?.map((one) => [one, isStoreReachable(one.host, one.store)]),
    );
    return JSON.stringify([disks, moves, retired, this.devicesWithCapacity]);
  }
}
