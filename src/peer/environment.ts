// What a host gives to any of its parts. A part names the ones that it uses with `Pick`.

import type { Emit } from '../model/events.ts';
import type { HostId } from '../model/ids.ts';
import type { Timings } from '../model/limits.ts';
import type { Clock } from '../ports/clock.ts';
import type { Jobs } from '../ports/jobs.ts';
import type { Log } from '../ports/log.ts';
import type { Probe } from '../ports/probe.ts';
import type { Random } from '../ports/random.ts';
import type { Peer } from './peer.ts';

export interface Environment {
  readonly self: HostId;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly probe: Probe;
  readonly jobs: Jobs;
  readonly timings: Timings;
  readonly emit: Emit;
  readonly peer: Peer;
  /** The peers of both networks, in the order of preference. */
  readonly peers: readonly Peer[];
  /** All hosts of the cluster, this one included. */
  readonly members: () => readonly HostId[];
  readonly isMember: (host: HostId) => boolean;
}
