// Chooses where a replica goes that belongs at another site. The new replica is added first, and layout-step.ts removes the
// one that is least missed when it is complete.

import { isError } from '../../model/errors.ts';
import { components, type DiskRecord } from '../../model/record.ts';
import type { StoreReachable } from '../directory/accessibility.ts';
import { devicesAt, shapeOf } from '../placement/offers.ts';
import { type PlacementHost, placeAnother } from '../placement/placement.ts';
import {
  canSpread,
  isBetterSite,
  placementOf,
  replicaRole,
  type Sites,
} from '../placement/sites.ts';
import { hasPolicyLayout } from './layout-step.ts';

export type Place = ReturnType<typeof placeAnother>;

export interface SpreadView {
  readonly sites: Sites;
  readonly placementHosts: () => PlacementHost[];
  readonly isStoreReachable: StoreReachable;
}

/** Null: no host at a better site has room, or only on slow devices, which the replica would leave again. */
export function placeSpread(
  sites: Sites,
  record: DiskRecord,
  hosts: readonly PlacementHost[],
  isAble = sites.isSteady,
): Place | null {
  const { policy, replicas } = placementOf(record);
  const stripes = record.blueprint.mirrors[0]?.stripes ?? [];
  const sizeBytes = stripes.reduce((sum, one) => sum + one.sizeBytes, 0);
  const isBetter = ({ host, maintenance }: PlacementHost): boolean =>
    maintenance === undefined &&
    isAble(host) &&
    isBetterSite(sites, replicas, replicaRole(policy), host);
  const candidates = hosts
    .filter((one) => replicas.includes(one.host) || isBetter(one))
    .map((one) => ({ ...one, devices: devicesAt(one).filter(({ isSlow }) => isSlow !== true) }));
  try {
    const shape = { ...shapeOf(record), stripes: stripes.length };
    return placeAnother(candidates, new Set(replicas), sizeBytes, shape);
  } catch (error) {
    if (isError(error, 'no-capacity')) return null;
    throw error;
  }
}

/** Whether a replica would move to a better site if the disk were opened now. */
export function isSpreadDue(view: SpreadView, record: DiskRecord): boolean {
  if (!canSpread(view.sites, record, 'replicas') || !hasPolicyLayout(record)) return false;
  const isWhole = components(record.blueprint).every(
    ({ id, host, store }) => record.inSync.includes(id) && view.isStoreReachable(host, store),
  );
  return isWhole && placeSpread(view.sites, record, view.placementHosts()) !== null;
}
