// A vote that has retreated to this host alone is a majority. If the host's device was restored from an image, that vote may
// have returned long ago, and only another host can tell. So a new daemon waits for one before it uses such a vote.

import { HoldfastError } from '../../../model/errors.ts';
import type { HostId } from '../../../model/ids.ts';
import { isQuorum, type ObjectRecord } from '../../../model/record.ts';
import type { Heartbeats } from '../../lock/heartbeat.ts';
import type { LeaseHolder } from '../../lock/holder.ts';

interface LoneVoteOptions {
  readonly self: HostId;
  readonly heartbeats: Pick<Heartbeats, 'lastFrom'>;
  readonly holder: Pick<LeaseHolder, 'isHeld'>;
  readonly memberHosts: () => readonly HostId[];
}

/** Returns a function that says why an object must not be changed yet; null if it may. */
export function loneVoteRefusal({ self, heartbeats, holder, memberHosts }: LoneVoteOptions) {
  return (record: ObjectRecord): HoldfastError | null => {
    if (record.retreat === undefined || !isQuorum(record, ({ host }) => host === self)) return null;
    // A guest that the daemon has adopted proves that the machine has kept running.
    if (holder.isHeld(record.vm)) return null;
    const others = memberHosts().filter((host) => host !== self);
    if (others.length === 0 || others.some((host) => heartbeats.lastFrom(host) !== null))
      return null;
    const text = `Its votes have retreated to ${self}, which has not heard from another host since it started`;
    return new HoldfastError('inaccessible', text, {
      hint: `Bring back ${others.join(' or ')}, or remove them from the cluster if they are lost.`,
    });
  };
}
