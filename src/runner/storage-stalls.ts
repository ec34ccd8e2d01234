// Keeps the time in which a guest waits for its storage from counting against it. A guest on Ceph holds a stall while the
// probes show a problem. The built-in store shows the requests that wait, so there only the watchdog needs an excuse.

import type { Job } from '../ports/jobs.ts';
import { mayWaitForCeph, waitsForCeph } from './ceph/stall.ts';
import type { RunnerContext } from './context.ts';
import type { LocalVm, LocalVms } from './local-vms.ts';

const intervalMs = 2000;
/** Requests that stand still for a shorter time make no watchdog expire. */
const standstillMs = 4000;
/** A stall is found at most this long after a watchdog that it has made expire. */
const noticeMs = 30_000;

export function watchStorageStalls(context: RunnerContext, vms: LocalVms): void {
  const { cephPools, clock, jobs } = context;
  const symptoms = new WeakMap<LocalVm, string>();
  const standstills = new WeakMap<LocalVm, { completed: number; sinceMs: number }>();

  /** An ordinary probe may miss a silent placement group until a verdict is due, or until the group is back. */
  function probeAtNewSymptom(entry: LocalVm): Promise<unknown> | null {
    const now = symptomsOf(entry);
    const isNew = now !== '' && now !== symptoms.get(entry);
    symptoms.set(entry, now);
    return isNew ? mayWaitForCeph(context, entry) : null;
  }

  function standsStill(entry: LocalVm): boolean {
    const { requests = 0, inFlight = 0 } = entry.disks?.activity() ?? {};
    const completed = requests - inFlight;
    const known = standstills.get(entry);
    if (inFlight === 0) standstills.delete(entry);
    else if (known?.completed === completed) return clock.now() - known.sinceMs >= standstillMs;
    else standstills.set(entry, { completed, sinceMs: clock.now() });
    return false;
  }

  function excuse(entry: LocalVm): void {
    const { guest, hang } = entry;
    if (guest === null) return;
    const isOnCeph = cephPools.states() !== undefined && waitsForCeph(context, entry);
    guest.stalls.set('ceph', isOnCeph);
    if (!isOnCeph && !(vms.spec(entry)?.watchdog === true && standsStill(entry))) return;
    guest.stalls.noteUnseen();
    if (!hang.hasExpiredWithin(noticeMs)) return;
    hang.setWatchdogExpired(false);
    guest.excuseWatchdog?.();
  }

  function run(job: Job): void {
    for (const entry of vms.all()) {
      void job.contain(entry.vm, () => {
        excuse(entry);
        return probeAtNewSymptom(entry);
      });
    }
  }

  const job = jobs.start('storage-stalls', { intervalMs, atTick: true, run });
  cephPools.onChange(() => job.wake(0));
}

function symptomsOf({ heartbeat, hang, service }: LocalVm): string {
  const isSilent = heartbeat.hasResponded && !heartbeat.isReady;
  const all = [
    isSilent && 'silent',
    hang.isHung && 'hung',
    service.status?.state === 'failing' && 'failing',
  ];
  return all.filter(Boolean).join();
}
