// Chooses the number of stripes of a disk. A stripe is one file on one device, so a disk that is larger than a device
// needs several. A replica is lost with any of its devices, so a disk gets no more stripes than its size needs.

import { limits } from '../../model/limits.ts';
import { replicaCount, type StoragePolicy } from '../../model/policy.ts';
import {
  devicesAt,
  fillableBytes,
  nearlyAll,
  type Offer,
  offerOf,
  type PlacementHost,
  type ReplicaShape,
} from './offers.ts';

/**
 * The fewest stripes, at least those of the policy, with which enough of the hosts take a replica that could be filled.
 * More stripes on data devices are better than fewer with a system drive. A disk that could be filled nowhere gets the
 * stripes with which it comes close to the most.
 *
 * With `mayOvercommit` the capacity of the devices decides, and otherwise their free space.
 */
export function stripesFor(
  shape: StoragePolicy & ReplicaShape,
  sizeBytes: number,
  hosts: readonly PlacementHost[],
): number {
  const full = hosts.filter(({ kind }) => kind === 'full');
  if (full.every((host) => devicesAt(host).length < 2)) return shape.stripes;
  const staying = full.filter(({ maintenance }) => maintenance !== 'evacuate');
  const candidates = staying.length < replicaCount(shape) ? full : staying;
  const replicas = Math.min(replicaCount(shape), candidates.length);
  // A stripe has at least one chunk.
  const most = Math.min(limits.maxStripes, Math.ceil(sizeBytes / limits.stripeBytes));
  const tried: { readonly stripes: number; readonly bytes: number }[] = [];
  for (let stripes = shape.stripes; stripes <= most; stripes += 1) {
    const offers = candidates
      .map((host) => offerOf(host, { ...shape, stripes }, sizeBytes))
      .filter(({ stores }) => stores !== null);
    const good = offers.filter(({ isTooSmall, isLastChoice }) => !isTooSmall && !isLastChoice);
    if (good.length >= replicas) return stripes;
    const amounts = offers.map((offer) => (offer.isTooSmall ? fillableOn(offer) : sizeBytes));
    tried.push({ stripes, bytes: amounts.sort((a, b) => b - a)[replicas - 1] ?? 0 });
  }
  const bestBytes = Math.max(0, ...tried.map(({ bytes }) => bytes));
  const enoughBytes = bestBytes >= sizeBytes ? sizeBytes : bestBytes * nearlyAll;
  return tried.find(({ bytes }) => bytes >= enoughBytes)?.stripes ?? shape.stripes;
}

/** How much of the offered replica could be written. */
export function fillableOn(offer: Offer): number {
  const devices = devicesAt(offer);
  return fillableBytes(
    (offer.stores ?? []).flatMap((store) => devices.find((one) => one.store === store) ?? []),
  );
}
