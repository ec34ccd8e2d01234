// Cluster-wide progress of resyncs. The host that has a disk open broadcasts its progress, so that any host can report
// it. This is for status output only; no decision depends on it.

import type { HostId, ObjectId } from '../../model/ids.ts';
import type { Peer } from '../../peer/peer.ts';
import { typedPeer } from '../../peer/typed-peer.ts';
import { type Clock } from '../../ports/clock.ts';
import type { Jobs } from '../../ports/jobs.ts';
import type { ObjectMessages, ObjectResync } from './messages.ts';

/** Time between two reports; short pieces of work are not reported at all. */
const intervalMs = 1000;
/** A report that was not repeated for this long is ignored: the work is over, or its state is unknown. */
const staleAfterMs = 3 * intervalMs;

export type { ObjectResync };

export interface ResyncReports {
  of(object: ObjectId): ObjectResync | null;
  start(): void;
}

function shown(resync: ObjectResync): ObjectResync {
  return resync.isEstimating === true ? { ...resync, bytesLeft: 0 } : resync;
}

export function createResyncReports(options: {
  readonly peer: Peer;
  readonly clock: Clock;
  readonly jobs: Jobs;
  /** The work of this host itself. */
  readonly own: () => readonly ObjectResync[];
  /** The same for one object. Whoever lists all objects asks this for each. */
  readonly ownOf: (object: ObjectId) => ObjectResync | null;
}): ResyncReports {
  const { clock, jobs } = options;
  const peer = typedPeer<ObjectMessages>(options.peer);
  const told = new Map<HostId, { atMs: number; readonly all: readonly ObjectResync[] }>();
  let hadSome = false;

  peer.on('storage.resync', (from, all) => {
    if (all.length === 0) told.delete(from);
    else told.set(from, { atMs: clock.now(), all });
  });

  function tell(): void {
    const all = options.own();
    // The end is reported once, by an empty list.
    if (all.length === 0 && !hadSome) return;
    hadSome = all.length > 0;
    const others = peer.connected().filter((host) => host !== peer.self);
    peer.sendAll(others, 'storage.resync', all);
  }

  return {
    of(object) {
      const own = options.ownOf(object);
      if (own !== null) return shown(own);
      for (const { atMs, all } of told.values()) {
        const found = all.find((one) => one.object === object);
        if (found !== undefined && clock.now() - atMs < staleAfterMs) return shown(found);
      }
      return null;
    },
    start: () => void jobs.start('resync-reports', { intervalMs, atTick: true, run: tell }, 'now'),
  };
}
