// Chooses the device for one stripe that moves within its host, while the other stripes of its replica stay.

import type { StoreId } from '../../model/ids.ts';
import {
  capacityOf,
  devicesAt,
  type Offer,
  offerOf,
  type PlacementDevice,
  type PlacementHost,
  type ReplicaShape,
} from './offers.ts';

export type StripeOffer = Pick<
  Offer,
  'isAvoided' | 'isTooSmall' | 'isLastChoice' | 'isSecondChoice'
> & { readonly store: StoreId };

/**
 * The device with the fewest drawbacks, and of those with the fewest stripes of the replica. Null: none has room.
 *
 * `stores` has the present device of each stripe. The `dataBytes` of `shape` are those of the whole replica.
 */
export function offerForStripe(
  home: PlacementHost,
  stores: readonly StoreId[],
  leaving: { readonly store: StoreId; readonly sizeBytes: number },
  shape: Omit<ReplicaShape, 'stripes'>,
): StripeOffer | null {
  const single = { ...shape, stripes: 1, dataBytes: (shape.dataBytes ?? 0) / stores.length };
  const stripesOn = ({ store }: PlacementDevice): number =>
    stores.filter((one) => one === store).length;
  const others = devicesAt(home).filter(({ store }) => store !== leaving.store);
  const counts = [...new Set(others.map(stripesOn))].sort((a, b) => a - b);
  const offers = counts.flatMap((count): StripeOffer[] => {
    const devices = others.filter((device) => stripesOn(device) === count);
    const hasDataDevices = home.hasDataDevices ?? devicesAt(home).length > 1;
    const offer = offerOf({ ...home, devices, hasDataDevices }, single, leaving.sizeBytes);
    const device = devices.find(({ store }) => store === offer.stores?.[0]);
    if (device === undefined) return [];
    const isTooSmall = (count + 1) * leaving.sizeBytes > capacityOf(device);
    return [{ ...offer, isTooSmall, store: device.store }];
  });
  const rank = ({ isAvoided, isTooSmall, isLastChoice }: StripeOffer): number =>
    4 * Number(isAvoided) + 2 * Number(isTooSmall) + Number(isLastChoice);
  return offers.sort((a, b) => rank(a) - rank(b))[0] ?? null;
}
