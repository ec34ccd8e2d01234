// Chooses the place of every copy that repair makes of a replica. Each reason for a copy is a row of `rules`; the search and
// the test for room are the same for all. It only reads its arguments, so admission and advice can ask it too. Balancing and
// whole layouts have searches of their own. See docs/internals/protocols/space.md, "The place of a copy".

import { HoldfastError, isError } from '../../model/errors.ts';
import type { HostId, StoreId } from '../../model/ids.ts';
import { limits } from '../../model/limits.ts';
import { sum } from '../../model/primitives/totals.ts';
import { type Component, components, type DiskRecord, stripeCount } from '../../model/record.ts';
import type { MoveReason } from '../../model/storage/move-reasons.ts';
import type { RepairObstacles } from '../objects/repair-obstacles.ts';
import { offerForStripe, type StripeOffer } from '../placement/moved-stripe.ts';
import {
  devicesAt,
  lessTaken,
  offerOf,
  type PlacementDevice,
  type PlacementHost,
  type ReplicaShape,
} from '../placement/offers.ts';
import { hasGoodSpace, hasSpace, placeAnother } from '../placement/placement.ts';
import { tooLittleSpace } from '../placement/shortage.ts';
import { isBetterSite, replicaRole, type Sites } from '../placement/sites.ts';
import { keepsSites } from './relocation/rules.ts';
import { byItsData } from './replica-space.ts';

export interface ChooserView {
  readonly sites: Sites;
  readonly obstacles: Pick<RepairObstacles, 'of'>;
}

/** The copy that needs a place. */
export interface Wanted {
  readonly reason: keyof typeof rules;
  /** The replica that is copied. */
  readonly stripes: readonly Component[];
  /** The stripes that get another device if the replica stays on its host. By default the whole replica is placed anew. A
   * rebuild copies only these to another host too. */
  readonly alone?: readonly Component[];
  /** The replica's own hosts; by default the host of its first stripe. */
  readonly homes?: readonly HostId[];
  /** The hosts that have a part of the disk already; by default all in its layout. */
  readonly taken?: readonly HostId[];
  /** The hosts whose sites the copy should avoid; by default the taken ones, less a host that the replica leaves. */
  readonly beside?: readonly HostId[];
  /** For a rebuild: the component's own device is the last resort, because perhaps only the files are damaged. */
  readonly mayStay?: boolean;
  /** With `alone`: room for the data is enough, even on a device that allows no overcommitment. */
  readonly ignoresRatio?: true;
  /** How many bytes of data the replica holds. Absent: that has not been measured. */
  readonly dataBytes?: number;
  /** The copy goes by its size, even if only its data would fit. */
  readonly needsFullSize?: boolean;
  /** Rules out devices for what only the caller knows, such as their speed. */
  readonly isEligible?: (device: Pick<Component, 'host' | 'store'>) => boolean;
}

export interface Place {
  /** The disk's record, marked as overcommitted if only its data fits there. */
  readonly record: DiskRecord;
  readonly host: HostId;
  /** The first of `stores`. */
  readonly store: StoreId;
  /** The device of each stripe that is copied. */
  readonly stores: readonly StoreId[];
  /** The stripes to copy if the copy stays on the replica's host. Absent: the whole replica is copied. */
  readonly alone?: readonly Component[];
}

export interface Move {
  readonly why: MoveReason;
  /** For a better site, the replica that goes is chosen only when the new one is complete. */
  readonly from: HostId;
  /** If only some stripes leave, the first of them moves now. */
  readonly to: Place;
}

/** What a device must have for a disk that is overcommitted. `size`: free space for the whole size, as for any other disk.
 * `ratio`: room within the ratio of overcommitment. `data`: room for the data. */
type Room = 'size' | 'ratio' | 'data';

interface Rule {
  /** The disk is as safe without the copy. If its data has not fitted, only its size is tried while that obstacle stands. */
  readonly isOptional?: true;
  /** Tried in this order. */
  readonly room: readonly Room[];
  /** The turn of the replica's own host. Absent: the copy goes to another host. */
  readonly home?: 'first' | 'last' | 'only';
  /** Whether another host with good devices is better than this device of the replica's own host. */
  readonly isPoor?: (offer: Drawbacks, search: Search) => boolean;
  /** The copy takes the place of the replica, whose site therefore does not count. */
  readonly leaves?: true;
  /** The other hosts that may take the copy. */
  readonly host?: (host: PlacementHost, search: Search) => boolean;
  /** These rank the other hosts, before sites and load do. Lower is better, and the first counts most. */
  readonly ranks?: readonly ((host: PlacementHost, search: Search) => number | boolean)[];
  readonly device?: (device: PlacementDevice, host: PlacementHost, search: Search) => boolean;
  /** The copy leaves this much of its device free below `fullAtPercent`, so that it need not move again soon. */
  readonly marginPercent?: number;
  /** The margin of a copy that goes by its data. Without it, a move that is not needed could fill a device under other guests. */
  readonly dataMarginPercent?: number;
}

