// The restart reason: why the master concluded that a VM had failed, with the evidence. The right to restart comes from
// the lock alone, so a wrong finding does no harm. It tells an operator afterwards whether the host was dead, cut off,
// or had only lost its daemon.

import type { RestartCause, RestartReason } from '../../model/ha/restart.ts';
import type { HostId, Term } from '../../model/ids.ts';
import type { LockStatus } from '../../storage/api/storage.ts';
import { type Candidate, guestEndText } from './candidate.ts';

/** What the master knows about a host. */
export interface HostEvidence {
  readonly isAlive: boolean;
  /** Time since its last heartbeat on the HA network; null if it was never seen. */
  readonly silentForMs: number | null;
  /** The host's kernel closed its connections on the HA network after its last heartbeat. */
  readonly hasClosed: boolean;
  /** Some host of the partition reaches it over the storage network. */
  readonly isReached: boolean;
}

export function proofOfDeath(seen: {
  readonly candidate: Candidate;
  readonly lock: LockStatus;
  /** What is known about the host that the VM ran on; null if that host is unknown. */
  readonly evidence: HostEvidence | null;
  readonly master: HostId;
  readonly term: Term;
  readonly at: number;
}): RestartReason {
  const { candidate, lock, evidence, master, term, at } = seen;
  const { from: host } = candidate;
  const finding = host === null || evidence === null ? 'unknown' : findingOf(candidate, evidence);
  const ofHost =
    host === null || evidence === null ? [] : [haText(host, evidence), storageText(host, evidence)];
  const texts = [guestText(candidate), ...ofHost, lockText(lock)];
  return { finding, host, epoch: lock.epoch, evidence: texts, master, term, at };
}

function findingOf(
  { prefer, isCutOff, hasHung, hasCheckFailed, hasLeaseLapsed, isUnseen }: Candidate,
  evidence: HostEvidence,
): RestartCause {
  if (isCutOff || hasLeaseLapsed) return 'cutOff';
  if (hasHung) return hasCheckFailed ? 'serviceFailed' : 'guestHung';
  if (prefer !== null) return 'guestEnded';
  if (evidence.isAlive) return isUnseen ? 'unknown' : 'guestEnded';
  if (evidence.isReached) return 'partitioned';
  return evidence.hasClosed ? 'daemonEnded' : 'hostSilent';
}

function guestText(candidate: Candidate): string {
  const { from, prefer, isCutOff, hasHung, hasLeaseLapsed } = candidate;
  if (hasLeaseLapsed) return `its lease lapsed on ${from}, and its guest was killed`;
  if (hasHung) return `its guest ${guestEndText(candidate)} on ${from} and was killed`;
  if (isCutOff) return `its guest is paused on ${from}, which cannot access its objects`;
  if (prefer !== null) return `its guest exited on ${from}`;
  return from === null ? 'its last host is unknown' : `it ran on ${from}`;
}

function haText(host: HostId, { isAlive, silentForMs, hasClosed }: HostEvidence): string {
  if (isAlive) return `${host} is online on the HA network`;
  if (silentForMs === null) return `${host} was never seen on the HA network`;
  const seconds = (silentForMs / 1000).toFixed(1);
  const closed = hasClosed ? ', and its kernel has closed its connections' : '';
  return `${host} has been silent on the HA network for ${seconds} s${closed}`;
}

function storageText(host: HostId, { isReached }: HostEvidence): string {
  return isReached
    ? `${host} is reachable on the storage network`
    : `${host} is unreachable on the storage network`;
}

function lockText({ holder, epoch }: LockStatus): string {
  return holder === null
    ? `its lock was released after epoch ${epoch}`
    : `the lease of ${holder}, epoch ${epoch}, has expired according to its voters`;
}
