// Decides which replica of a disk moves next, and asks the chooser for its place. A replica that has no place stays: a slow
// replica is better than none. The new replica is added first, and layout-step.ts removes the old one when that is complete.

import { HoldfastError } from '../../model/errors.ts';
import type { ObjectId } from '../../model/ids.ts';
import { type Component, components, type DiskRecord } from '../../model/record.ts';
import type { DeviceReport } from '../devices/report.ts';
import { isMuchFaster } from '../devices/slow-devices.ts';
import type { StoreReachable } from '../directory/accessibility.ts';
import type { ObjectParts } from '../objects/parts.ts';
import type { PlacementHost } from '../placement/offers.ts';
import { canSpread } from '../placement/sites.ts';
import { hasPolicyLayout } from './layout-step.ts';
import { drainedReplica } from './relocation/drain-plan.ts';
import type { Relocations } from './relocation/relocations.ts';
import { areOthersInSync, type ReplicaAt, replicasOf } from './relocation/rules.ts';
import { type ChooserView, type Move, placeSuccessor, type Wanted } from './successor.ts';

/** After a search for an optional move has found no place, the next one waits for this many repair intervals. */
const restIntervals = 5;

type Target = Pick<Component, 'host' | 'store'>;

/** Throws a `HoldfastError` that says why the move cannot begin. */
type Search = (hosts: readonly PlacementHost[], dataBytes: number) => Move;

export interface MovesOptions
  extends ChooserView,
    Pick<ObjectParts, 'clock' | 'timings' | 'directory' | 'placementHosts'> {
  readonly relocations: Relocations;
  readonly isStoreReachable: StoreReachable;
  /** The last report on the device; null if its host is unreachable. */
  readonly deviceOf: (device: Target) => DeviceReport | null;
}

export class Moves {
  readonly #options: MovesOptions;
  readonly #restingUntilMs = new Map<ObjectId, number>();

  constructor(options: MovesOptions) {
    this.#options = options;
    options.directory.onChange(({ id }) => this.#restingUntilMs.delete(id));
  }

  /** Whether a move could begin if the disk were open here. This is for regular checks, and seldom lists the devices in vain. */
  isDue(record: DiskRecord): boolean {
    const { clock, timings, relocations, placementHosts } = this.#options;
    const isOptional = !relocations.hasLeavingReplica(record);
    if (isOptional && clock.now() < (this.#restingUntilMs.get(record.id) ?? 0)) return false;
    if (this.#searches(record).length === 0) return false;
    if (this.plan(record, placementHosts()) !== null) return true;
    this.#restingUntilMs.set(record.id, clock.now() + restIntervals * timings.repairIntervalMs);
    return false;
  }

  /** Null: no replica is to move, or none has a place. An optional move leaves room beside `dataBytes`, if that is known. */
  plan(record: DiskRecord, hosts: readonly PlacementHost[], dataBytes = 0): Move | null {
    for (const search of this.#searches(record)) {
      try {
        return search(hosts, dataBytes);
      } catch (error) {
        if (!(error instanceof HoldfastError)) throw error;
      }
    }
    return null;
  }

  /** The move for an evacuation, a drain or an order. Throws the reason if it cannot begin, unless it only waits for a resync. */
  planRequired(record: DiskRecord, hosts = this.#options.placementHosts()): Move | null {
    return this.#required(record)[0]?.(hosts, 0) ?? null;
  }

  #searches(record: DiskRecord): Search[] {
    return [...this.#spreading(record), ...this.#required(record), ...this.#offSlowDevices(record)];
  }

  /** Only a disk that has all of its replicas is copied for a better site. */
  #spreading(record: DiskRecord): Search[] {
    const { sites } = this.#options;
    if (!canSpread(sites, record, 'replicas') || !this.#isReady(record, () => false)) return [];
    const isEligible = ({ host }: Target): boolean => sites.isSteady(host);
    const wanted = {
      ...(replicasOf(record)[0] as ReplicaAt),
      reason: 'sites',
      isEligible,
    } as const;
    return [(hosts, dataBytes) => this.#move(record, hosts, { ...wanted, dataBytes }, 'sites')];
  }

  #required(record: DiskRecord): Search[] {
    const { relocations } = this.#options;
    if (!relocations.hasLeavingReplica(record) || !hasPolicyLayout(record)) return [];
    const mustLeave = (one: Component): boolean => relocations.mustLeave(record, one);
    const away = this.#awayOf(record, mustLeave);
    if (away === undefined && !areOthersInSync(record, mustLeave)) return [];
    const search: Search = (hosts) => {
      if (away !== undefined)
        throw new HoldfastError('inaccessible', `its replica on ${away.host} is unreachable`);
      const evacuated = replicasOf(record).find(({ host }) => relocations.isEvacuated(host));
      if (evacuated) return this.#move(record, hosts, { ...evacuated, reason: 'evacuation' });
      const drained = drainedReplica(record, (it) => relocations.isDrained(it));
      if (drained) return this.#move(record, hosts, { ...drained, reason: 'drain' });
      return relocations.planOrder(record, hosts);
    };
    return [search];
  }

  #offSlowDevices(record: DiskRecord): Search[] {
    const { relocations, deviceOf } = this.#options;
    const isLeaving = (one: Component): boolean => relocations.isLeaving(record, one);
    if (!relocations.hasSlowReplica(record) || !this.#isReady(record, isLeaving)) return [];
    const searchFor = (replica: ReplicaAt, slow: Component): Search => {
      const isEligible = (device: Target): boolean => {
        const [to, from] = [deviceOf(device), deviceOf(slow)];
        return to !== null && from !== null && isMuchFaster(to, from);
      };
      const alone = replica.stripes.length > 1 ? [slow] : [];
      const wanted = { ...replica, reason: 'slow', alone, isEligible } as const;
      return (hosts, dataBytes) =>
        this.#move(record, hosts, { ...wanted, dataBytes }, 'slow-device');
    };
    return replicasOf(record).flatMap((replica) =>
      replica.stripes.flatMap((one) => (relocations.isSlow(one) ? searchFor(replica, one) : [])),
    );
  }

  #move(
    record: DiskRecord,
    hosts: readonly PlacementHost[],
    wanted: Wanted & ReplicaAt,
    why = this.#options.relocations.reasonToLeave(wanted.stripes),
  ): Move {
    const to = placeSuccessor(this.#options, hosts, record, wanted);
    return { why: why ?? 'other', from: wanted.host, to };
  }

  #isReady(record: DiskRecord, isLeaving: (one: Component) => boolean): boolean {
    const isWhole = hasPolicyLayout(record) && areOthersInSync(record, isLeaving);
    return isWhole && this.#awayOf(record, isLeaving) === undefined;
  }

  /** A component that stays, and is unreachable. */
  #awayOf(record: DiskRecord, isLeaving: (one: Component) => boolean): Component | undefined {
    return components(record.blueprint).find(
      (one) => !isLeaving(one) && !this.#options.isStoreReachable(one.host, one.store),
    );
  }
}
