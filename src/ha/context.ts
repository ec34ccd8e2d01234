// What most parts of HA use. A part names the ones that it needs with `Pick`.

import type { HostKind } from '../model/host.ts';
import type { ClusterSettings } from '../model/settings/settings.ts';
import type { Environment } from '../peer/environment.ts';
import type { Peer } from '../peer/peer.ts';
import type { VmRunner } from '../runner/api.ts';
import type { HaStorage } from './api.ts';
import type { Emit } from './events.ts';
import type { Membership } from './membership/membership.ts';

export interface HaContext extends Omit<Environment, 'jobs' | 'emit' | 'peers' | 'isMember'> {
  readonly kind: HostKind;
  /** Identifies this run of the daemon, as in its heartbeats. */
  readonly instance: string;
  readonly storagePeer?: Peer;
  readonly storage: HaStorage;
  readonly runner: VmRunner;
  readonly settings: ClusterSettings;
  readonly membership: Membership;
  readonly emit: Emit;
  /** Schedules a turn of HA's loop, which advances every part. */
  readonly scheduleTurn: () => void;
}
