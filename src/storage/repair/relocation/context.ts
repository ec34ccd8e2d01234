// What the parts that request relocations of replicas share.

import type { HostId, ObjectId, StoreId } from '../../../model/ids.ts';
import type { Timings } from '../../../model/limits.ts';
import type { ClusterSettings } from '../../../model/settings/settings.ts';
import type { TypedPeer } from '../../../peer/typed-peer.ts';
import type { Clock } from '../../../ports/clock.ts';
import type { Jobs } from '../../../ports/jobs.ts';
import type { Log } from '../../../ports/log.ts';
import type { Progress } from '../../api/progress.ts';
import type { PlacementHost } from '../../placement/placement.ts';
import type { SpaceOf } from '../../placement/refit.ts';
import type { MovesOptions } from '../moves.ts';
import type { ClusterView } from '../targets.ts';
import type { DeviceUse, RelocationMessages } from './messages.ts';

export interface RelocationContext extends ClusterView {
  readonly peer: TypedPeer<RelocationMessages>;
  readonly clock: Clock;
  readonly jobs: Jobs;
  readonly timings: Timings;
  readonly log: Log;
  /** See `HostViews.workingHosts`. */
  readonly workingHosts: () => PlacementHost[];
  readonly deviceOf: MovesOptions['deviceOf'];
  readonly spaceOf: SpaceOf;
  readonly progressOf: (disk: ObjectId) => Progress | null;
  /** For a device of this host; null if it is not in use. */
  readonly measureUse: (store: StoreId) => Promise<DeviceUse | null>;
  readonly members: () => readonly HostId[];
  readonly settings: Pick<ClusterSettings, 'get' | 'all' | 'onChange'> | undefined;
}
