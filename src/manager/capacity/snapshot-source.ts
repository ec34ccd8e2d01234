// What the predictions of capacity are computed from.

import type { SnapshotSource } from '../../ha/capacity/snapshot.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import type { VmContext } from '../vm/context.ts';

export function snapshotSource(
  { storage, ha }: VmContext,
  starts: ReadonlyMap<VmId, HostId> = new Map(),
): SnapshotSource {
  return { storage, hosts: ha.hosts(), targets: ha.targets(), starts };
}
