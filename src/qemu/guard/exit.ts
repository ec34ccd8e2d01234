// Describes how a guest ended: whether it switched itself off, QEMU broke, or somebody ended it. HA restarts what did
// not end cleanly, so "clean" needs evidence: QEMU also exits with status 0 on SIGTERM, as when the machine shuts down.

import type { Clock } from '../../ports/clock.ts';
import type { GuestEvent } from '../../ports/guests.ts';
import { type RunFiles, tailOf } from '../run-files.ts';
import type { GuestExit } from './client.ts';

export type Exited = Extract<GuestEvent, { readonly type: 'exited' }>;

/** Reads the log from `logOffset` on, where this start of the guest began. */
export async function exitEvent(
  exit: GuestExit | null,
  shutdownReason: string | null,
  files: RunFiles,
  logOffset: number,
  clock: Clock,
): Promise<Exited> {
  const unclean = (detail: string): Exited => ({ type: 'exited', clean: false, detail });
  if (exit === null) return unclean('its guard is gone, and it with it');
  let said = '';
  let unreadable: string | null = null;
  try {
    said = await tailOf(files.guestLog, clock, logOffset);
  } catch (error) {
    unreadable = String(error);
  }
  const log = `(log: ${files.guestLog}${unreadable === null ? '' : `, which can not be read: ${unreadable}`})`;
  // If no daemon was there to hear the reason by QMP, the log still tells of a signal.
  const asked = shutdownReason ?? (said.includes('terminating on signal') ? said : null);
  // A QEMU that was killed because it hung while it ended had been asked to end before. Then the signal says nothing.
  if ('signal' in exit && asked === null) {
    return unclean(`QEMU was ended by signal ${exit.signal} ${log}`);
  }
  if ('code' in exit && exit.code !== 0) {
    return unclean(`QEMU ended with status ${exit.code}: ${said || 'it said nothing'} ${log}`);
  }
  if (asked !== null && asked !== 'guest-shutdown') {
    return unclean(`QEMU was asked to end: ${asked} ${log}`);
  }
  if (asked === null && unreadable !== null) return unclean(`QEMU ended ${log}`);
  return { type: 'exited', clean: true, detail: 'the guest switched itself off' };
}
