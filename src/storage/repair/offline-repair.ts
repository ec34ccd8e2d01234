// Repairs the disks of VMs that are switched off: copies that missed something, copies on hosts that are gone, disks
// that need another layout. The responsible host (the first voter within reach) takes the VM's lock *for repair* and
// opens the disks without a guest, as any holder does. They come up to date like the disks of a guest. So no new safety
// argument is needed: there is one writer, under the lock, with a lease.
//
// Nobody has to wait for this. Whoever wants the lock for anything else asks for it (`lock.yield`): the disks are
// closed, and the lock is free some milliseconds later. What was copied so far is not copied again. If the repairing
// host dies, others wait for its lease, as always. Protected VMs are left to HA, which starts them. But a protected VM
// that nobody has run for `repairDelay` is repaired, too, so that it does not lose more copies and votes.

import { asHoldfastError, HoldfastError } from '../../model/errors.ts';
import type { Epoch, HostId, ObjectId, StoreId, VmId } from '../../model/ids.ts';
import type { Timings } from '../../model/limits.ts';
import { protectionOf } from '../../model/protection.ts';
import {
  components,
  type DiskRecord,
  type NamespaceRecord,
  type ObjectRecord,
  votersOf,
} from '../../model/record.ts';
import { type Clock, pause, type Timer } from '../../ports/clock.ts';
import type { Log } from '../../ports/log.ts';
import { objectAccessibility } from '../directory/accessibility.ts';
import type { Directory } from '../directory/directory.ts';
import { isSupported, withDisks } from '../directory/needs.ts';
import type { RepairedDisks, ServedDisks } from '../export/served-disks.ts';
import type { LeaseHolder } from '../lock/holder.ts';
import type { Locks } from '../lock/locks.ts';
import type { Absence } from './absence.ts';
import { isLaidOut } from './layout-step.ts';

/** How many VMs one host repairs at once. What takes longer than a minute leaves its place to another one, up to
 * `most`: copying a large disk may take hours. */
const maxRunning = { recent: 2, most: 8 };
const recentMs = 60_000;
/** After a repair, the lock is left to others for this long; twice as long after each one that was in vain, up to
 * `mostRestMs`, unless something has changed since. */
const restMs = 10_000;
const mostRestMs = 600_000;
/** The longest time in which copying may seem to stand still: a drive may need a second to refuse a block, and a region
 * has hundreds. */
const slowRegionMs = 600_000;
/** A start that fails, or a guest that ends at once, has the lock for less: that does not count as running the VM. */
const leastRunMs = 60_000;

interface Running {
  readonly begunAtMs: number;
  epoch: Epoch | null;
  /** Somebody wants the lock, or it is lost. */
  isOver: boolean;
  /** When the repair last made progress. */
  neededAtMs: number;
  readonly ended: Promise<void>;
}

export interface OffRepair {
  start(): void;
  /** Gives up all locks. */
  stop(): Promise<void>;
}

