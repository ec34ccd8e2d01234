// With which hosts this one exchanges every heartbeat on the HA network, however large the cluster is.

import type { HostId } from '../../model/ids.ts';
import { haLimits } from '../limits.ts';
import type { ElectionState } from './election-state.ts';
import type { Membership } from './membership.ts';

/** An election that lasts this long may be waiting for a candidate to which the path is cut. */
const longElectionMs = 1.5 * haLimits.electionWaitMs;

export function partnersOf(
  membership: Membership,
  { role, sinceMs }: ElectionState,
  isQuarantined: boolean,
  nowMs: number,
): Iterable<HostId> {
  // A quarantined host looks for targets itself, as a master does.
  if (role === 'master' || isQuarantined) return membership.hosts();
  if (role === 'election' && nowMs - sinceMs > longElectionMs) return membership.hosts();
  const partners: HostId[] = [];
  for (const { host, condition, beat } of membership.members()) {
    if (condition !== 'linked' || !beat?.hearsYou || beat.role === 'master') partners.push(host);
  }
  return partners;
}
