// Decides which repair steps an object needs next. The plan follows from the object's record and this host's view of
// the cluster, so any host can resume where another one stopped. Nothing here has an effect; `steps.ts` runs the steps.

import type { ObjectId } from '../../model/ids.ts';
import { hostsNeeded } from '../../model/policy.ts';
import {
  type Component,
  components,
  type DiskRecord,
  isQuorum,
  type NamespaceRecord,
  type ObjectRecord,
  stripeMoveOf,
  type Voter,
} from '../../model/record.ts';
import type { Environment } from '../../peer/environment.ts';
import { canSpread, siteCost } from '../placement/sites.ts';
import { type DiskWork, keepsFailing } from './disk-work.ts';
import type { LayoutAction, LayoutPlanner } from './layout-plan.ts';
import { hasPolicyLayout } from './layout-step.ts';
import { disksOf } from './offline-session.ts';
import type { PolicyChange } from './policy-change.ts';
import type { Refits } from './refits.ts';
import {
  atHome,
  type ClusterView,
  homeOfVote,
  hostsOf,
  mainDeviceOf,
  movedComponent,
  type RepairableRecord,
  targetVoters,
  votersToJoin,
  voterTarget,
  votingComponents,
} from './targets.ts';
import { hasPolicyVoters } from './wanted-voters.ts';

export type RepairStep =
  /** Make the namespace object follow the policies of its disks. */
  | { readonly kind: 'followDisks' }
  | { readonly kind: 'changeLayout'; readonly disk: DiskRecord; readonly action: LayoutAction }
  | { readonly kind: 'rebuild'; readonly disk: DiskRecord; readonly lost: Component }
  | { readonly kind: 'replaceVoter'; readonly leaving: Voter }
  /** Begin a change to the voters that the policy asks for. */
  | { readonly kind: 'changeVoters' }
  | { readonly kind: 'finishVoterChange' };

export interface PlanView extends ClusterView, Pick<Environment, 'self' | 'timings'> {
  /** Whether this host has the disk open. */
  readonly isOpen: (disk: DiskRecord) => boolean;
  readonly planner: Pick<LayoutPlanner, 'step' | 'wasRefused' | 'isCrowdedOut'>;
  readonly work: Pick<DiskWork, 'reasonsOf'>;
  readonly refits: Pick<Refits, 'isWanted'>;
  readonly policyChange: Pick<PolicyChange, 'isFollowing' | 'isAsTolerant'>;
}

/** How this host's repairs are going. */
export interface RepairStatus {
  /** The object needs repair, and its last step did not fail. */
  isProgressing(object: ObjectId): boolean;
  isRunning(object: ObjectId): boolean;
  /** The last attempt to rebuild one of the object's components failed. */
  hasRebuildFailed(object: ObjectId): boolean;
}

/** Returns the steps that are possible now, the preferred one first. */
export function planRepair(
  view: PlanView,
  status: RepairStatus,
  stored: RepairableRecord,
  vm: NamespaceRecord,
): RepairStep[] {
  const record = atHome(stored);
  if (record.nextVoters !== undefined) return [{ kind: 'finishVoterChange' }];
  if (record.kind === 'namespace' && !view.policyChange.isFollowing(record)) {
    return [{ kind: 'followDisks' }];
  }
  const steps = record.kind === 'disk' ? dataSteps(view, record, vm) : [];
  const isDataInPlace = steps.length === 0;
  const leaving = goneVoter(view, record);
  // A replacement that must fail would put the object into backoff, and so starve the steps that can succeed.
  const hasOtherWork = () =>
    !isDataInPlace || record.voters.length > hostsNeeded(view.relocations.votingPolicy(record));
  if (leaving !== undefined && (!hasOtherWork() || hasSuccessor(view, record, vm, leaving))) {
    if (isRebuildFirst(view, record, vm) && !status.hasRebuildFailed(record.id)) return steps;
    // Creating a thick component may take hours, and the vote must not wait for that.
    if (isThick(record)) steps.unshift({ kind: 'replaceVoter', leaving });
    else steps.push({ kind: 'replaceVoter', leaving });
  }
  // The objects of a VM share their voters, and the voters of its disks follow the data. So the namespace object comes
  // last.
  const isItsTurn =
    record.kind === 'disk' || !vm.disks.some((disk) => willMoveVoters(view, status, disk, vm));
  if (
    isDataInPlace &&
    isItsTurn &&
    (hasWrongVoters(view, record) ||
      hasBetterVoters(view, record, vm) ||
      canMoveVote(view, record, vm))
  ) {
    steps.push({ kind: 'changeVoters' });
  }
  // A refit also replaces a replica that has filled its device.
  const isFree = steps.every(({ kind }) => kind === 'rebuild');
  if (isFree && record.kind === 'disk' && isOpenHere(view, record, vm)) {
    const action = { kind: 'copy', what: 'refit' } as const;
    if (view.refits.isWanted(record)) steps.unshift({ kind: 'changeLayout', disk: record, action });
  }
  return steps;
}

