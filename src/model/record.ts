// The record of an object: everything that must be agreed on about it, kept in one register on the
// object's own voters. Whoever can reach a majority of these voters can read and change it; nothing
// about the object is decided anywhere else.

import type { DeviceClass } from './device.ts';
import type { ComponentId, Epoch, HostId, ObjectId, Revision, StoreId, VmId } from './ids.ts';
import type { JsonValue } from './json.ts';
import type { StoragePolicy } from './policy.ts';

/** An acceptor of the object's register. Its state belongs to this triple: a host that comes back
 * with another store is another voter, and says so. */
export interface Voter {
  readonly host: HostId;
  readonly store: StoreId;
  /** Counts the times that this host joined this object's voters; grows when a host leaves and joins again. */
  readonly joined: number;
  /** It was named at this feature level or later (docs/internals/protocols/register.md, "Mixed ids"). No part of its identity. */
  readonly level?: 7;
}

export const markedVoter = (voter: Voter): Voter => ({ ...voter, level: 7 });

/** The place of a voter, whenever it has joined. */
export type Seat = Pick<Voter, 'host' | 'store'>;

/** The object's votes are on other hosts while some of its own are away (docs/internals/protocols/vote-retreat.md). */
export interface Retreat {
  /** The voters that it returns to. They decide nothing meanwhile, and their `joined` has no meaning. */
  readonly home: readonly Voter[];
  /** The votes are on the host, or at the site, that has the VM's only current data. */
  readonly isOneSided?: true;
}

/** `joined` of the voters that an object is created with. Voters that join later have greater numbers. */
export const joinedAtCreation = 1;

/** Returns `joined` for all voters that join with the next record, made from this one. It grows with the revision. If
 * it depended on the voters' numbers alone, a host that comes back could get a lower number than it had before, because
 * others have left meanwhile. */
export function nextJoined(record: Voting & { readonly revision: Revision }): number {
  return 1 + Math.max(record.revision, ...votersOf(record).map(({ joined }) => joined));
}

/** A piece of a disk object's data on one host. */
export interface Component {
  readonly id: ComponentId;
  readonly host: HostId;
  readonly store: StoreId;
  readonly sizeBytes: number;
  /** It was created smaller, and may still be: it grows when it is opened. */
  readonly grown?: true;
  /** The devices that it was on before its files were found on an adopted drive, the oldest first. */
  readonly formerStores?: readonly StoreId[];
}

/** The size of a stripe's components. Stripe s holds chunks s, s + stripes, s + 2 * stripes, ... */
export function stripeSizeBytes(
  diskBytes: number,
  stripeBytes: number,
  stripes: number,
  stripe: number,
): number {
  return Math.ceil((Math.ceil(diskBytes / stripeBytes) - stripe) / stripes) * stripeBytes;
}

/** The layout of a disk's components: mirror -> stripe -> component. */
export interface Blueprint {
  readonly stripeBytes: number;
  /** All components were created with their full space allocated, and none of it has been released. */
  readonly thick?: true;
  /** All components are on devices of this class. */
  readonly deviceClass?: DeviceClass;
  /** The disk's size has needed more stripes than its policy asked for. */
  readonly widened?: true;
  /** Two of them may have all components but one in common: see `StripeMove`. */
  readonly mirrors: readonly { readonly stripes: readonly Component[] }[];
}

export function stripeCount({ mirrors }: Pick<Blueprint, 'mirrors'>): number {
  return mirrors[0]?.stripes.length ?? 1;
}

/** Whether the layout has the stripes of the policy, or more because the disk's size needs them. */
export function hasPolicyStripes(layout: Blueprint, { stripes }: StoragePolicy): boolean {
  const count = stripeCount(layout);
  return count === stripes || (layout.widened === true && count > stripes);
}

/** Drops `thick` and `deviceClass` unless `policy` still asks for them. They are true of all components only as long as
 * it does: afterwards space may be released, and replicas may be rebuilt on any device. */
