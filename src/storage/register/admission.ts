// Admission control: before it accepts a record, an acceptor asks whether the leases that it granted allow that. The
// register knows nothing of leases, and leases know nothing of ballots. This is the only connection between them.

import type { HostId } from '../../model/ids.ts';
import type { ObjectRecord } from '../../model/record.ts';

export interface Admission {
  /**
   * Returns the milliseconds that must pass before the voter may replace its own accepted record `current` by `next` on
   * behalf of `proposer`; 0 admits it now. When it admits the end of a lock, it has already made sure that the holder's
   * lease no longer counts this voter. So the caller must go on to accept.
   */
  admit(current: ObjectRecord | null, next: ObjectRecord, proposer: HostId): number;
  /**
   * Replaces `current` by `next` without a vote of this voter: `next` is chosen already, by voters that admitted it. If
   * this ends a lock, its holder must no longer count this voter.
   */
  learned(current: ObjectRecord | null, next: ObjectRecord): void;
}
