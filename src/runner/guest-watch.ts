// Monitors one guest of this host, and emits events when it responds, falls silent or hangs. It combines the guest's
// heartbeat (heartbeat.ts) with its other signs of life (hang-watch.ts).

import type { VmId } from '../model/ids.ts';
import { type DiskSpec, imagesOf, isObjectDisk, pathDisks, rbdDisks } from '../model/vm/vm.ts';
import type { DiskActivity, Guest } from '../ports/guests.ts';
import { slowdownOf } from '../ports/hypervisor/cpu-share.ts';
import type { OpenDisks } from '../storage/api/storage.ts';
import type { RunnerContext } from './context.ts';
import { HangWatch } from './hang-watch.ts';
import { GuestHeartbeat } from './heartbeat.ts';

export interface GuestWatch {
  readonly heartbeat: GuestHeartbeat;
  readonly hang: HangWatch;
}

interface WatchOptions extends Pick<RunnerContext, 'clock' | 'jobs' | 'timings' | 'emit'> {
  readonly vm: { readonly vm: VmId; readonly name: string };
  readonly isRunning: () => boolean;
  readonly guest: () => Guest | null;
  readonly activity: () => Promise<DiskActivity | null>;
  /** See `ServiceWatch.isPassing`. */
  readonly isServing: () => boolean;
  /** Called when the guest's row in the VM list has changed. */
  readonly changed: () => void;
}

export function watchGuest(options: WatchOptions): GuestWatch {
  const { vm, clock, jobs, timings, isRunning, guest, activity, emit, changed } = options;
  const stalledMs = (): number => guest()?.stalls.totalMs ?? 0;
  const signsOfLife = async (): Promise<DiskActivity | null> => {
    const [disks, frames = 0] = await Promise.all([activity(), guest()?.sentFrames?.()]);
    // A panic explains the silence, so what is unknown or older than the panic excuses nothing.
    if (!hang.isDumpExpected && (frames === null || options.isServing())) return null;
    return disks && { ...disks, requests: disks.requests + (frames ?? 0) };
  };
  const hang: HangWatch = new HangWatch({
    vm: vm.vm,
    clock,
    jobs,
    activity: signsOfLife,
    stalledMs,
    slowdown: () => slowdownOf(guest()?.cpu),
    hungAfterMs: timings.guestHungAfterMs,
    changed(hangs) {
      if (hangs) emit('vm.hung', `The guest of VM ${vm.name} is hung: ${hang.evidence}`, vm);
      changed();
    },
  });
  const heartbeat = new GuestHeartbeat({
    jobs,
    isRunning,
    stalledMs,
    silentAfterMs: timings.guestSilentAfterMs,
    events: {
      responding(afterSilence) {
        const again = afterSilence ? ' again' : '';
        emit('vm.ready', `The guest of VM ${vm.name} is responding${again}`, vm);
        hang.end();
        changed();
      },
      silent(forMs) {
        const seconds = Math.round(forMs / 1000);
        emit('vm.silent', `The guest of VM ${vm.name} has sent no heartbeat for ${seconds} s`, vm);
        guest()?.nudge?.();
        if (!hang.isDumpExpected) hang.begin();
        changed();
      },
    },
  });
  return { heartbeat, hang };
}

/** Returns a guest's disk activity; null if that is unknown now. A guest without disks gives null, too: its silence
 * alone does not prove that it is hung, unless it has panicked. So does one that may be waiting for a path or for Ceph. */
export async function activityOf(
  guest: Guest,
  disks: Pick<OpenDisks, 'disks' | 'activity'>,
  defined: readonly DiskSpec[],
  { guests, cephPools }: Pick<RunnerContext, 'guests' | 'cephPools'>,
  hasPanicked: boolean,
): Promise<DiskActivity | null> {
  const isAllServed = defined.every(isObjectDisk);
  if (isAllServed && disks.disks.length === 0 && !hasPanicked) return null;
  const served = disks.activity();
  if (isAllServed) return served;
  if (cephPools.problemOf(imagesOf(defined)) !== null) return null;
  for (const { path } of pathDisks(defined))
    if ((await guests.pathProblem(path)) !== null) return null;
  const own = await guest.pathActivity();
  if (own === null) return null;
  return { requests: served.requests + own.requests, inFlight: served.inFlight + own.inFlight };
}

/** Counts the reads and writes that a guest has completed on its RBD images; null if that is unknown. */
export async function completedOnCeph(
  guest: Guest | null | undefined,
  disks: readonly DiskSpec[],
): Promise<number | null> {
  const names = rbdDisks(disks).map(({ name }) => name);
  const counters = await guest?.diskIo?.().catch(() => null);
  // A guest that is no QEMU has one counter for all its disks.
  if (counters?.length === 0)
    return (await guest?.pathActivity().catch(() => null))?.requests ?? null;
  const onCeph = counters?.filter(({ disk }) => names.includes(disk));
  return onCeph?.reduce((sum, { reads, writes }) => sum + reads + writes, 0) ?? null;
}
