// Reports what is left on a device, and what keeps each replica from leaving. The same report decides whether a drain
// may begin, so a refusal and a stuck drain give the same reasons.

import { layoutComponents } from '../../../model/disk-copies.ts';
import type { HostId, ObjectId, StoreId } from '../../../model/ids.ts';
import { replicaCount } from '../../../model/policy.ts';
import {
  type Component,
  components,
  type DiskRecord,
  type ObjectRecord,
} from '../../../model/record.ts';
import { isInBin } from '../../../model/storage/kept-spares.ts';
import { flatMapOf, forEachOf, inSlices, type Work } from '../../../ports/slices.ts';
import type { ReplicaOnDevice } from '../../api/relocation.ts';
import { objectAccessibility } from '../../directory/accessibility.ts';
import { isSupported } from '../../directory/needs.ts';
import { isStranded } from '../../directory/stranded-items.ts';
import { awaitingRelease } from '../../directory/usage.ts';
import type { Excluded } from '../../placement/exclusions.ts';
import { devicesAt, type PlacementDevice, type PlacementHost } from '../../placement/offers.ts';
import { hasPolicyLayout } from '../layout-step.ts';
import { hasClient } from '../partial/partial-plan.ts';
import { isOvercommitted } from '../replica-space.ts';
import { objectName } from '../steps.ts';
import { measureDevices, measuredShare } from './balance-survey.ts';
import type { RelocationContext } from './context.ts';
import type { Measurements } from './disk-growth.ts';
import {
  drainedReplica,
  hasDevices,
  isAnyHostAway,
  misfits,
  type PendingMove,
} from './drain-plan.ts';
import { type ReplicaAt, responsibleFor } from './rules.ts';

type Leaver = ReplicaOnDevice & { readonly lacksSpace: boolean };

/** The replicas on the device, each with what would keep it there in a drain. */
export async function replicasOn(
  context: RelocationContext,
  store: StoreId,
): Promise<ReplicaOnDevice[]> {
  const { exclusions } = context;
  const replicas = await replicasLeaving(context, new Set([store]), exclusions.now);
  const note = exclusions.text();
  const noted = flatMapOf(replicas, ({ lacksSpace, ...one }) => [
    lacksSpace && note !== null ? { ...one, problem: `${one.problem}; ${note}` } : one,
  ]);
  return inSlices(context.clock, noted);
}

/** The replicas that would leave if all these devices were being drained, and none of the `excluded` hosts took a replica. */
export async function replicasLeaving(
  context: RelocationContext,
  stores: ReadonlySet<StoreId>,
  excluded: Excluded,
): Promise<Leaver[]> {
  const failures = await failedMoves(
    context,
    await inSlices(context.clock, moversOf(context, stores)),
  );
  // What the replicas hold matters only if a device could take them.
  const isDrained = (one: StoreId): boolean =>
    stores.has(one) || context.relocations.isDrained(one);
  const measured = hasDevices(targetsOf(context, isDrained, excluded.hosts))
    ? await measureDrained(context, stores)
    : new Map();
  return inSlices(context.clock, leaversOf(context, stores, excluded, { failures, measured }));
}

