// What the parts of capacity management get from the host.

import type { Ha } from '../../ha/api.ts';
import type { SnapshotSource } from '../../ha/capacity/snapshot.ts';
import type { Emit } from '../../model/events.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import type { ClusterSettings } from '../../model/settings/settings.ts';
import type { Peer } from '../../peer/peer.ts';
import type { Clock } from '../../ports/clock.ts';
import type { Runner } from '../../runner/api.ts';
import type { Storage } from '../../storage/api/storage.ts';
import type { Upgrade } from '../settings/upgrade.ts';
import type { VmViews } from '../vm/views.ts';

export interface CapacityContext {
  readonly storage: Storage;
  readonly ha: Ha;
  readonly runner: Runner;
  readonly settings: ClusterSettings;
  readonly upgrade: Upgrade;
  readonly views: VmViews;
  /** On the HA network. */
  readonly peer: Peer;
  readonly clock: Clock;
  readonly emit: Emit;
}

export function snapshotSource(
  { storage, ha }: CapacityContext,
  starts: ReadonlyMap<VmId, HostId> = new Map(),
): SnapshotSource {
  return { storage, hosts: ha.hosts(), targets: ha.targets(), starts };
}
