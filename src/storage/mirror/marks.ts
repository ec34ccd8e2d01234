// What a component says of its write-intent marks when it is opened.

import { decodeRegions, type FenceResponse } from '../block/messages.ts';
import { RegionSet } from '../block/region-set.ts';

export interface Marks {
  readonly regions: RegionSet;
  /** Those in which the in-sync replicas may differ. */
  readonly active: RegionSet;
  /** Some blocks of the active regions may not match their checksums because of a crash. */
  readonly isUnsettled: boolean;
}

export function marksOf({ activeAt, isUnsettled }: FenceResponse, payload: Uint8Array): Marks {
  const regions = decodeRegions(payload.subarray(0, activeAt));
  const active = decodeRegions(payload.subarray(activeAt));
  return { regions, active, isUnsettled };
}

export function noMarks(): Marks {
  return { regions: new RegionSet(), active: new RegionSet(), isUnsettled: false };
}