type Drawbacks = Omit<StripeOffer, 'store'>;

const isEvacuated = ({ maintenance }: PlacementHost): boolean => maintenance === 'evacuate';
const isInService = ({ maintenance }: PlacementHost): boolean => maintenance === undefined;
const isAtGoodSite = ({ host }: PlacementHost, { sites, record, from }: Search): boolean =>
  keepsSites(sites, record, from, host);
const isUnfit = ({ isLastChoice, isTooSmall }: Drawbacks): boolean => isLastChoice || isTooSmall;
/** A pinned disk stays on the hosts that a user chose. */
const isWorthLeaving = (offer: Drawbacks, { record }: Search): boolean =>
  record.pinned !== true && (isUnfit(offer) || offer.isSecondChoice);
const isVoter = ({ host }: PlacementHost, { record }: Search): boolean =>
  record.voters.some((one) => one.host === host);
const replicasAtSite = ({ site = null }: PlacementHost, { beside }: Search): number =>
  beside.filter((one) => (one.site ?? null) === site).length;

const rules = {
  /** The other stripes follow the one that is rebuilt, so a host should have good devices for all of them. A restored or
   * cloned disk may exceed the ratio on every device. */
  rebuild: {
    room: ['ratio', 'data'],
    home: 'first',
    isPoor: isUnfit,
    ranks: [
      isEvacuated,
      replicasAtSite,
      (one) => !isInService(one),
      (one, search) => !search.isGood(one),
      isVoter,
    ],
  },
  /** The host is to be emptied, so the replica goes to a worse site if it must. */
  evacuation: {
    room: ['data'],
    leaves: true,
    host: (one) => !isEvacuated(one),
    ranks: [(one, search) => !isAtGoodSite(one, search)],
  },
  /** On its own host, the replica keeps its votes and its site. */
  drain: {
    room: ['data'],
    leaves: true,
    home: 'first',
    isPoor: isWorthLeaving,
    host: isAtGoodSite,
    device: (_, host) => !isEvacuated(host),
  },
  /** From a worse site, repair would move the replica back. On an evacuated host, it would remove the copy at once. */
  slow: {
    isOptional: true,
    room: ['data'],
    leaves: true,
    home: 'first',
    isPoor: isWorthLeaving,
    host: (one, search) => isInService(one) && isAtGoodSite(one, search),
    device: (_, host) => !isEvacuated(host),
    dataMarginPercent: 10,
  },
  /** The replica would leave a slow device again. */
  sites: {
    isOptional: true,
    room: ['data'],
    host: (one, { sites, taken, record }) =>
      isInService(one) && isBetterSite(sites, taken, replicaRole(record.policy), one.host),
    device: ({ isSlow }) => isSlow !== true,
    dataMarginPercent: 10,
  },
  locality: { isOptional: true, room: ['ratio'] },
  /** The disk has fewer replicas than its policy asks for. */
  policy: { room: ['data'] },
  /** The last copy of a disk leaves a full device. */
  filling: { room: ['data'], home: 'only', marginPercent: 3 },
  /** A twin that may outgrow its device stays away from the main device, which has the host's votes. */
  twin: {
    room: ['size', 'data'],
    home: 'only',
    device: ({ store, isAvoided }, host, { shape }) =>
      isAvoided !== true && !(shape.mayOvercommit && store === host.store),
    marginPercent: 10,
  },
  /** A partial replica. On a voter, its merge needs no further host. */
  partial: { room: ['size'], home: 'last', ranks: [(one, search) => !isVoter(one, search)] },
} satisfies Record<string, Rule>;

/** Throws `no-capacity`. */
export function placeSuccessor(
  view: ChooserView,
  hosts: readonly PlacementHost[],
  record: DiskRecord,
  wanted: Wanted,
): Place {
  const { isOptional, room }: Rule = rules[wanted.reason];
  const isShort = isOptional && view.obstacles.of(record.id)?.isSpace === true;
  const isAllowed =
    wanted.reason === 'rebuild' || (room.at(-1) !== 'size' && !wanted.needsFullSize);
  return bySizeOrData(record, isAllowed && !isShort, (shaped) => {
    const place = (by: Room) => new Search(view.sites, hosts, shaped, wanted, by).place();
    const isMarked = shaped.overcommitted === true && shaped.blueprint.thick !== true && !isShort;
    const [first = 'size', second] = isMarked ? room : [];
    return second === undefined ? place(first) : (ifRoom(() => place(first)) ?? place(second));
  });
}