/** Whether the record's layout and voters are as its policy says, and none of them is to move. */
export function isCompliant(view: PlanView, record: RepairableRecord): boolean {
  if (record.retreat !== undefined) return false;
  if (record.nextVoters !== undefined || view.relocations.hasLeavingVoter(record)) return false;
  if (record.kind === 'namespace') {
    const isVoted = hasPolicyVoters({ ...record, data: votersToJoin(view, record) });
    return isVoted && view.policyChange.isAsTolerant(record) && !isSpreadable(view, record);
  }
  const isVoted = hasPolicyVoters({ ...record, data: components(record.blueprint) });
  const hasWork = view.work.reasonsOf(record, ['layout', 'move']).length > 0;
  return isVoted && !hasWork && !canSpread(view.sites, record, 'votes');
}

/** Whether a replica or a vote belongs at another site, and that site has a host for it. */
export function isSpreadable({ sites }: ClusterView, record: RepairableRecord): boolean {
  return canSpread(sites, record, 'replicas') || canSpread(sites, record, 'votes');
}

/** Whether the step may create thick components, which takes long because all their space is written. */
export function isLongStep(record: ObjectRecord, { kind }: RepairStep): boolean {
  const mayCreate = kind === 'rebuild' || kind === 'changeLayout' || kind === 'followDisks';
  return mayCreate && mayHaveLongSteps(record);
}

export function mayHaveLongSteps(record: ObjectRecord): boolean {
  return isThick(record) || record.policy.thick === true;
}

export function hasReachableQuorum(view: ClusterView, record: ObjectRecord): boolean {
  return isQuorum(record, ({ host, store }) => view.isStoreReachable(host, store));
}

function isOpenHere(view: PlanView, disk: DiskRecord, vm: NamespaceRecord): boolean {
  return vm.lock.holder === view.self && view.isOpen(disk);
}

/** The steps that move data. Only the host that has the disk open can run them. */
function dataSteps(view: PlanView, disk: DiskRecord, vm: NamespaceRecord): RepairStep[] {
  if (!isOpenHere(view, disk, vm)) return [];
  const action = view.planner.step(disk);
  const steps: RepairStep[] = action === null ? [] : [{ kind: 'changeLayout', disk, action }];
  // The other replicas have no target, and their attempts would only delay this step.
  if (action?.kind === 'copy' && action.what === 'twin') return steps;
  // One step for each component: if there is no target for one, there may be one for another.
  for (const lost of lostComponents(view, disk)) steps.push({ kind: 'rebuild', disk, lost });
  return steps;
}

/** Components that are out of sync, and whose host or device is gone, full or failing. One that has a successor waits for that. */
function lostComponents(view: PlanView, record: DiskRecord): Component[] {
  const { absence, planner } = view;
  const succeeded = stripeMoveOf(record.blueprint)?.from.id;
  return components(record.blueprint).filter((one) => {
    const { id, host, store } = one;
    if (record.inSync.includes(id) || id === succeeded) return false;
    if (absence.isGone(host, store) || keepsFailing(view, record, one)) return true;
    if (planner.isCrowdedOut(record, one)) return true;
    return absence.isFull(host, store) && planner.wasRefused(record, one);
  });
}

/** Returns a voter that is gone. One whose host is back with another store comes first: the others need another host,
 * and there may be none. */
function goneVoter(view: ClusterView, record: ObjectRecord): Voter | undefined {
  const gone = record.voters.filter(({ host, store }) => view.absence.isVoterGone(host, store));
  return gone.find(({ host }) => mainDeviceOf(view, host) !== null) ?? gone[0];
}

