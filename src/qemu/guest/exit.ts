// Classifies a guest's exit: it powered itself off, QEMU crashed, or somebody killed it. HA restarts a VM after an
// unclean exit, so "clean" needs evidence: QEMU also exits with status 0 on SIGTERM, as when the host shuts down.

import type { Clock } from '../../ports/clock.ts';
import type { GuestEvent } from '../../ports/guests.ts';
import { type LaunchRecord, type RunFiles, tailOf } from '../run-files.ts';
import type { GuestExit } from './guard-client.ts';

/** QEMU says this about the NBD targets of each capture. It is harmless, and no reason for an exit. */
const backupWarning = /^.* the backup may be unusable$\n?/gm;
/** QEMU logs this just before it announces the shutdown that a signal has caused. */
const signalReport = /terminating on signal/;

export type Exited = Extract<GuestEvent, { readonly type: 'exited' }>;

/** Whether QEMU has begun to exit because of a signal. Without a launch record the log proves nothing, because its
 * lines may be those of an earlier start. */
export async function hasLoggedSignal(
  files: RunFiles,
  record: LaunchRecord | null,
  clock: Clock,
): Promise<boolean> {
  if (record === null) return false;
  return signalReport.test(await tailOf(files.guestLog, clock, record.logOffset).catch(() => ''));
}

/** Reads the log from `logOffset` on, where this start of the guest began. */
export async function exitEvent(
  exit: GuestExit | null,
  shutdownReason: string | null,
  files: RunFiles,
  logOffset: number,
  clock: Clock,
): Promise<Exited> {
  const unclean = (detail: string): Exited => ({ type: 'exited', clean: false, detail });
  if (exit === null) return unclean('its guard died, which killed the guest');
  if ('isFenced' in exit && shutdownReason === null) {
    const detail = 'its lease lapsed, and a pause would not stop its PCI device';
    return { type: 'exited', clean: false, detail, isFenced: true };
  }
  let said = '';
  let unreadable: string | null = null;
  try {
    said = (await tailOf(files.guestLog, clock, logOffset)).replaceAll(backupWarning, '').trim();
  } catch (error) {
    unreadable = String(error);
  }
  const log = `(log: ${files.guestLog}${unreadable === null ? '' : `, which cannot be read: ${unreadable}`})`;
  // If no daemon was connected to receive the reason over QMP, the log still shows a signal.
  const asked = shutdownReason ?? (signalReport.test(said) ? said : null);
  const ofTpm = /^tpm: (.*)$/m.exec(said)?.[1];
  if (ofTpm !== undefined && asked === null) return unclean(`its TPM failed: ${ofTpm} ${log}`);
  const ofHolder = /^holder: (.*)$/m.exec(said)?.[1];
  if (ofHolder !== undefined && asked === null) return unclean(`${ofHolder} ${log}`);
  // A QEMU that was killed because it hung while it ended had been asked to end before. Then the signal says nothing.
  if ('signal' in exit && asked === null) {
    return unclean(`QEMU was killed by signal ${exit.signal} ${log}`);
  }
  if ('code' in exit && exit.code !== 0) {
    return unclean(`QEMU exited with status ${exit.code}: ${said || 'no output'} ${log}`);
  }
  if (asked !== null && asked !== 'guest-shutdown') {
    return unclean(`QEMU was told to quit: ${asked} ${log}`);
  }
  if (asked === null && unreadable !== null) return unclean(`QEMU exited ${log}`);
  const detail = 'the guest powered itself off';
  return { type: 'exited', clean: true, detail, ...(!('code' in exit) && { wasKilled: true }) };
}