/** The hosts, apart from the taken ones, of which each could take the copy. */
export function hostsWithRoom(
  view: ChooserView,
  hosts: readonly PlacementHost[],
  record: DiskRecord,
  wanted: Wanted,
): PlacementHost[] {
  return hosts.filter((one) => ifRoom(() => placeSuccessor(view, [one], record, wanted)) !== null);
}

/** Places a disk by its size. If that fits nowhere and `mayMark`, places a thin disk by its data: `place` then gets the record
 * marked as overcommitted. Only the disk's writer can measure the data, and does so before it stores the mark. */
export function bySizeOrData<Result>(
  record: DiskRecord,
  mayMark: boolean,
  place: (record: DiskRecord) => Result,
): Result {
  const marked = mayMark ? byItsData(record) : null;
  return marked === null ? place(record) : (ifRoom(() => place(record)) ?? place(marked));
}

/** Null: `place` has thrown `no-capacity`. */
export function ifRoom<Result>(place: () => Result): Result | null {
  try {
    return place();
  } catch (error) {
    if (isError(error, 'no-capacity')) return null;
    throw error;
  }
}

/** One attempt to place a copy, with one test for room. */
class Search {
  readonly sites: Sites;
  readonly record: DiskRecord;
  readonly from: HostId;
  readonly shape: ReplicaShape;
  readonly taken: readonly HostId[];
  /** See `Wanted.beside`. */
  readonly beside: readonly PlacementHost[];
  readonly #rule: Rule;
  readonly #wanted: Wanted;
  readonly #hosts: readonly PlacementHost[];
  readonly #sizeBytes: number;

