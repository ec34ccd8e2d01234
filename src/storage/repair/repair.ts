// Repair replaces what was lost with a host that does not come back, and adds what an object lacks according to its
// policy. One host is responsible for each object: the holder of its VM's lock or, while nobody runs the VM, the first
// of its voters within reach. That host brings the trees of its open disks and the voters of its objects in line with
// their policies. It replaces voters whose hosts are gone (away for `repairDelay`, back with another store, or no
// longer a member) and, for open disks, the copies there.
//
// A wrong opinion about who is responsible or gone does no harm: each step is a change of the object's record.

import type { EventType } from '../../model/events.ts';
import type { HostId, ObjectId, StoreId, VmId } from '../../model/ids.ts';
import type { Timings } from '../../model/limits.ts';
import {
  type Component,
  components,
  type DiskRecord,
  isQuorum,
  type NamespaceRecord,
  nextJoined,
  type ObjectRecord,
  type Voter,
  votersOf,
} from '../../model/record.ts';
import type { Clock, Timer } from '../../ports/clock.ts';
import type { Log } from '../../ports/log.ts';
import type { Directory } from '../directory/directory.ts';
import { isSupported } from '../directory/needs.ts';
import type { Refusals } from '../disk/failing-replicas.ts';
import type { LeaseHolder } from '../lock/holder.ts';
import { devicesAt, type PlacementDevice, type Wish } from '../placement/offers.ts';
import { hasRoom, type PlacementHost, placeAnother } from '../placement/placement.ts';
import { type Sites, sitesFor } from '../placement/sites.ts';
import type { Absence } from './absence.ts';
import type { LayoutChange } from './layout-change.ts';
import { isLaidOut } from './layout-step.ts';
import { isSamePolicy, type PolicyChange } from './policy-change.ts';
import { type VoterChange, withReplaced } from './voter-change.ts';
import { isVotedFor, wantedVoters } from './wanted-voters.ts';

/** How many objects one host repairs at once, with short and with long steps each. */
const maxRunning = 4;
/** This many failures in a row may be due to a passing problem. */
const fewFailures = 5;
const longestPauseMs = 16_000;

interface Step {
  readonly what: 'policy' | 'copy' | 'voter' | 'voters';
  readonly run: () => Promise<void>;
}

/** What repair remembers of an object that could not be repaired. */
interface Trouble {
  /** Failures since the last step that succeeded. */
  failures: number;
  /** The next attempt is not made before this time. Some attempts do much work in vain, so what keeps failing is tried
   * less and less often. */
  notBeforeMs: number;
  /** The last failure logged for each kind of step. */
  readonly told: Map<Step['what'], string>;
}

export interface Repair {
  /** Whether a step for the object is running, such as making a component: nothing else shows that. */
  isStepUnderWay(object: ObjectId): boolean;
  start(): void;
  stop(): void;
}

