// What a host gives its HA module.

import type { ClusterEvent } from '../model/events.ts';
import type { HostSites } from '../model/host-sites.ts';
import type { HostId } from '../model/ids.ts';
import type { Peer } from '../peer/peer.ts';
import type { HaContext } from './context.ts';
import type { FenceAgents } from './fence-agents/fence-agents.ts';
import type { ClusterClock } from './membership/cluster-clock.ts';

export interface HaOptions
  extends Pick<
    HaContext,
    'self' | 'kind' | 'random' | 'log' | 'probe' | 'timings' | 'storage' | 'runner' | 'settings'
  > {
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
  /** Absent: no host has a fence agent. */
  readonly fenceAgents?: Pick<FenceAgents, 'has' | 'problemOf' | 'switchOff'>;
  readonly emit: (event: ClusterEvent) => void;
}
