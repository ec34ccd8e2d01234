// Holds disks that come back from the recycle bin to a configured ratio of overcommitment. They stay on their devices, where
// they have not counted as provisioned meanwhile. Like a copy, they are limited only by a strict ratio.

import { layoutComponents } from '../../model/disk-copies.ts';
import { HoldfastError } from '../../model/errors.ts';
import type { ObjectId, StoreId } from '../../model/ids.ts';
import { sum } from '../../model/primitives/totals.ts';
import { roundSize } from '../../model/quantities.ts';
import type { Directory } from '../directory/directory.ts';
import { devicesAt, type PlacementHost } from './offers.ts';

export interface RatioView {
  readonly directory: Directory;
  readonly hostViews: { workingHosts(): PlacementHost[] };
}

/** Throws if a device could not take what the VM gains by having the `wanted` disks instead of the `present` ones. */
export function assertWithinRatio(
  { directory, hostViews }: RatioView,
  vmName: string,
  wanted: readonly ObjectId[],
  present: readonly ObjectId[] = [],
): void {
  const bytesOn = (store: StoreId, disks: readonly ObjectId[]): number => {
    const parts = disks.flatMap((id) => directory.disk(id) ?? []).flatMap(layoutComponents);
    return sum(parts.map((one) => (one.store === store ? one.sizeBytes : 0)));
  };
  for (const host of hostViews.workingHosts()) {
    for (const { store, overcommit, totalBytes = 0, placedBytes = 0 } of devicesAt(host)) {
      if (overcommit?.isStrict !== true) continue;
      const gainBytes = bytesOn(store, wanted) - bytesOn(store, present);
      const roomBytes = Math.max(0, Math.floor(overcommit.ratio * totalBytes - placedBytes));
      if (gainBytes <= roomBytes) continue;
      const text = `VM ${vmName} needs ${roundSize(gainBytes)} on a device of ${host.host}, which has room for ${roundSize(roomBytes)} with capacity.overcommitRatio ${overcommit.ratio}`;
      const hint =
        'Remove or move other disks there, or raise the ratio. The item stays in the recycle bin.';
      throw new HoldfastError('no-capacity', text, { hint });
    }
  }
}