function* leaversOf(
  context: RelocationContext,
  stores: ReadonlySet<StoreId>,
  excluded: Excluded,
  {
    failures,
    measured,
  }: { readonly failures: ReadonlyMap<ObjectId, string>; readonly measured: Measurements },
): Work<Leaver[]> {
  const { directory, relocations } = context;
  const isDrained = (one: StoreId): boolean => stores.has(one) || relocations.isDrained(one);
  // The replicas of other drains compete for the same space.
  const records = [...directory.entries()].map(({ record }) => record);
  const disks = yield* disksOn(context, isDrained);
  const obstacles = new Map<DiskRecord, string | null>();
  yield* forEachOf(disks, (one) => obstacles.set(one, obstacleOf(context, one, isDrained)));
  const isAnyAway = isAnyHostAway(context.members(), context.workingHosts());
  const givesWay = ({ vm, id }: DiskRecord): boolean =>
    !isAnyAway && isInBin(directory.namespace(vm), id);
  const unblocked = disks.filter((record) => obstacles.get(record) === null && !givesWay(record));
  const shares = yield* usedShares(context, disks);
  const shareOf = (record: DiskRecord, { stripes }: ReplicaAt): number | null => {
    const guessed = Math.max(...stripes.map(({ store }) => shares.get(store) ?? 0));
    return measuredShare(record, stripes, measured) ?? (isOvercommitted(record) ? guessed : null);
  };
  const shortages = yield* shortagesOf(context, unblocked, shareOf, isDrained, excluded.hosts);
  const retired = yield* flatMapOf(
    records,
    (record) => partialOn(context, record, stores) ?? retiredOn(context, record, stores),
  );
  const moving = yield* flatMapOf(disks, (record) => {
    const here = layoutComponents(record).filter((one) => stores.has(one.store));
    if (here.length === 0 || isStranded(directory, record, context.isStoreReachable)) return [];
    const vm = directory.namespace(record.vm);
    const obstacle = obstacles.get(record) ?? shortages.get(record.id) ?? null;
    const problem = obstacle ?? failures.get(record.id) ?? null;
    const isMoving = record.blueprint.mirrors.length > replicaCount(record.policy);
    return [
      {
        object: record.id,
        disk: vm === null ? record.id : objectName(record, vm),
        sizeBytes: here.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0),
        to: isMoving ? (record.blueprint.mirrors.at(-1)?.stripes[0]?.host ?? null) : null,
        problem,
        lacksSpace: shortages.has(record.id),
      },
    ];
  });
  return [...moving, ...retired];
}

/** The partial replica of a disk that is in use is made anew elsewhere. Any other has to stay. Null: the disk has none here. */
function partialOn(
  { directory, isStoreReachable }: RelocationContext,
  record: ObjectRecord,
  stores: ReadonlySet<StoreId>,
): Leaver[] | null {
  const isHere = ({ host, store }: Component) => stores.has(store) && isStoreReachable(host, store);
  if (record.kind !== 'disk' || record.partials?.some(isHere) !== true) return null;
  if (layoutComponents(record).some(isHere)) return null;
  const vm = directory.namespace(record.vm);
  const problem = hasClient(vm, record)
    ? null
    : 'its partial replica is kept until two whole replicas are in sync, or the disk is in use again';
  const disk = vm === null ? record.id : objectName(record, vm);
  return [{ object: record.id, disk, sizeBytes: 0, to: null, problem, lacksSpace: false }];
}

/** A replica that has been copied still counts as moving until its successor is verified. */
function retiredOn(
  context: RelocationContext,
  record: ObjectRecord,
  stores: ReadonlySet<StoreId>,
): Leaver[] {
  if (record.kind !== 'disk') return [];
  const isHere = ({ host, store }: Component): boolean =>
    stores.has(store) && context.isStoreReachable(host, store);
  if (!awaitingRelease(record).some(isHere) || layoutComponents(record).some(isHere)) return [];
  const vm = context.directory.namespace(record.vm);
  const obstacle = obstacleOf(context, record, () => false);
  return [
    {
      object: record.id,
      disk: vm === null ? record.id : objectName(record, vm),
      sizeBytes: 0,
      to: record.blueprint.mirrors.at(-1)?.stripes[0]?.host ?? null,
      problem: obstacle && `a retired replica is kept until the disk is healthy, and ${obstacle}`,
      lacksSpace: false,
    },
  ];
}

/** The disks on these devices. The directory is copied first, so that a replica that moves between two slices is not missed. */
function disksOn(
  { directory }: RelocationContext,
  test: (store: StoreId) => boolean,
): Work<DiskRecord[]> {
  return flatMapOf([...directory.entries()], ({ record }) =>
    record.kind === 'disk' && layoutComponents(record).some(({ store }) => test(store))
      ? [record]
      : [],
  );
}

/** What has to be put right before the disk's replica can leave, space aside. */
function obstacleOf(
  { directory, isStoreReachable, peer }: RelocationContext,
  record: DiskRecord,
  isDrained: (store: StoreId) => boolean,
): string | null {
  const vm = directory.namespace(record.vm);
  if (vm === null) return 'no reachable host has the record of its VM';
  if (![vm, record].every(isSupported)) return 'it needs a newer release';
  for (const object of [record, vm]) {
    const access = objectAccessibility(object, isStoreReachable);
    if (!access.accessible) return `it is inaccessible: ${access.text}`;
  }
  const { holder, use } = vm.lock;
  if (holder !== null && use !== 'repair' && holder !== peer.self && !peer.isConnected(holder)) {
    return `${holder}, which holds its lock, is unreachable`;
  }
  const away = components(record.blueprint).find(
    ({ host, store }) => !isDrained(store) && !isStoreReachable(host, store),
  );
  if (away !== undefined) return `its replica on ${away.host} is unreachable`;
  const [has, wanted] = [record.blueprint.mirrors.length, replicaCount(record.policy)];
  return has < wanted ? `it has only ${has} of the ${wanted} replicas of its policy` : null;
}

