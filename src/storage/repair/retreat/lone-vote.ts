// A vote that has retreated to this host alone is a majority. If the host's device was restored from an image, that vote may
// have returned long ago, and only another host can tell. So a new daemon waits for one before it uses such a vote. That host
// may not remember the device, so the daemon also waits for its records.

import { HoldfastError } from '../../../model/errors.ts';
import { isQuorum, type ObjectRecord } from '../../../model/record.ts';
import type { Environment } from '../../../peer/environment.ts';
import type { DirectorySync } from '../../directory/sync.ts';
import type { Heartbeats } from '../../lock/heartbeat.ts';
import type { LeaseHolder } from '../../lock/holder.ts';

interface LoneVoteOptions extends Pick<Environment, 'self' | 'members'> {
  readonly heartbeats: Pick<Heartbeats, 'isReachable'>;
  readonly sync: Pick<DirectorySync, 'hasCompared'>;
  readonly holder: Pick<LeaseHolder, 'isHeld'>;
}

/** Returns a function that says why an object must not be changed yet; null if it may. */
export function loneVoteRefusal({ self, heartbeats, sync, holder, members }: LoneVoteOptions) {
  let isInformed = false;
  return (record: ObjectRecord): HoldfastError | null => {
    if (record.retreat === undefined || !isQuorum(record, ({ host }) => host === self)) return null;
    // A guest that the daemon has adopted proves that the machine has kept running.
    if (holder.isHeld(record.vm)) return null;
    const others = members().filter((host) => host !== self);
    const heard = others.filter((host) => sync.hasCompared(host) || heartbeats.isReachable(host));
    const awaited = heard.filter((host) => !sync.hasCompared(host));
    isInformed ||= heard.length > 0 && awaited.length === 0;
    if (others.length === 0 || isInformed) return null;
    if (awaited.length > 0) {
      const text = `Its votes have retreated to ${self}, which is still comparing its records with ${awaited.join(' and ')}`;
      return new HoldfastError('inaccessible', text, { hint: 'Try again in a few seconds.' });
    }
    const text = `Its votes have retreated to ${self}, which has not heard from another host since it started`;
    return new HoldfastError('inaccessible', text, {
      hint: `Bring back ${others.join(' or ')}, or remove them from the cluster if they are lost.`,
    });
  };
}