export function createOffRepair(options: {
  readonly self: HostId;
  readonly clock: Clock;
  readonly log: Log;
  readonly timings: Timings;
  readonly directory: Directory;
  readonly locks: Locks;
  readonly holder: LeaseHolder;
  readonly disks: ServedDisks;
  readonly absence: Absence;
  readonly isMember: (host: HostId) => boolean;
  readonly isHostReachable: (host: HostId) => boolean;
  /** The host's daemon was started without a store, so it can give no lock back. */
  readonly isWithoutStore: (host: HostId) => boolean;
  readonly isStoreReachable: (host: HostId, store: StoreId) => boolean;
  /** The devices that have room for something new. */
  readonly placesWithRoom: () => readonly StoreId[];
  /** Whether a step is under way on an open disk. Such a step may change the disk's record and copies only at its
   * end. */
  readonly isStepUnderWay: (disk: ObjectId) => boolean;
}): OffRepair {
  const { self, clock, log, timings, directory, locks, disks, isStoreReachable } = options;
  const running = new Map<VmId, Running>();
  /** VMs with a disk that is not laid out as its policy says or has a copy that does not count, and VMs whose lock
   * somebody has for repair. */
  const wanting = new Set<VmId>();
  /** Until when a VM is left alone, in the order of the last attempts. */
  const restingUntil = new Map<VmId, number>();
  /** Repairs in vain: what the disks were like then, how many there were, and until when it is of no use to try again. */
  const inVain = new Map<
    VmId,
    { readonly state: string; readonly times: number; readonly untilMs: number }
  >();
  /** Protected VMs that nobody runs, and since when. */
  const leftSince = new Map<VmId, number>();
  /** Protected VMs that are being run, and since when. */
  const runSince = new Map<VmId, number>();
  let places = '';
  let timer: Timer | null = null;
  let isStopped = false;

  function notice(record: ObjectRecord): void {
    const vm = directory.namespace(record.vm);
    if (vm === null || !isProtected(vm)) {
      leftSince.delete(record.vm);
      runSince.delete(record.vm);
    } else if (runner(vm) !== null) {
      if (!runSince.has(vm.vm)) runSince.set(vm.vm, clock.now());
    } else {
      const hasRun = clock.now() - (runSince.get(vm.vm) ?? clock.now()) >= leastRunMs;
      if (hasRun || !leftSince.has(vm.vm)) leftSince.set(vm.vm, clock.now());
      runSince.delete(vm.vm);
    }
    if (vm === null) {
      wanting.delete(record.vm);
      restingUntil.delete(record.vm);
      inVain.delete(record.vm);
    } else if (vm.lock.use === 'repair' || disksOf(vm).some(isWanting)) wanting.add(vm.vm);
    else wanting.delete(vm.vm);
  }
  for (const record of directory.namespaces()) notice(record);
  directory.onChange(notice);
  locks.onYield(yieldLock);
  options.holder.onLease({
    extended() {},
    // Copying waits until the lease is valid again, so nothing has to be stopped.
    lapsed(vm, stoodStill) {
      if (running.has(vm)) stoodStill();
    },
    regained() {},
    lost(vm) {
      const one = running.get(vm);
      if (one !== undefined) one.isOver = true;
    },
  });

  function disksOf(vm: NamespaceRecord): DiskRecord[] {
    return vm.disks.flatMap((object) => directory.disk(object) ?? []);
  }

  async function yieldLock(vm: VmId): Promise<void> {
    const one = running.get(vm);
    if (one === undefined) return;
    log.info(`the repair of ${nameOf(vm)} stops: its lock is wanted`);
    one.isOver = true;
    await one.ended;
  }

  function nameOf(vm: VmId): string {
    return directory.namespace(vm)?.name ?? vm;
  }

  function look(): void {
    timer = clock.after(timings.repairIntervalMs, look);
    places = options.placesWithRoom().join();
    const isAnyoneGone = options.absence.isAnyoneGone();
    if (isAnyoneGone) {
      for (const record of directory.namespaces())
        if (!restingUntil.has(record.vm)) consider(record);
    } else {
      for (const vm of wanting) if (!restingUntil.has(vm)) consider(directory.namespace(vm));
    }
    // VMs that can not be repaired come last, so that they do not keep all others from it.
    for (const vm of restingUntil.keys()) {
      if (isAnyoneGone || wanting.has(vm)) consider(directory.namespace(vm));
    }
  }

  function consider(record: NamespaceRecord | null): void {
    if (record === null || isBusy() || running.has(record.vm)) return;
    if (isDue(record)) begin(record);
  }

  function isBusy(): boolean {
    const sinceMs = clock.now() - recentMs;
    const recent = [...running.values()].filter(({ begunAtMs }) => begunAtMs > sinceMs);
    return recent.length >= maxRunning.recent || running.size >= maxRunning.most;
  }

  function isDue(vm: NamespaceRecord): boolean {
    if ((restingUntil.get(vm.vm) ?? 0) > clock.now()) return false;
    if (!isOff(vm) || !withDisks(directory, vm).every(isSupported)) return false;
    const last = inVain.get(vm.vm);
    if (last !== undefined && last.untilMs > clock.now() && last.state === stateOf(vm))
      return false;
    const { holder, use } = vm.lock;
    // If a host is merely away, its guest may go on when the host is back, so the lock is left alone. A protected guest
    // is ended then, so its lock can be taken once the host is gone.
    const isLeft =
      holder !== null &&
      (!options.isMember(holder) ||
        ((isProtected(vm) || use === 'serve' || isSwitchedOff(vm)) &&
          options.absence.isHostGone(holder)) ||
        (use === 'repair' && !options.isHostReachable(holder)) ||
        ((use !== undefined || isSwitchedOff(vm)) && options.isWithoutStore(holder)));
    if (holder !== null && !isLeft) return false;
    const first = votersOf(vm).find(({ host, store }) => isStoreReachable(host, store));
    return first?.host === self && (isLeft || canBeRepaired(vm));
  }

  function isOff(vm: NamespaceRecord): boolean {
    return vm.lifecycle === 'ready' && (!isProtected(vm) || isLeftByHa(vm));
  }

  /** Whether HA has left the VM: it would have started it long ago if that were possible. */
  function isLeftByHa(vm: NamespaceRecord): boolean {
    const host = runner(vm);
    if (host !== null) return options.absence.isHostGone(host);
    return clock.now() - (leftSince.get(vm.vm) ?? clock.now()) >= timings.repairDelayMs;
  }

  /** Looks at the register's record: a user may have switched the VM on, or may be removing it, just now. */
  function assertOff(vm: NamespaceRecord): void {
    if (isOff(vm)) return;
    throw new HoldfastError('conflict', `VM ${vm.name} is not just switched off`);
  }

  /** Whether there is something to do that can be done now. */
  function canBeRepaired(vm: NamespaceRecord): boolean {
    return (
      objectAccessibility(vm, isStoreReachable).accessible &&
      disksOf(vm).some(
        (disk) => hasWork(disk) && objectAccessibility(disk, isStoreReachable).accessible,
      )
    );
  }

  function hasWork(disk: DiskRecord): boolean {
    if (!isLaidOut(disk)) return true;
    // A component that is gone may still count: while nobody writes, nobody notices that it is missing.
    return components(disk.blueprint).some(
      ({ id, host, store }) =>
        options.absence.isGone(host, store) ||
        (!disk.inSync.includes(id) && isStoreReachable(host, store)),
    );
  }

  function begin(vm: NamespaceRecord): void {
    let end = () => {};
    const one: Running = {
      begunAtMs: clock.now(),
      epoch: null,
      isOver: false,
      neededAtMs: clock.now(),
      ended: new Promise((resolve) => {
        end = resolve;
      }),
    };
    running.set(vm.vm, one);
    repair(vm, one)
      .catch((error: unknown) => {
        log.debug(`${vm.name} is not repaired yet: ${asHoldfastError(error).message}`);
      })
      .finally(() => {
        running.delete(vm.vm);
        restingUntil.delete(vm.vm);
        restingUntil.set(vm.vm, clock.now() + restMs);
        if (one.epoch !== null && !one.isOver) noteOutcome(vm);
        end();
      });
  }

  /** What a repair would change, and what it needs for that. */
  function stateOf(vm: NamespaceRecord): string {
    const disks = disksOf(vm).map(({ blueprint, inSync, policy }) => [
      policy,
      inSync,
      components(blueprint).map(({ id, host, store }) => [id, isStoreReachable(host, store)]),
    ]);
    return JSON.stringify([disks, places]);
  }

  function noteOutcome(vm: NamespaceRecord): void {
    const state = stateOf(vm);
    const last = inVain.get(vm.vm);
    const times = last?.state === state ? last.times + 1 : 0;
    const untilMs = clock.now() + Math.min(mostRestMs, restMs * 2 ** times);
    inVain.set(vm.vm, { state, times, untilMs });
  }

  async function repair(vm: NamespaceRecord, one: Running): Promise<void> {
    if (isProtected(vm)) leftSince.set(vm.vm, Number.NEGATIVE_INFINITY); // until somebody runs it
    one.epoch = await locks.lock(vm.vm, { use: 'repair' }, assertOff);
    let open: RepairedDisks | null = null;
    try {
      if (!one.isOver && disksOf(vm).some(hasWork)) {
        log.info(`${vm.name}, which is switched off, is being repaired`, { epoch: one.epoch });
        open = await disks.openForRepair(vm, one.epoch);
        await waitForRepair(vm.vm, one, open);
      }
    } finally {
      await open?.close();
      await locks.unlock(vm.vm, one.epoch).catch((error: unknown) => {
        log.debug(`the lock of ${vm.name} is given back later: ${asHoldfastError(error).message}`);
      });
    }
  }

  /** Resolves when there is nothing left to do, no progress is made, or somebody wants the lock. */
  async function waitForRepair(
    vm: VmId,
    one: Running,
    { disks: open }: RepairedDisks,
  ): Promise<void> {
    const pauseMs = timings.heartbeatIntervalMs / 5;
    // A copy that is out of reach, or a layout for which there is no host, must not keep the lock.
    const patienceMs = 4 * timings.repairIntervalMs + timings.bitmapClearMs + timings.resyncRetryMs;
    let seen = '';
    for (;;) {
      if (one.isOver || isStopped) return;
      const record = directory.namespace(vm);
      const steps = open.map((disk) => disk.resync()?.steps);
      const known = record === null ? [] : disksOf(record);
      // A step with an unknown outcome ends when most of the voters are back, which may be never.
      const canEnd = (disk: DiskRecord) => objectAccessibility(disk, isStoreReachable).accessible;
      const isIdle = !known.some((disk) => options.isStepUnderWay(disk.id) && canEnd(disk));
      // If bits stayed set, the next opening would compare all that they stand for. What is still being made would stay
      // where it is until then, even if nobody wants it any more.
      const isDone = isIdle && !known.some(isWanting) && !open.some((disk) => disk.isDirty);
      if (record === null || isDone) return;
      const now = JSON.stringify([steps, record.revision, known.map((disk) => disk.revision)]);
      if (now !== seen) {
        seen = now;
        one.neededAtMs = clock.now();
      }
      const isCopying = known.some(
        (disk) => canEnd(disk) && open.some((it) => it.object === disk.id && it.resync() !== null),
      );
      const waitedMs = clock.now() - one.neededAtMs;
      if (isIdle && waitedMs > (isCopying ? slowRegionMs : patienceMs)) return;
      await pause(clock, pauseMs);
    }
  }

  return {
    start: look,
    async stop() {
      isStopped = true;
      timer?.cancel();
      await Promise.all([...running.values()].map(({ ended }) => ended));
    },
  };
}

function isWanting(disk: DiskRecord): boolean {
  return !isLaidOut(disk) || components(disk.blueprint).some(({ id }) => !disk.inSync.includes(id));
}

/** The host that runs the VM, or ran it when last heard of. */
function runner({ lock: { holder, use } }: NamespaceRecord): HostId | null {
  return use === 'repair' ? null : holder;
}

/** Whether the lock was taken, or is still held, to switch the VM off: no guest runs under it any more. */
function isSwitchedOff(vm: NamespaceRecord): boolean {
  const state = protectionOf(vm);
  return state?.protected === false && state.epoch === vm.lock.epoch;
}

function isProtected(vm: NamespaceRecord): boolean {
  return protectionOf(vm)?.protected === true;
}