/** The hosts with their devices to which a replica could move. */
function targetsOf(
  context: RelocationContext,
  isDrained: (store: StoreId) => boolean,
  excludedHosts: ReadonlySet<HostId>,
): PlacementHost[] {
  return context
    .placementHosts()
    .filter(({ host }) => !excludedHosts.has(host))
    .map((host) => ({
      ...host,
      devices: devicesAt(host).filter(({ store }) => !isDrained(store)),
    }));
}

/** The reason for each disk whose replica has yet to begin its move, and would find no space. */
function* shortagesOf(
  context: RelocationContext,
  disks: readonly DiskRecord[],
  shareOf: (record: DiskRecord, leaving: ReplicaAt) => number | null,
  isDrained: (store: StoreId) => boolean,
  excludedHosts: ReadonlySet<HostId>,
): Work<Map<ObjectId, string>> {
  const hosts = targetsOf(context, isDrained, excludedHosts);
  const moves = yield* flatMapOf(disks, (record): PendingMove[] => {
    const leaving = drainedReplica(record, isDrained);
    if (leaving === undefined || !hasPolicyLayout(record)) return [];
    return [{ record, leaving, usedShare: shareOf(record, leaving) }];
  });
  const reasons = yield* misfits(context, hosts, moves, excludedHosts);
  return new Map([...reasons].map(([{ record }, reason]) => [record.id, reason]));
}

/** Measures these devices and those that are being drained. One that does not answer is left out. */
async function measureDrained(
  context: RelocationContext,
  stores: ReadonlySet<StoreId>,
): Promise<Measurements> {
  const isWanted = ({ store }: PlacementDevice): boolean =>
    stores.has(store) || context.relocations.isDrained(store);
  const hosts = context
    .workingHosts()
    .map((host) => ({ ...host, devices: devicesAt(host).filter(isWanted) }));
  return measureDevices(
    context,
    hosts.filter(({ devices }) => devices.length > 0),
  );
}

/** How full the overcommitted disks on each device are if it was not measured, at least and on average: they hold what the other disks cannot
 * account for. The host that moves one measures it. */
function* usedShares(
  context: RelocationContext,
  disks: readonly DiskRecord[],
): Work<Map<StoreId, number>> {
  const sizes = new Map<StoreId, number>();
  yield* forEachOf(disks.filter(isOvercommitted), (record) => {
    for (const { store, sizeBytes } of layoutComponents(record))
      sizes.set(store, (sizes.get(store) ?? 0) + sizeBytes);
  });
  const shares = new Map<StoreId, number>();
  for (const device of context.workingHosts().flatMap(devicesAt)) {
    const { store, totalBytes = 0, freeBytes, placedBytes = 0 } = device;
    const sizeBytes = sizes.get(store);
    if (sizeBytes === undefined) continue;
    const dataBytes = totalBytes - freeBytes - (placedBytes - sizeBytes);
    shares.set(store, Math.min(1, Math.max(0, dataBytes / sizeBytes)));
  }
  return shares;
}

/** The hosts that move the disks on these devices. */
function* moversOf(context: RelocationContext, stores: ReadonlySet<StoreId>): Work<Set<HostId>> {
  const { directory, isStoreReachable } = context;
  const hosts = new Set<HostId>();
  yield* forEachOf(yield* disksOn(context, (one) => stores.has(one)), ({ vm }) => {
    const record = directory.namespace(vm);
    const host = record === null ? undefined : responsibleFor(record, isStoreReachable);
    if (host !== undefined) hosts.add(host);
  });
  return hosts;
}

/** Asks these hosts why their last attempts to move a disk failed. */
async function failedMoves(
  { peer, timings }: RelocationContext,
  hosts: ReadonlySet<HostId>,
): Promise<Map<ObjectId, string>> {
  const answers = await Promise.all(
    [...hosts].map((host) =>
      peer.ask(host, 'storage.failedMoves', null, timings.componentTimeoutMs).catch(() => []),
    ),
  );
  return new Map(answers.flat().map(({ disk, text }) => [disk, text]));
}