  constructor(
    sites: Sites,
    hosts: readonly PlacementHost[],
    record: DiskRecord,
    wanted: Wanted,
    room: Room,
  ) {
    const { id, blueprint, policy } = record;
    const { dataBytes = 0 } = wanted;
    const stripes = (wanted.reason === 'rebuild' && wanted.alone) || wanted.stripes;
    this.#rule = rules[wanted.reason];
    this.#wanted = wanted;
    this.#hosts = hosts;
    this.#sizeBytes = sum(stripes.map(({ sizeBytes }) => sizeBytes));
    this.sites = sites;
    this.record = record;
    this.from = (stripes[0] as Component).host;
    this.taken = wanted.taken ?? [...new Set(components(blueprint).map(({ host }) => host))];
    const beside =
      wanted.beside ?? this.taken.filter((host) => !this.#rule.leaves || host !== this.from);
    this.beside = hosts.filter(({ host }) => beside.includes(host));
    // The class is that of the layout: a new policy may name another one, which may be full.
    const { deviceClass: _, ...tolerance } = policy;
    this.shape = {
      ...tolerance,
      ...(blueprint.deviceClass && { deviceClass: blueprint.deviceClass }),
      ...{ stripes: stripes.length, dataBytes, scatterBy: id },
      ...{ mayOvercommit: room !== 'size', isCopy: room === 'data' },
    };
  }

  /** A device that is slow, or has just refused a replica, comes after all other hosts. */
  place(): Place {
    const { home, isPoor } = this.#rule;
    const healthy = this.#atHome(({ isAvoided }) => isAvoided !== true);
    const good = healthy.find(({ offers }) => !offers.some((one) => isPoor?.(one, this)));
    if (home === 'first' && good !== undefined) return good.place;
    const others = home === 'only' ? [] : this.#others();
    const away = this.#elsewhere(others);
    const isBetter =
      home === 'last' || others.some((it) => it.host === away?.host && this.isGood(it));
    const place = (isBetter ? away : null) ?? healthy[0]?.place ?? away ?? this.#lastResort();
    if (place !== undefined) return place;
    if (this.#rule.leaves && home === undefined && !others.some(({ kind }) => kind === 'full'))
      throw new HoldfastError(
        'no-capacity',
        'no other host is reachable that could hold a replica',
      );
    throw tooLittleSpace('a new replica', this.#sizeBytes, 1, others, this.shape);
  }

  /** Whether the host has room for a whole replica without its system drive, on devices that are large enough to fill it. */
  isGood(host: PlacementHost): boolean {
    const { blueprint, sizeBytes } = this.record;
    return hasGoodSpace(host, { ...this.shape, stripes: stripeCount(blueprint) }, sizeBytes);
  }

  #lastResort(): Place | undefined {
    const [other] = this.#atHome(() => true);
    return (other ?? (this.#wanted.mayStay ? this.#atHome(() => true, [])[0] : undefined))?.place;
  }

  #others(): PlacementHost[] {
    return this.#hosts
      .filter((one) => !this.taken.includes(one.host) && (this.#rule.host?.(one, this) ?? true))
      .map((one) => this.#withDevices(one));
  }

  #elsewhere(others: readonly PlacementHost[]): Place | null {
    let best = others.filter((one) => hasSpace(one, this.shape, this.#sizeBytes));
    if (best.length === 0) return null;
    for (const rank of this.#rule.ranks ?? []) {
      const ranks = best.map((one) => Number(rank(one, this)));
      const least = Math.min(...ranks);
      best = best.filter((_, at) => ranks[at] === least);
    }
    // The new host of a rebuilt replica gets a vote too, so among equal sites the votes decide.
    const hasPart = (one: PlacementHost): boolean =>
      this.taken.includes(one.host) ||
      (isVoter(one, this) && !best.some((it) => it.host === one.host));
    const present = this.#wanted.reason === 'rebuild' ? this.#hosts.filter(hasPart) : this.beside;
    const names = new Set(present.map(({ host }) => host));
    const place = placeAnother([...best, ...present], names, this.#sizeBytes, this.shape);
    return { ...place, record: this.record };
  }

  /** What each of the replica's own hosts offers on these devices. */
  #atHome(test: (device: PlacementDevice) => boolean, alone = this.#wanted.alone ?? []) {
    const { homes = [this.from] } = this.#wanted;
    return (this.#rule.home === undefined ? [] : homes).flatMap((host) => {
      const found = this.#hosts.find((one) => one.host === host && one.kind === 'full');
      const home = found && this.#withDevices(found, test);
      const offers = home === undefined ? [] : this.#offersAt(home, alone);
      const stores = offers.map(({ store }) => store);
      const [store] = stores;
      const place = { record: this.record, host, stores, ...(alone.length > 0 && { alone }) };
      return store === undefined ? [] : { offers, place: { ...place, store } };
    });
  }

  /** One offer for each stripe that is copied, or none. */
  #offersAt(home: PlacementHost, alone: readonly Component[]): StripeOffer[] {
    const { stripes, dataBytes = 0, ignoresRatio } = this.#wanted;
    if (alone.length === 0) {
      const offer = offerOf(home, this.shape, this.#sizeBytes);
      return offer.stores?.map((store) => ({ ...offer, store })) ?? [];
    }
    const offers: StripeOffer[] = [];
    let devices = devicesAt(home);
    for (const one of alone) {
      const present = stripes.map((it) => offers[alone.indexOf(it)]?.store ?? it.store);
      const dataSize = Math.max(limits.regionBytes, dataBytes / stripes.length);
      const sized = ignoresRatio && this.shape.isCopy ? { ...one, sizeBytes: dataSize } : one;
      const offer = offerForStripe({ ...home, devices }, present, sized, this.shape);
      if (offer === null) return [];
      offers.push(offer);
      const usedBytes = this.shape.mayOvercommit ? dataBytes / stripes.length : one.sizeBytes;
      const taken = { placedBytes: one.sizeBytes, usedBytes };
      devices = devices.map((it) => (it.store === offer.store ? lessTaken(it, taken) : it));
    }
    return offers;
  }

  /** The host with only the devices that may take the copy. Its system drive stays the last choice. */
  #withDevices(host: PlacementHost, test?: (device: PlacementDevice) => boolean): PlacementHost {
    const { device, dataMarginPercent } = this.#rule;
    const marginPercent =
      this.#rule.marginPercent ?? (this.shape.mayOvercommit ? dataMarginPercent : 0);
    const devices = devicesAt(host).filter(
      (one) =>
        (test?.(one) ?? true) &&
        (device?.(one, host, this) ?? true) &&
        (this.#wanted.isEligible?.({ host: host.host, store: one.store }) ?? true),
    );
    const withMargin = (one: PlacementDevice): PlacementDevice => ({
      ...one,
      fullAtPercent: (one.fullAtPercent ?? limits.fullAtPercent) - (marginPercent ?? 0),
    });
    const hasDataDevices = host.hasDataDevices ?? devicesAt(host).length > 1;
    return { ...host, hasDataDevices, devices: marginPercent ? devices.map(withMargin) : devices };
  }
}
