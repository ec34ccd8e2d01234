// Decides whether a partial replica is all that keeps its disk from a new whole replica.

import { namedComponents, placedPartials } from '../../../model/disk-copies.ts';
import { componentId, type StoreId } from '../../../model/ids.ts';
import { sum } from '../../../model/primitives/totals.ts';
import { type DiskRecord, type PlacedPartial } from '../../../model/record.ts';
import { typedPeer } from '../../../peer/typed-peer.ts';
import { objectOf } from '../../block/orphans.ts';
import type { ObjectParts } from '../../objects/parts.ts';
import { devicesAt, type PlacementHost } from '../../placement/offers.ts';
import type { RelocationMessages } from '../relocation/messages.ts';

const timeoutMs = 2000;

/** A rebuild that has found no place. */
export interface BlockedRebuild {
  readonly record: DiskRecord;
  readonly stripe: number;
  /** What the new replica takes. */
  readonly neededBytes: number;
  /** Whether it would find a place if the device had so many more bytes free. */
  readonly fitsWith: (store: StoreId, freedBytes: number) => boolean;
}

export type RoomView = Pick<ObjectParts, 'peer' | 'directory' | 'placementHosts' | 'isMember'>;

/** Whether the rebuild would fit without the partial replicas that give way on the device of the stripe's newest one. */
export async function isBlockedByPartial(
  view: RoomView,
  rebuild: BlockedRebuild,
): Promise<boolean> {
  const { record, stripe, neededBytes, fitsWith } = rebuild;
  const own = placedPartials(record).findLast((one) => one.stripe === stripe);
  // A disk with unreadable blocks keeps its retired replicas, so nothing would be freed.
  if (own === undefined || record.unreadable !== undefined) return false;
  const host = view.placementHosts().find((one) => one.host === own.host);
  const device = host && devicesAt(host).find(({ store }) => store === own.store);
  if (!device || !fitsWith(own.store, device.totalBytes ?? 0)) return false;
  const peer = typedPeer<RelocationMessages>(view.peer);
  const [use] = await peer
    .ask(own.host, 'storage.deviceUse', [own.store], timeoutMs)
    .catch(() => []);
  const freed = Object.entries(use?.components ?? {}).filter(([name]) => {
    const disk = view.directory.disk(objectOf(componentId(name)));
    const partial = disk && placedPartials(disk).find(({ id }) => id === name);
    if (!partial) return false;
    return disk.id === record.id || givesWayToo(view, disk, partial, neededBytes);
  });
  return fitsWith(own.store, sum(freed.map(([, bytes]) => bytes)));
}

/** Another disk that waits for a rebuild, and needs no more space, comes to the same verdict about its own partial replica.
 * Not all of them may then get their rebuild, so this holds only for bases whose hosts were removed. */
function givesWayToo(
  view: RoomView,
  disk: DiskRecord,
  { partial }: PlacedPartial,
  neededBytes: number,
): boolean {
  const base = namedComponents(disk).find(({ id }) => id === partial.base);
  if (base === undefined || disk.unreadable !== undefined) return false;
  return partial.dataBytes <= neededBytes && !view.isMember(base.host);
}

/** The hosts as they would be if the device had so many more bytes free. */
export function withFreed(
  hosts: readonly PlacementHost[],
  store: StoreId,
  bytes: number,
): PlacementHost[] {
  return hosts.map((host) => ({
    ...host,
    devices: devicesAt(host).map((one) =>
      one.store === store ? { ...one, freeBytes: one.freeBytes + bytes } : one,
    ),
  }));
}
