// What a host gives its HA module.

import type { ClusterEvent } from '../model/events.ts';
import type { HostKind } from '../model/host.ts';
import type { HostSites } from '../model/host-sites.ts';
import type { HostId } from '../model/ids.ts';
import type { Timings } from '../model/limits.ts';
import type { ClusterSettings } from '../model/settings/settings.ts';
import type { Peer } from '../peer/peer.ts';
import type { Log } from '../ports/log.ts';
import type { Probe } from '../ports/probe.ts';
import type { Random } from '../ports/random.ts';
import type { VmRunner } from '../runner/api.ts';
import type { HaStorage } from './api.ts';
import type { FenceAgents } from './fence-agents/fence-agents.ts';
import type { ClusterClock } from './membership/cluster-clock.ts';

export interface HaOptions {
  readonly self: HostId;
  readonly kind: HostKind;
  /** All hosts of the cluster. The list may or may not include this one. */
  readonly members: () => readonly HostId[];
  /** Null: no member has this name. */
  readonly installationOf?: (host: HostId) => number | null;
  /** Absent: no host has a site. */
  readonly hostSites?: () => HostSites;
  /** Connects to the other hosts over the HA network. */
  readonly peer: Peer;
  /** Carries the reports of stuck guests, and requests to the preferred site, to hosts that the HA network does not reach. */
  readonly storagePeer?: Peer;
  readonly clock: ClusterClock;
  readonly random: Random;
  readonly log: Log;
  readonly probe: Probe;
  readonly timings: Timings;
  readonly storage: HaStorage;
  readonly runner: VmRunner;
  readonly settings: ClusterSettings;
  /** Absent: no host has a fence agent. */
  readonly fenceAgents?: Pick<FenceAgents, 'has' | 'problemOf' | 'switchOff'>;
  readonly emit: (event: ClusterEvent) => void;
}
