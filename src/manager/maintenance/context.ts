// What the parts of planned downtime get from their host.

import type { Ha } from '../../ha/api.ts';
import type { Emit } from '../../model/events.ts';
import type { HostId } from '../../model/ids.ts';
import type { Timings } from '../../model/limits.ts';
import type { ClusterSettings } from '../../model/settings/settings.ts';
import type { Peer } from '../../peer/peer.ts';
import type { Clock } from '../../ports/clock.ts';
import type { Log } from '../../ports/log.ts';
import type { Runner } from '../../runner/api.ts';
import type { Storage } from '../../storage/api/storage.ts';
import type { Upgrade } from '../settings/upgrade.ts';

export interface DowntimeContext {
  readonly self: HostId;
  /** All hosts of the cluster, this one included. HA knows them only once it has started. */
  readonly members: () => readonly HostId[];
  /** This host's peer on the HA network. */
  readonly peer: Peer;
  readonly storage: Storage;
  readonly ha: Ha;
  readonly runner: Runner;
  readonly settings: ClusterSettings;
  readonly upgrade: Upgrade;
  readonly clock: Clock;
  readonly timings: Timings;
  readonly log: Log;
  readonly emit: Emit;
}

/** Why VMs are migrated off a host. */
export type LeaveReason = 'maintenance' | 'shutdown';