function hasSuccessor(...args: Parameters<typeof voterTarget>): boolean {
  try {
    voterTarget(...args);
    return true;
  } catch {
    return false; // too few hosts
  }
}

/** Whether a lost replica is about to be rebuilt on another host, which should then get the vote too. */
function isRebuildFirst(view: PlanView, record: RepairableRecord, vm: NamespaceRecord): boolean {
  if (record.kind !== 'disk' || vm.lock.holder === null || isThick(record)) return false;
  if (!view.isOpen(record)) return false;
  const hasLost = components(record.blueprint).some(({ host, store }) =>
    view.absence.isGone(host, store),
  );
  return hasLost && movedComponent(view, record) === undefined;
}

/** Whether the disk's voters will soon follow its data. False if its repair is stuck or it has lost its quorum. */
function willMoveVoters(
  view: PlanView,
  status: RepairStatus,
  disk: ObjectId,
  vm: NamespaceRecord,
): boolean {
  const record = view.directory.disk(disk);
  if (record === null || !status.isProgressing(disk)) return false;
  return (
    hasReachableQuorum(view, record) &&
    (status.isRunning(disk) || planRepair(view, status, record, vm).length > 0)
  );
}

/** Votes follow data, so a disk's voters are judged only once its layout is as its policy says. */
function hasWrongVoters(view: ClusterView, record: RepairableRecord): boolean {
  if (record.kind === 'namespace') {
    const policy = view.relocations.votingPolicy(record);
    if (hasPolicyVoters({ ...record, policy, data: homeOfVote(view, record) })) return false;
    // A last voter belongs where the disks end up, or the VM would depend on two hosts.
    const disks = record.disks.flatMap((disk) => view.directory.disk(disk) ?? []);
    return hostsNeeded(policy) > 1 || !disks.some((disk) => isLosingVoters(view, disk));
  }
  return (
    hasPolicyLayout(record) && !hasPolicyVoters({ ...record, data: votingComponents(view, record) })
  );
}

function isLosingVoters(view: ClusterView, disk: DiskRecord): boolean {
  const hasTooMany = disk.voters.length > hostsNeeded(disk.policy);
  return (hasTooMany || view.relocations.hasLeavingVoter(disk)) && hasReachableQuorum(view, disk);
}

/** Whether another host should vote because of its site. */
function hasBetterVoters(
  view: ClusterView,
  record: RepairableRecord,
  vm: NamespaceRecord,
): boolean {
  if (!canSpread(view.sites, record, 'votes')) return false;
  // The first voter repairs a stopped VM. A host that has just started would wait before it spreads the disks.
  const disks = record.kind === 'namespace' ? disksOf(view.directory, record) : [];
  if (disks.some((disk) => canSpread(view.sites, disk, 'replicas') && view.moves.isDue(disk)))
    return false;
  // While a replica moves, more hosts may have data than can vote, and they would take turns.
  const mirrors = record.kind === 'disk' ? record.blueprint.mirrors.length : 0;
  if (mirrors > hostsNeeded(record.policy)) return false;
  try {
    const costOf = (voters: readonly Voter[]) => siteCost(view.sites, hostsOf(voters), 'votes');
    const next = targetVoters(view, record, vm);
    return next.length === record.voters.length && costOf(next) < costOf(record.voters);
  } catch {
    return false; // too few hosts
  }
}

/** Whether a vote can leave an evacuated or excluded host now. That of the namespace object waits for those of the disks, so that it
 * can follow them. */
function canMoveVote(view: ClusterView, record: RepairableRecord, vm: NamespaceRecord): boolean {
  const { relocations, directory } = view;
  if (!relocations.hasLeavingVoter(record)) return false;
  const disks = vm.disks.flatMap((disk) => directory.disk(disk) ?? []);
  const mustWait =
    record.kind === 'disk'
      ? !hasPolicyLayout(record)
      : disks.some((disk) => relocations.hasLeavingVoter(disk));
  if (mustWait) return false;
  try {
    const next = hostsOf(targetVoters(view, record, vm));
    return record.voters.some(({ host }) => relocations.losesVotes(host) && !next.includes(host));
  } catch {
    return false; // too few hosts
  }
}

function isThick(record: ObjectRecord): boolean {
  return record.kind === 'disk' && record.blueprint.thick === true;
}
