// Moves the last copy of a disk off a full device, by giving it a twin, which stays when the full one goes. Balancing
// moves no replica while another is out of sync, and here that one has no place, so the guest would wait for good.
// docs/internals/protocols/policy.md, "A twin for the last copy".

import { isError } from '../../model/errors.ts';
import { limits } from '../../model/limits.ts';
import { type Component, components, type DiskRecord } from '../../model/record.ts';
import { devicesAt, type PlacementHost, shapeOf } from '../placement/offers.ts';
import { placeAnother } from '../placement/placement.ts';
import { hasPolicyLayout } from './layout-step.ts';
import { type ReplicaAt, replicasOf } from './relocation/rules.ts';
import { canRebuild } from './targets.ts';

/** The twin leaves this much of its device free below `fullAtPercent`, so that it need not move again at once. */
const marginPercent = 3;

export function wholeReplicas(record: DiskRecord): ReplicaAt[] {
  return replicasOf(record).filter(({ stripes }) =>
    stripes.every(({ id }) => record.inSync.includes(id)),
  );
}

/** The disk's only whole replica, if one of its devices is full. */
export function crowdedLastCopy(
  record: DiskRecord,
  isCrowded: (component: Component) => boolean,
): ReplicaAt | null {
  const [last, ...others] = wholeReplicas(record);
  if (last === undefined || others.length > 0 || record.blueprint.mirrors.length < 2) return null;
  return hasPolicyLayout(record) && last.stripes.some(isCrowded) ? last : null;
}

/** The devices for the twin; a thin one needs room only for `dataBytes`. Null: there are none, or repair has a place for
 * a missing replica, which also frees the guest. */
export function placeCrowdedCopy(
  record: DiskRecord,
  last: ReplicaAt,
  hosts: readonly PlacementHost[],
  dataBytes: number,
): ReturnType<typeof placeAnother> | null {
  const stale = components(record.blueprint).filter(({ id }) => !record.inSync.includes(id));
  const home = hosts.find(({ host }) => host === last.host);
  if (home === undefined || stale.some((one) => canRebuild(hosts, record, one))) return null;
  const devices = devicesAt(home).map((device) => ({
    ...device,
    fullAtPercent: (device.fullAtPercent ?? limits.fullAtPercent) - marginPercent,
  }));
  const needs =
    record.blueprint.thick === true ? record.policy : shapeOf({ ...record, overcommitted: true });
  const shape = { ...needs, stripes: last.stripes.length, dataBytes };
  try {
    return placeAnother([{ ...home, devices }], new Set(), last.sizeBytes, shape);
  } catch (error) {
    if (isError(error, 'no-capacity')) return null;
    throw error;
  }
}