export function underPolicy(
  { thick, deviceClass, ...layout }: Blueprint,
  policy: StoragePolicy,
): Blueprint {
  return {
    ...layout,
    ...(thick === true && policy.thick === true ? { thick } : {}),
    ...(deviceClass !== undefined && deviceClass === policy.deviceClass ? { deviceClass } : {}),
  };
}

/** Whether all components are on devices of the class that the policy names, if it names one. */
export function isOnClass(
  { deviceClass }: Pick<Blueprint, 'deviceClass'>,
  policy: StoragePolicy,
): boolean {
  return policy.deviceClass === undefined || policy.deviceClass === deviceClass;
}

/** Why a lock is held without running a guest. `repair`: to bring the VM's disks up to date; released as soon as
 * anybody else wants the lock. `serve`: somebody uses one of the VM's disks, until they stop or their host does. */
export type LockUse = 'repair' | 'serve';

export interface Lock {
  readonly holder: HostId | null;
  /** Epoch of the present holder or, if there is none, of the last one. */
  readonly epoch: Epoch;
  /** Absent: the lock is held to run the VM. */
  readonly use?: LockUse;
}

/** Identifies one opening of a disk by one lock holder. Fences order the writers of a disk. */
export interface Fence {
  readonly epoch: Epoch;
  readonly open: number;
}

export function compareFences(a: Fence, b: Fence): number {
  return a.epoch - b.epoch || a.open - b.open;
}

interface RecordBase {
  readonly id: ObjectId;
  readonly vm: VmId;
  readonly revision: Revision;
  readonly policy: StoragePolicy;
  readonly voters: readonly Voter[];
  /** Present only while the voters are being changed: the group that replaces `voters`. Until it has done so, a
   * decision needs a majority of both groups (docs/internals/protocols/register.md, "Changing the voters"). */
  readonly nextVoters?: readonly Voter[];
  /** The object has, or once had, other voters than those it was created with. Stores that this record does not name
   * may therefore still hold states of it. */
  readonly votersChanged?: true;
  /** All stores that have ever been its voters. Absent: its voters never changed, or some are unknown. */
  readonly everVoted?: readonly Seat[];
  readonly retreat?: Retreat;
  /** Its creator chose hosts at fewer sites than it could be at, so it is never spread over more of them. */
  readonly gathered?: true;
  /** Features that a host must know to lock, open, repair or remove the object. Any host may vote on it. */
  readonly needs?: readonly string[];
}

/** `creating` and `removing` are steps done under the VM's lock. If the lock is free during such a step, the step was
 * interrupted: whoever notices takes the lock and removes what is there. `binned`: it is in the recycle bin. */
export type Lifecycle = 'creating' | 'ready' | 'binned' | 'removing';

export type Metadata = Readonly<Record<string, Readonly<Record<string, JsonValue>>>>;

/** What the record of a VM in the recycle bin says about its removal. */
export interface BinMark {
  /** The epoch of the lock under which it was removed. It tells this removal from earlier and later ones of the VM. */
  readonly epoch: Epoch;
  /** Wall time. It is shown, and decides which item gives way first. */
  readonly atMs: number;
  /** The user; absent: the request came through a host's socket. */
  readonly by?: string;
  /** The id of its project, whose name may be given to another. */
  readonly projectId?: string;
  readonly keepMs: number;
  /** The part of `keepMs` that some host has seen pass on its monotonic clock. */
  readonly agedMs: number;
}

export interface NamespaceRecord extends RecordBase {
  readonly kind: 'namespace';
  readonly name: string;
  readonly lifecycle: Lifecycle;
  readonly lock: Lock;
  /** service -> key -> value. */
  readonly metadata: Metadata;
  /** Small files: `vm.json` and one descriptor `<disk>.json` per disk. */
  readonly files: Readonly<Record<string, string>>;
  readonly disks: readonly ObjectId[];
  /** Disks that the VM can do without; `vm.json` says the same. */
  readonly optional?: readonly ObjectId[];
  /** It tolerates no failure only because the cluster has shrunk. */
  readonly lowered?: true;
  /** It is in the recycle bin, or is being purged from there. */
  readonly binned?: BinMark;
}

