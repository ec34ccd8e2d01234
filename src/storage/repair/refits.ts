// Decides when a thin disk gets a new layout because it has outgrown its devices. No policy asks for that, so repair does
// it last, and a disk for which there is no better layout is repaired and moved like any other.

import type { ObjectId } from '../../model/ids.ts';
import {
  type Component,
  components,
  type DiskRecord,
  type ObjectRecord,
} from '../../model/record.ts';
import type { StoreReachable } from '../directory/accessibility.ts';
import type { ObjectParts } from '../objects/parts.ts';
import { devicesAt, type PlacementHost } from '../placement/offers.ts';
import {
  bestLayout,
  fillableOf,
  guestDiskOf,
  hostsForRefit,
  isCramped,
  isGain,
  isWider,
  onFullDevices,
  type Refit,
  type SpaceOf,
} from '../placement/refit.ts';
import { hasPolicyLayout } from './layout-step.ts';
import type { Relocations } from './relocation/relocations.ts';

/** A disk for which no layout was found is not considered again for this long, unless it grows or retired replicas go. */
const restMs = 30_000;
/** A new layout should have room for this multiple of the disk's data, or its devices would be full again at once. */
const headroom = 1.25;

interface RefitsOptions extends Pick<ObjectParts, 'clock' | 'directory' | 'placementHosts'> {
  readonly relocations: Pick<Relocations, 'hasLeavingReplica'>;
  readonly isStoreReachable: StoreReachable;
  readonly spaceOf: SpaceOf;
}

export class Refits {
  readonly #options: RefitsOptions;
  readonly #resting = new Map<ObjectId, { readonly untilMs: number; readonly sizeBytes: number }>();

  constructor(options: RefitsOptions) {
    this.#options = options;
    options.directory.onChange((record, previous) => {
      const isFreed = retiredCount(record) < retiredCount(previous);
      if (record.kind === 'tombstone' || isFreed) this.#resting.delete(record.id);
    });
  }

  /** Whether the disk could not be filled on its devices. This is cheap. */
  isOutgrown(record: DiskRecord): boolean {
    return fillableOf(record.blueprint, this.#options.spaceOf) < record.sizeBytes;
  }

  isOnFullDevice({ blueprint }: DiskRecord): boolean {
    return onFullDevices(blueprint, this.#options.spaceOf).length > 0;
  }

  /** Whether an outgrown disk could get a better layout now, if its data fits. */
  isDue(record: DiskRecord): boolean {
    return this.isOutgrown(record) && this.plan(record) !== null;
  }

  /** Whether the data of an open disk is to be measured for `plan`. */
  isWanted(record: DiskRecord): boolean {
    const { spaceOf } = this.#options;
    if (record.blueprint.thick === true) return false;
    if (!this.isOnFullDevice(record)) return this.isDue(record);
    const hosts = this.#hostsFor(record);
    if (hosts === null) return false;
    const hasChoice = hosts.some((host) => devicesAt(host).length > 1);
    if (hasChoice && isCramped(record, hosts, spaceOf, record.sizeBytes)) return true;
    return this.plan(record) !== null;
  }

  /** The layout to copy the disk to; null if none is worth it now. */
  plan(record: DiskRecord, dataBytes = 0): Refit | null {
    const { clock, spaceOf } = this.#options;
    const hosts = this.#hostsFor(record);
    if (hosts === null) return null;
    const { id, sizeBytes } = record;
    const presentBytes = Math.min(sizeBytes, fillableOf(record.blueprint, spaceOf));
    const roomyBytes = Math.min(sizeBytes, dataBytes * headroom);
    const refit =
      bestLayout(record, hosts, { dataBytes: roomyBytes }) ??
      bestLayout(record, hosts, { dataBytes });
    if (refit !== null && isGain(record, refit, presentBytes)) return refit;
    if (refit !== null && isWider(record, refit, presentBytes)) {
      if (isCramped(record, hosts, spaceOf, roomyBytes)) return refit;
    }
    this.#resting.set(id, { untilMs: clock.now() + restMs, sizeBytes });
    return null;
  }

  /** The hosts for a new layout; null unless a guest may write to the disk, and no other repair or move is under way. */
  #hostsFor(record: DiskRecord): PlacementHost[] | null {
    const { clock, directory, relocations, isStoreReachable } = this.#options;
    const resting = this.#resting.get(record.id);
    if (resting?.sizeBytes === record.sizeBytes && clock.now() < resting.untilMs) return null;
    // A replica on a full device is out of sync, and may fit nowhere else without more stripes.
    const onFull = onFullDevices(record.blueprint, this.#options.spaceOf);
    const isUsable = (one: Component) =>
      isStoreReachable(one.host, one.store) &&
      (record.inSync.includes(one.id) || onFull.includes(one));
    const isWhole = hasPolicyLayout(record) && components(record.blueprint).every(isUsable);
    if (!isWhole || relocations.hasLeavingReplica(record)) return null;
    const vm = directory.namespace(record.vm);
    if (vm === null || guestDiskOf(record, vm) === null) return null;
    return hostsForRefit(record, vm, this.#options.placementHosts());
  }
}

function retiredCount(record: ObjectRecord | null): number {
  return record?.kind === 'disk' ? (record.retired?.length ?? 0) : 0;
}
