// Decides whether the votes of an object retreat, return or stay, from its record and this host's view of the cluster.
// Nothing here has an effect. See docs/internals/protocols/vote-retreat.md.

import { mergeablePair } from '../../../model/disk-copies.ts';
import type { HostId } from '../../../model/ids.ts';
import { crc32 } from '../../../model/primitives/crc32.ts';
import {
  type DiskRecord,
  homeVoters,
  isMajority,
  type NamespaceRecord,
  placedComponents,
  type Seat,
  sameHosts,
} from '../../../model/record.ts';
import { isObjectDisk, specOf } from '../../../model/vm/vm.ts';
import { vmAccessibility } from '../../directory/accessibility.ts';
import { type ClusterView, isVoter, type RepairableRecord } from '../targets.ts';
import { bestGroup, type Choice, judge, type Situation } from './choice.ts';
import type { Presence } from './presence.ts';

const encoder = new TextEncoder();

export interface RetreatView
  extends Pick<ClusterView, 'directory' | 'sites' | 'relocations' | 'isStoreReachable'> {
  readonly presence: Pick<Presence, 'of' | 'isStillUp'>;
  /** False: votes only return. */
  readonly isOn: boolean;
  /** Votes that are good enough stay where they are, unless all home voters are present. */
  readonly isPaused: boolean;
  /** Present hosts that could take another vote. */
  readonly spares: readonly Seat[];
  /** Reachable hosts with a working device for data. */
  readonly dataHosts: readonly HostId[];
  readonly isWitness: (host: HostId) => boolean;
}

export type Move =
  /** The voters are the best ones, or no better ones can be reached. */
  | { readonly kind: 'stay' }
  /** A voter has just left or returned, or the cluster is shutting down. */
  | { readonly kind: 'wait' }
  | { readonly kind: 'return' }
  /** `isOptional`: the present voters would lose nothing that the home voters survive. */
  | ({ readonly kind: 'retreat'; readonly isOptional: boolean } & Choice);

export function planMove(view: RetreatView, record: RepairableRecord, vm: NamespaceRecord): Move {
  const home = homeVoters(record);
  const stateOf = ({ host, store }: Seat) => {
    const state = view.presence.of(host);
    if (state !== 'present') return state;
    // Repair replaces a voter whose host has another store, but it changes only the home voters of a retreat.
    if (!view.isStoreReachable(host, store)) return record.retreat ? 'away' : 'unsettled';
    const isSubstitute = home.every((one) => one.host !== host);
    return isSubstitute && view.relocations.losesVotes(host) ? 'away' : state;
  };
  // A disk that was created during a retreat may have no voter that is away.
  const follows = record.kind === 'disk' && vm.retreat !== undefined;
  const hasCause = view.isOn && (follows || home.some((seat) => stateOf(seat) !== 'present'));
  if (!hasCause) {
    const canReturn = isMajority(home, ({ host, store }) => view.isStoreReachable(host, store));
    return { kind: record.retreat && canReturn ? 'return' : 'stay' };
  }
  const situation: Situation = {
    home,
    current: record.voters,
    spares: sparesFor(view, record, vm),
    isPresent: (seat) => stateOf(seat) === 'present',
    isStillUp: ({ host, store }) =>
      view.presence.isStillUp(host) && view.isStoreReachable(host, store),
    siteOf: (host) => view.sites.of(host),
    isWitness: view.isWitness,
    anchor: isAnchored(view, vm) ? view.dataHosts : null,
  };
  const isOptional = judge(record.voters, situation) !== null;
  const isUnsettled = [...home, ...record.voters].some((seat) => stateOf(seat) === 'unsettled');
  if (isOptional && (isUnsettled || view.isPaused)) return { kind: 'wait' };
  const best = bestGroup(situation);
  if (best === null) {
    // The voters break rules 1 and 2, so the home voters are better even if their majority includes a host in maintenance.
    const canReturn = isMajority(home, (it) => situation.isPresent(it) || situation.isStillUp(it));
    return { kind: record.retreat && !isOptional && canReturn ? 'return' : 'stay' };
  }
  if (sameHosts(best.seats, record.voters) && renewedSeat(view, record, best.seats) === undefined)
    return { kind: 'stay' };
  return best.seats === home ? { kind: 'return' } : { kind: 'retreat', isOptional, ...best };
}

/** The seat that takes over from a voter whose host has another store now. A change may have only one such pair
 * (docs/internals/protocols/register.md, "Keeping the object available"). */
export function renewedSeat(
  { isStoreReachable }: Pick<RetreatView, 'isStoreReachable'>,
  record: RepairableRecord,
  seats: readonly Seat[],
): Seat | undefined {
  return seats.find(
    (seat) => votesWithOtherStore(record, seat) && isStoreReachable(seat.host, seat.store),
  );
}

function votesWithOtherStore({ voters }: RepairableRecord, { host, store }: Seat): boolean {
  return voters.some((voter) => voter.host === host && voter.store !== store);
}

/** Hosts that vote already come first, so that the objects of a VM share their voters. The VM's id spreads the rest. */
function sparesFor(view: RetreatView, record: RepairableRecord, vm: NamespaceRecord): Seat[] {
  const all = view.spares.filter((seat) => !votesWithOtherStore(record, seat));
  const first = crc32(encoder.encode(vm.vm)) % Math.max(1, all.length);
  const rank = ({ host }: Seat): number =>
    isVoter(record, host) ? 0 : isVoter(vm, host) ? 1 : view.isWitness(host) ? 3 : 2;
  return [...all.slice(first), ...all.slice(0, first)].sort((a, b) => rank(a) - rank(b));
}

/** Whether the VM needs data that only reachable hosts have. Each of them counts, because it may get a partial replica. */
function isAnchored(view: RetreatView, vm: NamespaceRecord): boolean {
  const { directory, isStoreReachable, dataHosts } = view;
  // If each side of a partition has one disk, neither may take the VM.
  const isUsable =
    vm.retreat?.isOneSided === true || vmAccessibility(directory, vm, isStoreReachable).accessible;
  const required = vm.disks.filter((disk) => vm.optional?.includes(disk) !== true);
  const disks = required.flatMap((disk) => directory.disk(disk) ?? []);
  return isUsable && disks.some((disk) => hasStripeOnlyOn(disk, dataHosts)) && !sharesStorage(vm);
}

/** A VM with snapshots may have hundreds of objects, so its definition is not parsed for each. */
const sharing = new WeakMap<NamespaceRecord['files'], boolean>();

/** With all votes on its side, a guest that is cut off would go on writing to such a disk after its host is given up. */
function sharesStorage(vm: NamespaceRecord): boolean {
  return sharing.getOrInsertComputed(vm.files, () => !(specOf(vm).disks ?? []).every(isObjectDisk));
}

function hasStripeOnlyOn(disk: DiskRecord, hosts: readonly HostId[]): boolean {
  const { blueprint, retired = [], inSync, upToDate = [] } = disk;
  const current = [...inSync, ...upToDate.map(({ id }) => id)];
  const elsewhere = [...placedComponents(blueprint), ...retired].filter(
    ({ id, host }) => current.includes(id) && !hosts.includes(host),
  );
  const isElsewhere = (stripe: number): boolean =>
    elsewhere.some((one) => one.stripe === stripe) ||
    mergeablePair(disk, stripe)?.every(({ host }) => !hosts.includes(host)) === true;
  return (blueprint.mirrors[0]?.stripes ?? []).some((_, stripe) => !isElsewhere(stripe));
}