export function createRepair(options: {
  readonly self: HostId;
  readonly clock: Clock;
  readonly log: Log;
  readonly timings: Timings;
  readonly directory: Directory;
  readonly holder: LeaseHolder;
  readonly absence: Absence;
  readonly voterChange: VoterChange;
  readonly isStoreReachable: (host: HostId, store: StoreId) => boolean;
  readonly refusals: Refusals;
  /** Disks that this host has open. */
  readonly openDisks: () => readonly ObjectId[];
  readonly placementHosts: () => PlacementHost[];
  readonly sites: Sites;
  readonly layoutChange: LayoutChange;
  readonly policyChange: PolicyChange;
  readonly emit: (
    type: EventType,
    text: string,
    vm: { readonly vm: VmId; readonly name: string },
  ) => void;
}): Repair {
  const { self, clock, log, directory, holder, absence, voterChange } = options;
  /** Objects being repaired; true if the step is a long one (thick copies). */
  const running = new Map<ObjectId, boolean>();
  /** Objects that are not as their policies say, or whose voters are being changed. */
  const unfinished = new Set<ObjectId>();
  /** Objects of which a step has failed, in the order of the last attempts. */
  const troubles = new Map<ObjectId, Trouble>();
  let timer: Timer | null = null;

  function notice(record: ObjectRecord, previous: ObjectRecord | null): void {
    if (!isSupported(record)) return void unfinished.delete(record.id);
    const mayFollow = askedToFollow(record, previous);
    if (record.kind === 'tombstone' || isFinished(record)) unfinished.delete(record.id);
    else unfinished.add(record.id);
    if (
      mayFollow !== null &&
      isSupported(mayFollow) &&
      !options.policyChange.isFollowing(mayFollow)
    )
      unfinished.add(mayFollow.id);
  }

  /** Returns the namespace object that may have to follow a disk's new policy. If this host has only just learned of
   * the disk or of the namespace object, it can not tell, so it checks. Looking at every change of a namespace object
   * would cost more than the changes themselves. */
  function askedToFollow(
    record: ObjectRecord,
    previous: ObjectRecord | null,
  ): NamespaceRecord | null {
    if (record.kind === 'namespace') {
      return previous === null || unfinished.has(record.id) ? record : null;
    }
    if (record.kind !== 'disk') return null;
    const isAsBefore = previous !== null && isSamePolicy(record.policy, previous.policy);
    return isAsBefore ? null : directory.namespace(record.vm);
  }

  function isFinished(record: NamespaceRecord | DiskRecord): boolean {
    if (record.nextVoters !== undefined) return false;
    if (record.kind === 'namespace') {
      const isVoted = isVotedFor({ ...record, data: [] });
      return isVoted && options.policyChange.isAsTolerant(record) && !isCrowded(record);
    }
    const isVoted = isVotedFor({ ...record, data: components(record.blueprint) });
    return isLaidOut(record) && isVoted && !isCrowded(record);
  }

  /** Whether some of it should be at another site, where there is a host for it. */
  function isCrowded(record: NamespaceRecord | DiskRecord): boolean {
    const sites = sitesFor(record, options.sites);
    const data = record.kind === 'disk' ? components(record.blueprint).map(({ host }) => host) : [];
    return (
      sites.canSpread([...new Set(data)], 'data') ||
      sites.canSpread(hostsOf(record.voters), 'votes')
    );
  }

  /** A site that was away may be back: what had to gather elsewhere meanwhile can be spread again. */
  function lookForSites(): void {
    if (!options.sites.look()) return;
    for (const { record } of directory.entries()) {
      if (isRepairable(record) && isCrowded(record)) unfinished.add(record.id);
    }
  }

  for (const { record } of directory.entries()) notice(record, null);
  directory.onChange(notice);

  function look(): void {
    timer = clock.after(options.timings.repairIntervalMs, look);
    lookForSites();
    // Open disks are checked even if nobody is gone.
    for (const object of options.openDisks()) {
      const record = directory.disk(object);
      if (record === null) continue;
      if (components(record.blueprint).some((one) => isRefused(record, one))) {
        unfinished.add(object);
      }
      // While nobody writes to a disk, nobody notices that a copy is missing, and the copy would go on to count.
      const isAway = ({ id, host, store }: Component) =>
        record.inSync.includes(id) && !options.isStoreReachable(host, store);
      if (components(record.blueprint).some(isAway)) options.layoutChange.askCopies(record);
    }
    // If nobody is gone, only unfinished objects have anything to do, and no other is looked at.
    const isAnyoneGone = absence.isAnyoneGone();
    if (isAnyoneGone) {
      for (const { record } of directory.entries()) if (!troubles.has(record.id)) consider(record);
    } else {
      for (const object of unfinished) {
        if (!troubles.has(object)) consider(directory.get(object)?.record);
      }
    }
    // Objects that can not be repaired come last, so that they do not keep all others from it.
    for (const object of troubles.keys()) {
      const record = directory.get(object)?.record;
      if (!isRepairable(record)) troubles.delete(object);
      else if (isAnyoneGone || unfinished.has(object)) consider(record);
    }
  }

  function consider(record: ObjectRecord | undefined): void {
    if (!isRepairable(record)) return;
    if (running.has(record.id) || (isBusy(true) && isBusy(false))) return;
    const vm = record.kind === 'namespace' ? record : directory.namespace(record.vm);
    if (vm === null || vm.lifecycle !== 'ready' || !isMine(vm)) return;
    const { failures = 0, notBeforeMs = 0 } = troubles.get(record.id) ?? {};
    if (clock.now() < notBeforeMs) return;
    const steps = possibleSteps(record, vm);
    // A step that has failed must not hold up one that can be done, so the steps are tried in turn.
    const step = steps[failures % Math.max(1, steps.length)];
    if (step === undefined) {
      if (isFinished(record)) unfinished.delete(record.id);
      return void troubles.delete(record.id);
    }
    const takesLong = isLong(record, step);
    if (isBusy(takesLong)) return;
    running.set(record.id, takesLong);
    step
      .run()
      .then(
        () => succeeded(record, step),
        (error: unknown) => failed(record, vm, step, error),
      )
      .finally(() => running.delete(record.id));
  }

  /** Whether enough steps of this kind are running. A step with an unknown outcome ends when most of the object's
   * voters are back, which may be never, so it does not count while they are away. */
  function isBusy(withLong: boolean): boolean {
    if (running.size < maxRunning) return false;
    const canEnd = [...running].filter(([object, takesLong]) => {
      const record = directory.get(object)?.record;
      const isReachable = ({ host, store }: Voter) => options.isStoreReachable(host, store);
      return takesLong === withLong && (record === undefined || isQuorum(record, isReachable));
    });
    return canEnd.length >= maxRunning;
  }

  function isMine(vm: NamespaceRecord): boolean {
    if (vm.lock.holder !== null) return vm.lock.holder === self && holder.isHeld(vm.vm);
    return (
      votersOf(vm).find(({ host, store }) => options.isStoreReachable(host, store))?.host === self
    );
  }

  /** The steps that are possible now; the first is preferred. */
  function possibleSteps(record: NamespaceRecord | DiskRecord, vm: NamespaceRecord): Step[] {
    if (record.nextVoters !== undefined) return [{ what: 'voters', run: () => end(record, vm) }];
    if (record.kind === 'namespace' && !options.policyChange.isFollowing(record)) {
      return [{ what: 'policy', run: () => options.policyChange.follow(record) }];
    }
    const steps: Step[] = [];
    if (record.kind === 'disk' && vm.lock.holder === self && isOpen(record)) {
      const towards = options.layoutChange.step(record, vm);
      if (towards !== null) steps.push({ what: 'policy', run: towards });
      // If there is no place for one component, there may be one for another.
      for (const lost of lostComponents(record)) {
        steps.push({ what: 'copy', run: () => replaceComponent(record, vm, lost) });
      }
    }
    const isSettled = steps.length === 0;
    const leaving = goneVoter(record);
    if (leaving !== undefined) {
      const hasFailed = troubles.get(record.id)?.told.has('copy') === true;
      if (isCopyFirst(record, vm) && !hasFailed) return steps;
      const step: Step = { what: 'voter', run: () => replaceVoter(record, vm, leaving) };
      if (isThick(record)) steps.unshift(step);
      else steps.push(step);
    }
    // The objects of a VM share their voters, and the voters of its disks are where the data goes. So the namespace
    // object comes last.
    const isLast = record.kind === 'disk' || !vm.disks.some((disk) => isComing(disk, vm));
    if (isSettled && isLast && (hasWrongVoters(record) || hasBetterVoters(record, vm))) {
      steps.push({ what: 'voters', run: () => changeVoters(record, vm) });
    }
    return steps;
  }

  /** Whether the disk's voters will soon be where its data goes: not if it makes no progress or is lost. */
  function isComing(disk: ObjectId, vm: NamespaceRecord): boolean {
    const record = directory.disk(disk);
    if (record === null || !unfinished.has(disk) || (troubles.get(disk)?.failures ?? 0) > 0)
      return false;
    const isThere = ({ host, store }: Voter) => options.isStoreReachable(host, store);
    return isQuorum(record, isThere) && (running.has(disk) || possibleSteps(record, vm).length > 0);
  }

  async function end(record: NamespaceRecord | DiskRecord, vm: NamespaceRecord): Promise<void> {
    if (await voterChange.end(record)) log.info(`${nameOf(record, vm)} has new voters`);
  }

  /** For a disk only once its tree is as its policy says: votes go where data went. */
  function hasWrongVoters(record: NamespaceRecord | DiskRecord): boolean {
    if (record.kind === 'namespace') return !isVotedFor({ ...record, data: [] });
    return isLaidOut(record) && !isVotedFor({ ...record, data: dataOf(record) });
  }

  /** Components whose hosts are to vote. A host that is gone is no voter for the data that it had. A host that is away
   * for a moment becomes a voter when it is back and says which its main device is. */
  function dataOf(record: DiskRecord): Component[] {
    return components(record.blueprint).filter(
      ({ host, store }) =>
        !absence.isGone(host, store) && (isVoter(record, host) || voterAt(host) !== null),
    );
  }

  /** Whether another host should vote because of its site. */
  function hasBetterVoters(record: NamespaceRecord | DiskRecord, vm: NamespaceRecord): boolean {
    if (!sitesFor(record, options.sites).canSpread(hostsOf(record.voters), 'votes')) return false;
    try {
      return nextVoters(record, vm).some(({ host }) => !isVoter(record, host));
    } catch {
      return false;
    }
  }

  function nextVoters(record: NamespaceRecord | DiskRecord, vm: NamespaceRecord): Voter[] {
    return wantedVoters({
      policy: record.policy,
      voters: record.voters,
      joined: nextJoined(record),
      data: record.kind === 'disk' ? dataOf(record) : [],
      preferred: votersOfOthers(record, vm),
      isReachable: ({ host, store }) => options.isStoreReachable(host, store),
      hosts: options.placementHosts(),
      sites: sitesFor(record, options.sites),
    });
  }

  async function changeVoters(
    record: NamespaceRecord | DiskRecord,
    vm: NamespaceRecord,
  ): Promise<void> {
    const next = nextVoters(record, vm);
    await voterChange.begin(record, next);
    const hosts = hostsOf(next).join(', ');
    log.info(`${nameOf(record, vm)} gets the voters that its policy asks for: ${hosts}`);
  }

  /** Components that do not count and are on hosts that are gone, or on devices that do not take them. */
  function lostComponents(record: DiskRecord): Component[] {
    return components(record.blueprint).filter((one) => {
      const { id, host, store } = one;
      if (record.inSync.includes(id)) return false;
      if (absence.isGone(host, store) || isRefused(record, one)) return true;
      return absence.isFull(host, store) && options.layoutChange.wasRefused(record, one);
    });
  }

  function isRefused(record: DiskRecord, component: Component): boolean {
    return (
      !record.inSync.includes(component.id) &&
      options.refusals.hasLasted(component.id, options.timings.repairDelayMs)
    );
  }

  async function replaceComponent(
    record: DiskRecord,
    vm: NamespaceRecord,
    lost: Component,
  ): Promise<void> {
    const name = nameOf(record, vm);
    const place = placeFor(record, lost);
    if (!(await options.layoutChange.replaceCopy(record, lost, place))) return;
    const what = place.host === lost.host ? `a device of ${lost.host}` : lost.host;
    const where = place.host === lost.host ? 'another one' : place.host;
    const why = absence.isGone(lost.host, lost.store) ? 'is gone' : 'does not take it';
    options.emit(
      'storage.rebuild',
      `The copy of ${name} on ${what}, which ${why}, is made anew on ${where}`,
      vm,
    );
  }

  const isOpen = ({ id }: DiskRecord) => options.openDisks().includes(id);

  /** Whether a copy on what is gone will first be made anew elsewhere; the vote is then to go to the same host. */
  function isCopyFirst(record: NamespaceRecord | DiskRecord, vm: NamespaceRecord): boolean {
    if (record.kind !== 'disk' || vm.lock.holder === null || isThick(record)) return false;
    if (!isOpen(record)) return false;
    const isOnGone = components(record.blueprint).some(({ host, store }) =>
      absence.isGone(host, store),
    );
    return isOnGone && movedCopy(record) === undefined;
  }

  /** A voter that is gone. One whose host is back with another store comes first: the others need another host, and
   * there may be none. */
  function goneVoter(record: ObjectRecord): Voter | undefined {
    const gone = record.voters.filter(({ host, store }) => absence.isVoterGone(host, store));
    return gone.find(({ host }) => voterAt(host) !== null) ?? gone[0];
  }

  /** A copy that has moved to a host that does not vote yet. */
  function movedCopy(record: NamespaceRecord | DiskRecord): Component | undefined {
    if (record.kind !== 'disk') return undefined;
    return components(record.blueprint).find(
      ({ host, store }) => !absence.isGone(host, store) && !isVoter(record, host),
    );
  }

  async function replaceVoter(
    record: NamespaceRecord | DiskRecord,
    vm: NamespaceRecord,
    leaving: Voter,
  ): Promise<void> {
    const { host, store } =
      voterAt(movedCopy(record)?.host) ??
      voterAt(leaving.host) ??
      pickVoter(record, votersOfOthers(record, vm));
    await voterChange.begin(record, withReplaced(record, leaving, { host, store }));
    const by = host === leaving.host ? 'the store that it has now' : host;
    options.emit(
      'storage.voterReplaced',
      `${nameOf(record, vm)}: the voter ${leaving.host}, which is gone, is replaced by ${by}`,
      vm,
    );
  }

  function isVoter(record: ObjectRecord, host: HostId): boolean {
    return record.voters.some((voter) => voter.host === host);
  }

  /** The host as a voter: it is named by its main device, whichever device its copy is on. Null if the main device can
   * not be used. */
  function voterAt(host: HostId | undefined): Pick<Voter, 'host' | 'store'> | null {
    const found = options.placementHosts().find((one) => one.host === host);
    return found === undefined || absence.isGone(found.host, found.store) ? null : found;
  }

  /** Where to make a lost component anew. All stripes of a copy belong on one host. If another stripe of the copy is
   * still in place, or has been moved already, the component goes to the same host, to any device with room. If none
   * has room, it goes to another host, and the copy is made whole on one host later. What was on a device that failed
   * alone or was replaced also stays on its host if it can. A component never goes to a host that has another copy: one
   * failure would take both. */
  function placeFor(record: DiskRecord, lost: Component): Pick<Component, 'host' | 'store'> {
    const { mirrors } = record.blueprint;
    const mirror = mirrors.find(({ stripes }) => stripes.includes(lost));
    const others = mirrors.filter((one) => one !== mirror).flatMap(({ stripes }) => stripes);
    const isFree = ({ host }: Pick<Component, 'host'>) => others.every((one) => one.host !== host);
    const there = (mirror?.stripes ?? []).filter(
      (one) => isFree(one) && !absence.isGone(one.host, one.store),
    );
    const canStay = isFree(lost) && voterAt(lost.host) !== null;
    const homes = new Set(hostsOf(there.length > 0 || !canStay ? there : [lost]));
    const wish = wishOf(record);
    const at = (home: HostId, mayTake: (device: PlacementDevice) => boolean) => () => {
      const hosts = options.placementHosts().flatMap((one) => {
        const devices = devicesAt(one).filter(mayTake);
        return one.host === home ? [{ ...one, devices }] : [];
      });
      return placeAnother(hosts, new Set(), lost.sizeBytes, wish);
    };
    const isOther = ({ store }: PlacementDevice) => store !== lost.store;
    const isFit = (device: PlacementDevice) => isOther(device) && device.isAvoided !== true;
    const attempts = [
      ...[...homes].map((home) => at(home, isFit)),
      () => pickForCopy(record, lost, others),
      ...[...homes].map((home) => at(home, isOther)),
    ];
    // Last resort: the same device again, because perhaps only the files are damaged. A slow device stays slow.
    if (homes.has(lost.host) && !options.refusals.isLate(lost.id))
      attempts.push(at(lost.host, () => true));
    for (const attempt of attempts) {
      try {
        return attempt();
      } catch {
        // The next one follows.
      }
    }
    return pickForCopy(record, lost, others); // this says what is lacking
  }

  /** Hosts of the VM's other objects: if they fail, the VM is affected anyway. */
  function votersOfOthers(record: ObjectRecord, vm: NamespaceRecord): ReadonlySet<HostId> {
    const objects = [vm.id, ...vm.disks].filter((object) => object !== record.id);
    const voters = objects.flatMap((object) => {
      const known = directory.get(object)?.record;
      return known === undefined ? [] : votersOf(known);
    });
    return new Set(voters.map(({ host }) => host));
  }

  /** Chooses a host that has nothing of the object yet. */
  function pickVoter(
    record: NamespaceRecord | DiskRecord,
    preferred: ReadonlySet<HostId>,
  ): Pick<Voter, 'host' | 'store'> {
    const copies = record.kind === 'disk' ? components(record.blueprint) : [];
    const taken = new Set([...copies, ...record.voters].map(({ host }) => host));
    return placeAnother(options.placementHosts(), taken, null, {}, preferred);
  }

  /** Chooses a host at a site with the fewest of `others`, the object's other copies; if possible, one that has nothing
   * of the object yet. */
  function pickForCopy(
    record: DiskRecord,
    lost: Component,
    others: readonly Component[],
  ): Pick<Voter, 'host' | 'store'> {
    const hosts = options.placementHosts();
    const wish = wishOf(record);
    const holding = new Set(components(record.blueprint).map(({ host }) => host));
    const copyHosts = hosts.filter(({ host }) => others.some((one) => one.host === host));
    const beside = ({ site = null }: PlacementHost) =>
      copyHosts.filter((one) => (one.site ?? null) === site).length;
    const able = hosts.filter(
      (one) => !holding.has(one.host) && hasRoom(one, wish, lost.sizeBytes),
    );
    const least = Math.min(...able.map(beside));
    const away = able.filter((one) => beside(one) === least);
    const spare = away.filter(({ host }) => !isVoter(record, host));
    const chosen = spare.length > 0 ? spare : away;
    if (chosen.length === 0) return placeAnother(hosts, holding, lost.sizeBytes, wish);
    const present = hosts.filter(
      (one) => !chosen.includes(one) && (holding.has(one.host) || isVoter(record, one.host)),
    );
    const taken = new Set(present.map(({ host }) => host));
    return placeAnother([...chosen, ...present], taken, lost.sizeBytes, wish);
  }

  function putLast({ id }: ObjectRecord, trouble: Trouble): void {
    troubles.delete(id);
    troubles.set(id, trouble);
  }

  function succeeded(record: ObjectRecord, { what }: Step): void {
    const trouble = troubles.get(record.id);
    if (trouble === undefined) return;
    putLast(record, trouble);
    trouble.failures = 0;
    trouble.told.delete(what);
  }

  function failed(record: ObjectRecord, vm: NamespaceRecord, { what }: Step, error: unknown): void {
    const trouble = troubles.get(record.id) ?? { failures: 0, notBeforeMs: 0, told: new Map() };
    putLast(record, trouble);
    trouble.failures += 1;
    const pauseMs = options.timings.repairIntervalMs * 2 ** (trouble.failures - fewFailures);
    if (trouble.failures > fewFailures)
      trouble.notBeforeMs = clock.now() + Math.min(longestPauseMs, pauseMs);
    const text = error instanceof Error ? error.message : String(error);
    // The step is tried again and again; the same failure is logged once.
    if (trouble.told.get(what) === text) return;
    trouble.told.set(what, text);
    log.warn(`${nameOf(record, vm)} is not repaired yet: ${text}`, { object: record.id });
  }

  return {
    isStepUnderWay: (object) => running.has(object),
    start: look,
    stop: () => timer?.cancel(),
  };
}

function isRepairable(record: ObjectRecord | undefined): record is NamespaceRecord | DiskRecord {
  return record !== undefined && record.kind !== 'tombstone' && isSupported(record);
}

/** What a component needs that is made in the place of another one. The tree may not be on the devices that the policy
 * asks for, and those may have no room. */
function wishOf({ blueprint: { deviceClass } }: DiskRecord): Wish {
  return { stripes: 1, ...(deviceClass === undefined ? {} : { deviceClass }) };
}

const hostsOf = (all: readonly Pick<Voter, 'host'>[]): HostId[] => all.map(({ host }) => host);

/** Making a thick component may take hours, and the object's vote must not wait for that. */
function isThick(record: ObjectRecord): boolean {
  return record.kind === 'disk' && record.blueprint.thick === true;
}

/** Making thick components takes long, because all their space is written. */
function isLong(record: ObjectRecord, { what }: Step): boolean {
  return (
    (isThick(record) || record.policy.thick === true) && (what === 'copy' || what === 'policy')
  );
}

function nameOf(record: ObjectRecord, vm: NamespaceRecord): string {
  return record.kind === 'disk' ? `${vm.name}/${record.name}` : vm.name;
}