/** The blocks of a disk that its writer could not read from any in-sync replica. */
export interface Unreadable {
  readonly bytes: number;
  /** Offsets on the disk, and lengths. If there are many, a range may include good blocks. */
  readonly ranges: readonly (readonly [number, number])[];
  /** Only of a snapshot's layer: the ranges of the guest's disk that these blocks hold. Absent: not looked up yet. */
  readonly inGuest?: readonly (readonly [number, number])[];
  /** The devices that have, or recently had, a replica of the disk. */
  readonly stores: readonly StoreId[];
}

/** A component, and which bytes of the disk it holds. */
export interface PlacedComponent extends Component {
  readonly stripe: number;
  /** The number of stripes of its layout, and their chunk size. */
  readonly stripes: number;
  readonly stripeBytes: number;
}

/** A component that has left its layout, and is kept because it may have the last good copy of a block. It is never in
 * sync, and gets no writes (docs/internals/protocols/retired-replicas.md). */
export interface RetiredReplica extends PlacedComponent {
  /** The in-sync replicas keep a write-intent mark for every write that this replica has missed. */
  readonly isTracked?: true;
  /** Its host needs the space, so it is released once the disk has been verified, even if that still lacks a replica. */
  readonly isInTheWay?: true;
  /** It belonged to a target layout that was aborted, and so was never in sync. It is released first, even if the disk lacks a replica. */
  readonly isAbandoned?: true;
  /** It was a partial replica, and holds only some sectors. */
  readonly partial?: PartialContent;
}

/** What is needed to read the component of a partial replica. */
export interface PartialContent extends Pick<PartialReplica, 'base' | 'salt'> {
  /** The size that its stripe had. */
  readonly dataBytes: number;
}

/** A partial replica, in use or retired, and which bytes of the disk it is for. */
export interface PlacedPartial extends PlacedComponent {
  readonly partial: PartialContent;
}

/** A component that has left the in-sync set after the disk's last client had gone, and so has missed no write. */
export interface UpToDate {
  readonly id: ComponentId;
  /** Files with a lower version have gone back. */
  readonly version: number;
}

export type PartialRefusal = 'damaged' | 'baseDamaged' | 'baseDiffers';

/** A component that holds only what another one, its *base*, misses. It is never read alone
 * (docs/internals/protocols/partial-replicas.md). */
export interface PartialReplica extends Component {
  readonly stripe: number;
  /** A component of the layout, or a retired one. */
  readonly base: ComponentId;
  /** Random. It marks the sectors that were overwritten with zeros. */
  readonly salt: string;
  /** Together with its base it has every flushed write. Absent: it is being filled, and protects nothing. */
  readonly isComplete?: true;
  /** It was complete, and no merge can succeed. `baseDiffers`: the base lacks `baseVersion` or `proof`. */
  readonly refusal?: PartialRefusal;
  /** A base with a lower version has gone back. */
  readonly baseVersion?: number;
  /** The base may have writes that no other replica has got, so its checksums must add up to this. */
  readonly proof?: number;
  /** The writer that `fence` names, or the one before it, may have sent writes to the base. */
  readonly isBaseWritten?: true;
}

