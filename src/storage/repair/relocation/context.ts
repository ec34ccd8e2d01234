// What the parts that request relocations of replicas share.

import type { ObjectId, StoreId } from '../../../model/ids.ts';
import type { ClusterSettings } from '../../../model/settings/settings.ts';
import type { Environment } from '../../../peer/environment.ts';
import type { TypedPeer } from '../../../peer/typed-peer.ts';
import type { Progress } from '../../api/progress.ts';
import type { PlacementHost } from '../../placement/placement.ts';
import type { SpaceOf } from '../../placement/refit.ts';
import type { MovesOptions } from '../moves.ts';
import type { ClusterView } from '../targets.ts';
import type { DeviceUse, RelocationMessages } from './messages.ts';

export interface RelocationContext
  extends ClusterView,
    Pick<Environment, 'clock' | 'jobs' | 'timings' | 'log' | 'members'> {
  readonly peer: TypedPeer<RelocationMessages>;
  /** See `HostViews.workingHosts`. */
  readonly workingHosts: () => PlacementHost[];
  readonly deviceOf: MovesOptions['deviceOf'];
  readonly spaceOf: SpaceOf;
  readonly progressOf: (disk: ObjectId) => Progress | null;
  /** For a device of this host; null if it is not in use. */
  readonly measureUse: (store: StoreId) => Promise<DeviceUse | null>;
  readonly settings: Pick<ClusterSettings, 'get' | 'all' | 'onChange'> | undefined;
}
