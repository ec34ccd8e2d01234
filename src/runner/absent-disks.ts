// Disks that a guest runs without: optional ones that were inaccessible when it was started, those whose addition or
// removal was interrupted, and those that the guest has let go of. The VM's metadata lists
// them, under the epoch of its lock, for status output. This host keeps retrying each of them, and hot-plugs it when it
// can be opened.
//
// The guest driver, not that list, is the authority on which disks a guest has: a daemon that adopts a guest asks the
// driver. So the list may lag, and a hot-plug that an earlier daemon began is simply repeated.

import { asHoldfastError, isError } from '../model/errors.ts';
import { type DetachedDisks, detachedKey, runnerService } from '../model/vm/vm.ts';
import type { Guest } from '../ports/guests.ts';
import type { OpenDisks } from '../storage/api/storage.ts';
import type { LockedVm } from './ceph/image-writers.ts';
import type { RunnerContext, RunnerStorage } from './context.ts';

interface Hotplug {
  readonly vm: LockedVm;
  readonly guest: Guest;
  readonly absent: readonly string[];
  /** Disks that may be only partly attached, because an earlier daemon may have died during the hot-plug. */
  readonly unconfirmed: readonly string[];
  /** Objects that only snapshots have. They are opened, and the guest does not lack them. */
  readonly dormant: readonly string[];
  readonly isOver: () => boolean;
  /** Returns whether the guest has the disk. Throws `guest-failed` if it cannot get the disk before its next start;
   * after any other error the disk is retried. */
  readonly tryAttach: (name: string) => Promise<boolean>;
}

/** Lists the missing disks in the VM's metadata. Call it before the guest exists, so that status output never shows a
 * guest without saying what it lacks. */
export async function recordAbsentDisks(
  { storage, emit }: RunnerContext,
  vm: LockedVm,
  missing: OpenDisks['missing'],
): Promise<void> {
  if (missing.length === 0) return;
  const names = missing.map((one) => one.name);
  await record(storage, vm, names);
  for (const { name, reason } of missing) {
    const without = `VM ${vm.name} starts without its optional disk ${name}`;
    emit('vm.diskDetached', `${without}: ${reason}`, vm);
  }
}

/** Plugs in each disk as soon as it can be opened, until the guest has them all or `isOver`. */
export function hotplugAbsentDisks(
  { storage, jobs, log, timings, emit }: RunnerContext,
  { vm, guest, absent, unconfirmed, dormant, isOver, tryAttach }: Hotplug,
): void {
  const pending = new Set([...absent, ...unconfirmed, ...dormant]);
  /** Disks that the guest will not get before its next start. */
  const refused: string[] = [];
  let recordedCount: number | null = null;

  function isLacking(name: string): boolean {
    const hasLeft = guest.hotplug?.changed.includes(name) && guest.disks?.includes(name) === false;
    return !dormant.includes(name) && (absent.includes(name) || hasLeft === true);
  }

  async function attach(name: string): Promise<boolean> {
    const wasLacking = isLacking(name);
    if (!(await tryAttach(name))) return false;
    if (wasLacking && !isOver()) {
      emit('vm.diskAttached', `Attached ${name} to VM ${vm.name}`, vm);
    }
    return true;
  }

  async function attachAll(): Promise<void> {
    for (const name of [...pending]) {
      if (isOver() || guest.state !== 'running') return;
      try {
        if (await attach(name)) pending.delete(name);
      } catch (error) {
        const { message } = asHoldfastError(error);
        const text = `${vm.name}: cannot attach ${name}: ${message}`;
        if (isError(error, 'guest-failed')) {
          pending.delete(name);
          refused.push(name);
          log.warn(`${text}; the guest gets it at its next start`, { vm: vm.vm });
        } else log.debug(text, { vm: vm.vm });
      }
    }
  }

  async function run(): Promise<'idle' | undefined> {
    if (isOver()) return 'idle';
    await attachAll();
    const lacking = [...pending, ...refused].filter(isLacking);
    if (!isOver() && recordedCount !== lacking.length) {
      await record(storage, vm, lacking);
      recordedCount = lacking.length;
    }
    return pending.size === 0 ? 'idle' : undefined;
  }

  const job = jobs.add('absent-disks', {
    vm: vm.vm,
    intervalMs: timings.resyncRetryMs,
    mayFail: true,
    run,
  });
  if (pending.size > 0) job.start();
}

async function record(
  storage: RunnerStorage,
  { vm, epoch }: LockedVm,
  disks: readonly string[],
): Promise<void> {
  const value: DetachedDisks | null = disks.length === 0 ? null : { epoch, disks };
  await storage.setMetadata(vm, runnerService, detachedKey, value, { heldAtEpoch: epoch });
}
