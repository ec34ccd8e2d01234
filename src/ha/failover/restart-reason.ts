// Why the master believed that it might restart a VM: a finding, and the evidence for it. The right to restart comes
// from the lock alone, so a wrong finding harms nobody. But whoever asks the next day why a VM was started elsewhere
// finds here whether its host was dead, cut off, or only without its daemon.

import type { HostId, Term } from '../../model/ids.ts';
import type { Finding, ProofOfDeath } from '../../model/restart.ts';
import type { LockStatus } from '../../storage/api/storage.ts';
import type { Candidate } from './candidate.ts';

/** What the master knows about a host. */
export interface HostEvidence {
  readonly isAlive: boolean;
  /** Silence on the HA network, in milliseconds; null: the host was never heard. */
  readonly silentForMs: number | null;
  /** The host's kernel ended the sessions of the HA network after the host was last heard. */
  readonly hasClosed: boolean;
  /** Some host of the partition reaches it over the storage network. */
  readonly isReached: boolean;
}

export function proofOfDeath(seen: {
  readonly candidate: Candidate;
  readonly lock: LockStatus;
  /** What is known about the host that the VM ran on; null: nobody knows which host that was. */
  readonly sign: HostEvidence | null;
  readonly master: HostId;
  readonly term: Term;
  readonly at: number;
}): ProofOfDeath {
  const { candidate, lock, sign, master, term, at } = seen;
  const { from: host } = candidate;
  const finding = host === null || sign === null ? 'unknown' : findingOf(candidate, sign);
  const ofHost =
    host === null || sign === null ? [] : [haText(host, sign), storageText(host, sign)];
  const evidence = [guestText(candidate), ...ofHost, lockText(lock)];
  return { finding, host, epoch: lock.epoch, evidence, master, term, at };
}

function findingOf(
  { prefer, isCutOff, hasHung, hasLeaseLapsed: hasStood }: Candidate,
  sign: HostEvidence,
): Finding {
  if (isCutOff || hasStood) return 'cutOff';
  if (hasHung) return 'guestHung';
  if (prefer !== null || sign.isAlive) return 'guestEnded';
  if (sign.isReached) return 'partitioned';
  return sign.hasClosed ? 'daemonEnded' : 'hostSilent';
}

function guestText({
  from,
  prefer,
  isCutOff,
  hasHung,
  hasLeaseLapsed: hasStood,
}: Candidate): string {
  if (hasStood) return `its lease lapsed on ${from}, and its guest was ended for that`;
  if (hasHung) return `its guest hung on ${from}, and was ended`;
  if (isCutOff) return `its guest stands on ${from}, which can not use its objects`;
  if (prefer !== null) return `its guest ended by itself on ${from}`;
  return from === null ? 'nobody knows where it ran' : `it ran on ${from}`;
}

function haText(host: HostId, { isAlive: isHeard, silentForMs, hasClosed }: HostEvidence): string {
  if (isHeard) return `${host} is heard on the HA network`;
  if (silentForMs === null) return `${host} was never heard on the HA network`;
  const seconds = (silentForMs / 1000).toFixed(1);
  const closed = hasClosed ? ', and its kernel has closed its sessions' : '';
  return `${host} has been silent on the HA network for ${seconds} s${closed}`;
}

function storageText(host: HostId, { isReached }: HostEvidence): string {
  return isReached
    ? `${host} is reached over the storage network`
    : `${host} is not reached over the storage network`;
}

function lockText({ holder, epoch }: LockStatus): string {
  return holder === null
    ? `its lock was given back after epoch ${epoch}`
    : `the lease of ${holder}, epoch ${epoch}, has ended by the word of its voters`;
}
