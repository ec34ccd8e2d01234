// Recovers data from the sentences of releases before 0.5.0, which sent nothing else. No other file may match on our
// own messages, and this one is asked only where the data is absent.

import type { HostId } from './ids.ts';

/** The message of an error without its VM. */
export function olderReason(message: string): string {
  return message.replace(
    /^(The migration of |Cannot migrate )?VM \S+( failed| cannot be migrated to \S+)?: /,
    '',
  );
}

/** Whether an issuer that allows only DNS labels has refused the name: it quotes the whole member entry. */
export const refusesHostName = (message: string, name: string): boolean =>
  message.includes(`"name":"${name}"`);

/** The host in another partition on which a waiting VM runs. */
export const olderRunsOn = (text: string): HostId | undefined =>
  /^it is running on (\S+), in another partition$/.exec(text)?.[1] as HostId | undefined;

/** Whether a VM is unprotected only because it is off. */
export const saysPoweredOff = (reason?: string): boolean => reason === 'it is powered off';

/** What the reports of one host's failure or return have in common: all but the silence that each has measured. */
export const withoutDurations = (text: string): string => text.replace(/ [\d.]+ m?s\b/g, '');

/** A stored value: in a VM's record, all releases tell a cancelled removal of a snapshot by these words. */
export const cancelledRemoval = 'it was cancelled';
export const wasCancelled = (why: string): boolean => why === cancelledRemoval;
/** Stored in the same place. Any other reason is a lack of space. */
export const unsafeRemoval =
  "the guest's QEMU would lose writes unless the guest were paused for too long";
export const wasUnsafe = (why: string): boolean => why === unsafeRemoval;
