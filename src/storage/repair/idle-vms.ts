// Decides whether offline repair may take a VM's lock: the VM must be powered off, and the lock free or abandoned.
// Protected VMs are left to HA, which starts them. But a protected VM that nobody has run for `repairDelay` is treated
// as powered off, so that it does not lose more replicas and votes. So is one in the error state, at once.

import { haService, protectionOf } from '../../model/ha/protection.ts';
import { attemptsKey, isInForce, readAttempts } from '../../model/ha/restart.ts';
import type { HostId, StoreId, VmId } from '../../model/ids.ts';
import { type NamespaceRecord, votersOf } from '../../model/record.ts';
import { isKept } from '../../model/storage/recycle-bin.ts';
import type { Environment } from '../../peer/environment.ts';
import type { Absence } from './absence.ts';

/** A failed start, or a guest that exits at once, holds the lock for less than this, and does not count as a run. */
const minRunMs = 60_000;

export interface IdleVmsOptions extends Pick<Environment, 'clock' | 'timings' | 'isMember'> {
  readonly absence: Absence;
  readonly isHostReachable: (host: HostId) => boolean;
  /** The host's daemon was started without a store, so it cannot release a lock. */
  readonly isWithoutStore: (host: HostId) => boolean;
}

export class IdleVms {
  private readonly options: IdleVmsOptions;
  /** Protected VMs that nobody runs, and since when. */
  private readonly idleSince = new Map<VmId, number>();
  /** Protected VMs that are running, and since when. */
  private readonly runningSince = new Map<VmId, number>();

  constructor(options: IdleVmsOptions) {
    this.options = options;
  }

  /** Called for each change of a VM's records. `record` is null if the VM is unknown or removed. */
  update(vm: VmId, record: NamespaceRecord | null): void {
    const { idleSince, runningSince } = this;
    const { clock } = this.options;
    if (record === null || !isProtected(record)) {
      idleSince.delete(vm);
      runningSince.delete(vm);
    } else if (runnerOf(record) !== null) {
      if (!runningSince.has(vm)) runningSince.set(vm, clock.now());
    } else {
      const hasRun = clock.now() - (runningSince.get(vm) ?? clock.now()) >= minRunMs;
      if (hasRun || !idleSince.has(vm)) idleSince.set(vm, clock.now());
      runningSince.delete(vm);
    }
  }

  /** Keeps a protected VM idle until somebody runs it. */
  keepIdle(vm: NamespaceRecord): void {
    if (isProtected(vm)) this.idleSince.set(vm.vm, Number.NEGATIVE_INFINITY);
  }

  isIdle(vm: NamespaceRecord): boolean {
    return isKept(vm) && (!isProtected(vm) || this.isStuckInHa(vm));
  }

  /**
   * Whether the lock has a holder that will neither use nor release it. The guest of an unreachable host may resume
   * when the host is back, so its lock is left alone. A protected guest is killed then, so its lock can be taken once
   * the host is gone.
   */
  isLockAbandoned(vm: NamespaceRecord): boolean {
    const { absence, isMember, isHostReachable, isWithoutStore } = this.options;
    const { holder, use } = vm.lock;
    if (holder === null) return false;
    return (
      !isMember(holder) ||
      ((isProtected(vm) || use === 'serve' || isPoweredOff(vm)) && absence.isHostGone(holder)) ||
      (use === 'repair' && !isHostReachable(holder)) ||
      ((use !== undefined || isPoweredOff(vm)) && isWithoutStore(holder))
    );
  }

  /** Whether HA would have started the VM long ago if that were possible. */
  private isStuckInHa(vm: NamespaceRecord): boolean {
    const { clock, timings, absence } = this.options;
    const host = runnerOf(vm);
    if (host !== null) return absence.isHostGone(host);
    if (isInErrorState(vm)) return true;
    return clock.now() - (this.idleSince.get(vm.vm) ?? clock.now()) >= timings.repairDelayMs;
  }
}

/** The host that repairs the VM while it is idle. */
export function firstReachableVoter(
  vm: NamespaceRecord,
  isStoreReachable: (host: HostId, store: StoreId) => boolean,
): HostId | null {
  return votersOf(vm).find(({ host, store }) => isStoreReachable(host, store))?.host ?? null;
}

/** Whether the lock stays with its holder however long that is away, because an unprotected guest may resume there. */
export function mayResume(vm: NamespaceRecord): boolean {
  return vm.lock.use === undefined && !isProtected(vm) && !isPoweredOff(vm);
}

/** The host that runs the VM, as last known. */
function runnerOf({ lock: { holder, use } }: NamespaceRecord): HostId | null {
  return use === 'repair' ? null : holder;
}

/** Whether the lock was taken, or is still held, to power the VM off: no guest runs under it any more. */
function isPoweredOff(vm: NamespaceRecord): boolean {
  const state = protectionOf(vm);
  return state?.protected === false && state.epoch === vm.lock.epoch;
}

function isInErrorState(vm: NamespaceRecord): boolean {
  const state = protectionOf(vm);
  return (
    state !== null && isInForce(readAttempts(vm.metadata[haService]?.[attemptsKey]).error, state)
  );
}

export function isProtected(vm: NamespaceRecord): boolean {
  return protectionOf(vm)?.protected === true;
}