export interface DiskRecord extends RecordBase {
  readonly kind: 'disk';
  /** `disk0`, `disk1`, ... */
  readonly name: string;
  readonly sizeBytes: number;
  readonly blueprint: Blueprint;
  /** The target layout, which is to replace `blueprint`. The opening that `fence` names is filling it; the next
   * opening makes it void. Nobody reads from it (docs/internals/protocols/policy.md). */
  readonly next?: Blueprint;
  readonly inSync: readonly ComponentId[];
  /** The oldest first. */
  readonly retired?: readonly RetiredReplica[];
  /** An opening for a client removes this list before its first I/O. */
  readonly upToDate?: readonly UpToDate[];
  /** At most one for each stripe. */
  readonly partials?: readonly PartialReplica[];
  /** The disk was larger than the free space when it was created, grown or rebuilt, and its later replicas may be too. */
  readonly overcommitted?: true;
  /** Its creator chose its hosts, so balancing moves its replicas only within them. */
  readonly pinned?: true;
  /** All components have format 2, which proves its content. */
  readonly format?: 2;
  /** An operator has decided that the unreadable blocks are taken as this host has them. */
  readonly acceptFrom?: HostId;
  /** Only a report. */
  readonly unreadable?: Unreadable;
  readonly fence: Fence;
}

/** What remains of a deleted object until all its hosts know that it was deleted. */
export interface Tombstone extends RecordBase {
  readonly kind: 'tombstone';
  /** The deleted object was the VM's namespace object, so the VM is gone too. */
  readonly endsVm?: true;
  /** Most voters were lost, so no vote has decided this. Every host keeps it: a lost voter may turn up again. */
  readonly abandoned?: true;
}

export type ObjectRecord = NamespaceRecord | DiskRecord | Tombstone;

/** Each component once. */
export function components(blueprint: Blueprint): Component[] {
  // Scans call it for each disk, and `flatMap` takes ten times as long.
  const all: Component[] = [];
  for (const { stripes } of settledMirrors(blueprint)) for (const one of stripes) all.push(one);
  const move = stripeMoveOf(blueprint);
  if (move !== null) all.push(move.to);
  return all;
}

/** One stripe of a replica on its way to another device of its host. The layout then has two mirrors that differ only in
 * this stripe, and it has at most one such pair (docs/internals/protocols/stripe-moves.md). */
export interface StripeMove {
  readonly stripe: number;
  readonly from: Component;
  readonly to: Component;
  /** The indexes of the mirrors that have `from` and `to`. The second is the greater. */
  readonly fromMirror: number;
  readonly toMirror: number;
}

export function stripeMoveOf({ mirrors }: Pick<Blueprint, 'mirrors'>): StripeMove | null {
  if (stripeCount({ mirrors }) < 2) return null;
  for (let toMirror = 1; toMirror < mirrors.length; toMirror += 1) {
    for (let fromMirror = 0; fromMirror < toMirror; fromMirror += 1) {
      const older = mirrors[fromMirror]?.stripes ?? [];
      const newer = mirrors[toMirror]?.stripes ?? [];
      // Only one stripe differs, so one of the first two is shared.
      if (older[0]?.id !== newer[0]?.id && older[1]?.id !== newer[1]?.id) continue;
      const stripe = older.findIndex(({ id }, at) => id !== newer[at]?.id);
      const [from, to] = [older[stripe], newer[stripe]];
      if (from && to) return { stripe, from, to, fromMirror, toMirror };
    }
  }
  return null;
}

/** The mirrors without the one that a stripe is moving to. They have no component in common. */
export function settledMirrors(blueprint: Pick<Blueprint, 'mirrors'>): Blueprint['mirrors'] {
  const move = stripeMoveOf(blueprint);
  return move === null ? blueprint.mirrors : blueprint.mirrors.toSpliced(move.toMirror, 1);
}

/** The replicas of one stripe, each once. */
export function componentsOfStripe(blueprint: Blueprint, stripe: number): Component[] {
  const move = stripeMoveOf(blueprint);
  const mirrors = move?.stripe === stripe ? blueprint.mirrors : settledMirrors(blueprint);
  return mirrors.flatMap(({ stripes }) => stripes[stripe] ?? []);
}

/** Whether its last writer has found all in-sync replicas of a stripe damaged, and so has listed the whole disk. */
export function isUnopenable({ unreadable, sizeBytes }: DiskRecord): boolean {
  return (unreadable?.bytes ?? 0) >= sizeBytes;
}

