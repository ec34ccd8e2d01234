// Whether the devices of a disk's replicas have room for it to grow, by the rules for new disks.

import { HoldfastError } from '../../model/errors.ts';
import type { HostId, StoreId } from '../../model/ids.ts';
import { roundSize } from '../../model/quantities.ts';
import { type DiskRecord, stripeSizeBytes } from '../../model/record.ts';
import { devicesAt, type PlacementHost, roomOn, withReplicasBuilt } from './offers.ts';
import { cappedNote } from './shortage.ts';

/** Throws `no-capacity`. A device that is not reachable is not judged: its replica is rebuilt if it cannot grow when it
 * returns. Only a thin disk is overcommitted, and only if it does not fit otherwise. */
export function checkGrowth(
  { name, blueprint, policy, sizeBytes: presentBytes }: DiskRecord,
  sizeBytes: number,
  hosts: readonly PlacementHost[],
): { readonly isOvercommitted: boolean } {
  const needs = new Map<StoreId, { readonly host: HostId; readonly bytes: number }>();
  for (const { stripes } of blueprint.mirrors) {
    for (const [stripe, { host, store, sizeBytes: hasBytes }] of stripes.entries()) {
      const wanted = stripeSizeBytes(sizeBytes, blueprint.stripeBytes, stripes.length, stripe);
      needs.set(store, { host, bytes: (needs.get(store)?.bytes ?? 0) + wanted - hasBytes });
    }
  }
  const devices = hosts.map(withReplicasBuilt).flatMap(devicesAt);
  const shape = { stripes: 1, isNew: true };
  let isOvercommitted = false;
  for (const [store, { host, bytes }] of needs) {
    const device = devices.find((one) => one.store === store);
    if (device === undefined || bytes <= 0 || bytes <= roomOn(device, shape)) continue;
    const room = roomOn(device, { ...shape, mayOvercommit: policy.thick !== true });
    if (bytes > room) {
      const note = device.isCapped && policy.thick !== true ? cappedNote : '';
      throw new HoldfastError(
        'no-capacity',
        `${name} needs ${roundSize(bytes)} more on ${host} to grow from ${roundSize(presentBytes)} to ${roundSize(sizeBytes)}; there is room for ${roundSize(Math.max(0, Math.floor(room)))}${note}`,
      );
    }
    isOvercommitted = true;
  }
  return { isOvercommitted };
}
