// What the predictions of capacity are computed from.

import type { SnapshotSource } from '../../../ha/capacity/snapshot.ts';
import type { HostId, VmId } from '../../../model/ids.ts';
import type { HostContext } from '../../context/host.ts';

export function snapshotSource(
  { storage, ha, hostSites, fenceAgents }: HostContext,
  starts: ReadonlyMap<VmId, HostId> = new Map(),
): SnapshotSource {
  return {
    storage,
    hosts: ha.hosts(),
    targets: ha.targets(),
    sites: hostSites(),
    starts,
    fenceAgents,
  };
}
