// Decides when a thin disk gets a new layout because it has outgrown its devices. No policy asks for that, so repair does
// it last, and a disk for which there is no better layout is repaired and moved like any other.

import type { ObjectId } from '../../model/ids.ts';
import { components, type DiskRecord, type NamespaceRecord } from '../../model/record.ts';
import type { Clock } from '../../ports/clock.ts';
import type { StoreReachable } from '../directory/accessibility.ts';
import type { Directory } from '../directory/directory.ts';
import { availableBytesOn, type PlacementHost } from '../placement/offers.ts';
import {
  bestLayout,
  fillableOf,
  guestDiskOf,
  hostsForRefit,
  isGain,
  isWider,
  type Refit,
  type SpaceOf,
} from '../placement/refit.ts';
import type { Relocations } from './relocation/relocations.ts';
import { isSettled } from './relocation/rules.ts';

/** A disk for which no layout was found is not considered again for this long, unless it grows. */
const restMs = 30_000;
/** A new layout should have room for this multiple of the disk's data, or its devices would be full again at once. */
const headroom = 1.25;

interface RefitsOptions {
  readonly clock: Clock;
  readonly directory: Directory;
  readonly relocations: Pick<Relocations, 'hasLeavingReplica'>;
  readonly placementHosts: () => PlacementHost[];
  readonly isStoreReachable: StoreReachable;
  readonly spaceOf: SpaceOf;
  /** Whether the cluster's feature level allows more stripes than the policy has. */
  readonly mayAddStripes: () => boolean;
}

export class Refits {
  readonly #options: RefitsOptions;
  readonly #resting = new Map<ObjectId, { readonly untilMs: number; readonly sizeBytes: number }>();

  constructor(options: RefitsOptions) {
    this.#options = options;
    options.directory.onChange(({ id, kind }) => {
      if (kind === 'tombstone') this.#resting.delete(id);
    });
  }

  /** Whether the disk could not be filled on its devices. This is cheap. */
  isOutgrown(record: DiskRecord): boolean {
    return fillableOf(record.blueprint, this.#options.spaceOf) < record.sizeBytes;
  }

  /** Whether an outgrown disk could get a better layout now, if its data fits. */
  isDue(record: DiskRecord): boolean {
    return this.isOutgrown(record) && this.plan(record) !== null;
  }

  /** Whether the data of an open disk is to be measured for `plan`: it is due, or one of its devices is full. */
  isWanted(record: DiskRecord): boolean {
    const { spaceOf } = this.#options;
    if (record.blueprint.thick === true) return false;
    const isOnFull = components(record.blueprint).some((one) => {
      const space = spaceOf(one);
      return space !== null && availableBytesOn(space) <= 0;
    });
    return isOnFull ? this.#ownerIfReady(record) !== null : this.isDue(record);
  }

  /** The layout to copy the disk to; null if none is worth it now. */
  plan(record: DiskRecord, dataBytes = 0): Refit | null {
    const { clock, placementHosts, spaceOf } = this.#options;
    const vm = this.#ownerIfReady(record);
    if (vm === null) return null;
    const { id, sizeBytes } = record;
    const hosts = hostsForRefit(record, vm, placementHosts());
    const presentBytes = Math.min(sizeBytes, fillableOf(record.blueprint, spaceOf));
    const needed = (refit: Refit | null): refit is Refit =>
      refit !== null &&
      (isGain(record, refit, presentBytes) ||
        (dataBytes > 0 && isWider(record, refit, presentBytes)));
    for (const bytes of new Set([Math.min(sizeBytes, dataBytes * headroom), dataBytes])) {
      const refit = bestLayout(record, hosts, { dataBytes: bytes });
      if (needed(refit)) return refit;
      if (refit !== null) break;
    }
    this.#resting.set(id, { untilMs: clock.now() + restMs, sizeBytes });
    return null;
  }

  /** The disk's VM; null unless a guest may write to the disk, and all of its replicas are in sync and stay. */
  #ownerIfReady(record: DiskRecord): NamespaceRecord | null {
    const { clock, directory, relocations, isStoreReachable, mayAddStripes } = this.#options;
    if (!mayAddStripes()) return null;
    const resting = this.#resting.get(record.id);
    if (resting?.sizeBytes === record.sizeBytes && clock.now() < resting.untilMs) return null;
    const isWhole =
      isSettled(record) &&
      components(record.blueprint).every(({ host, store }) => isStoreReachable(host, store));
    if (!isWhole || relocations.hasLeavingReplica(record)) return null;
    const vm = directory.namespace(record.vm);
    return vm !== null && guestDiskOf(record, vm) !== null ? vm : null;
  }
}