/** Each component once. */
export function placedComponents(blueprint: Blueprint): PlacedComponent[] {
  const shape = { stripes: stripeCount(blueprint), stripeBytes: blueprint.stripeBytes };
  const settled = settledMirrors(blueprint).flatMap(({ stripes }) =>
    stripes.map((one, stripe) => ({ ...one, stripe, ...shape })),
  );
  const move = stripeMoveOf(blueprint);
  return move === null ? settled : [...settled, { ...move.to, stripe: move.stripe, ...shape }];
}

/** Whether both components hold the same bytes of their disk. */
export function isSameStripe(a: PlacedComponent, b: PlacedComponent): boolean {
  return a.stripe === b.stripe && a.stripes === b.stripes && a.stripeBytes === b.stripeBytes;
}

export function withPartials(record: DiskRecord, partials: readonly PartialReplica[]): DiskRecord {
  const { partials: _, ...rest } = record;
  return partials.length === 0 ? rest : { ...rest, partials };
}

/** The voters that decide about a record. A decision needs a majority of each group. */
export type Voting = Pick<RecordBase, 'voters' | 'nextVoters'>;

export function votingOf({ voters, nextVoters }: Voting): Voting {
  return nextVoters === undefined ? { voters } : { voters, nextVoters };
}

/** Returns one group of voters, or two while the voters are being changed. */
export function groupsOf({ voters, nextVoters }: Voting): readonly (readonly Voter[])[] {
  return nextVoters === undefined ? [voters] : [voters, nextVoters];
}

/** Returns the voters of all groups, each voter once. */
export function votersOf({ voters, nextVoters }: Voting): readonly Voter[] {
  if (nextVoters === undefined) return voters;
  const added = nextVoters.filter((voter) => !voters.some((other) => sameVoter(voter, other)));
  return [...voters, ...added];
}

/** Whether the voters for which `has` is true can decide. */
export function isQuorum(voting: Voting, has: (voter: Voter) => boolean): boolean {
  return groupsOf(voting).every((group) => isMajority(group, has));
}

export function isMajority<One>(group: readonly One[], has: (voter: One) => boolean): boolean {
  let count = 0;
  for (const voter of group) if (has(voter)) count += 1;
  return count >= majority(group.length);
}

/** The voters that the object has unless its votes have retreated. */
export function homeVoters({ voters, retreat }: ObjectRecord): readonly Voter[] {
  return retreat?.home ?? voters;
}

export function sameHosts(a: readonly Seat[], b: readonly Seat[]): boolean {
  return a.length === b.length && a.every(({ host }) => b.some((other) => other.host === host));
}

export function sameVoter(a: Voter, b: Voter): boolean {
  return a === b || (a.host === b.host && a.store === b.store && a.joined === b.joined);
}

export function sameVoters(a: readonly Voter[], b: readonly Voter[]): boolean {
  // Records of one object mostly share the same array.
  if (a === b) return true;
  return a.length === b.length && a.every((voter) => b.some((other) => sameVoter(voter, other)));
}

export function sameVoting(a: Voting, b: Voting): boolean {
  if (!sameVoters(a.voters, b.voters)) return false;
  if (a.nextVoters === undefined || b.nextVoters === undefined)
    return a.nextVoters === b.nextVoters;
  return sameVoters(a.nextVoters, b.nextVoters);
}

/** Whether one change of a record may go from `from` to `to`: it keeps the voters, starts a change to others, or
 * completes that change. */
export function isVotingStep(from: Voting, to: Voting): boolean {
  if (sameVoting(from, to)) return true;
  if (from.nextVoters !== undefined) {
    return to.nextVoters === undefined && sameVoters(from.nextVoters, to.voters);
  }
  return to.nextVoters !== undefined && sameVoters(from.voters, to.voters);
}

export function majority(voters: number): number {
  return Math.floor(voters / 2) + 1;
}
