// Where a guest meets the unreadable blocks of one of its VM's objects.

import type { DiskRecord, NamespaceRecord } from '../../model/record.ts';
import { chainOf } from '../../model/snapshots/chain.ts';
import { dependentRange } from '../../model/storage/overlay-layout.ts';
import type { GuestPlaces } from '../../model/text/unreadable-text.ts';
import { diskName, objectDisks, specOf } from '../../model/vm/vm.ts';

export function guestPlaces(
  { id, name, unreadable }: DiskRecord,
  vm: NamespaceRecord | null,
): GuestPlaces {
  const disks = (vm && specOf(vm)?.disks) ?? [];
  const own = vm?.disks.includes(id)
    ? objectDisks(disks).find((one) => one.name === diskName(vm, id))
    : undefined;
  if (own === undefined) return { disk: name, ranges: [], isUnderSnapshot: false };
  const disk = own.of ?? own.name;
  const listed = own.media === 'layer' && !own.overlay ? unreadable?.inGuest : unreadable?.ranges;
  const ranges = (listed ?? []).map(([at, length]) =>
    own.overlay ? dependentRange(at, length) : ([at, length] as const),
  );
  return {
    disk,
    ranges: ranges.map(([offset, length]) => ({ offset, length })),
    isUnderSnapshot: chainOf({ disks }, disk).at(-1) !== own.name,
  };
}
