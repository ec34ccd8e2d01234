// Gives an existing disk the policy that a user asks for. This is one change of the disk's record, after which repair
// does the rest (docs/internals/protocols/policy.md). The namespace object of the VM follows: it survives whatever any of the
// disks survives, and `vm.json` says what the disks' records say. The parts of snapshots follow too.

import { HoldfastError } from '../../model/errors.ts';
import type { ObjectId, VmId } from '../../model/ids.ts';
import { sameJson } from '../../model/json.ts';
import { hostsNeeded, replicaCount, type StoragePolicy } from '../../model/policy.ts';
import { roundSize } from '../../model/quantities.ts';
import {
  components,
  type DiskRecord,
  hasPolicyStripes,
  isOnClass,
  type NamespaceRecord,
  stripeCount,
  underPolicy,
} from '../../model/record.ts';
import { inheritedPolicy } from '../../model/snapshots/dependence.ts';
import { yieldsToShrinking } from '../../model/storage/shrinking.ts';
import { isObjectDisk, objectDisks, specOf } from '../../model/vm/vm.ts';
import { objectAccessibility, type StoreReachable } from '../directory/accessibility.ts';
import type { Directory } from '../directory/directory.ts';
import { assertSupported } from '../directory/needs.ts';
import { withOptional } from '../objects/optional-disks.ts';
import type { ObjectParts } from '../objects/parts.ts';
import { shapeOf } from '../placement/offers.ts';
import { blueprint, type PlacementHost } from '../placement/placement.ts';
import { tooFewHosts } from '../placement/shortage.ts';
import { stripesFor } from '../placement/stripes.ts';
import { isOvercommitted } from './replica-space.ts';
import { bySizeOrData, type ChooserView, hostsWithRoom } from './successor.ts';

export interface PolicyChange {
  /** Rejects with `unknown-object`, with `policy-unsatisfiable` or `no-capacity` if the hosts do not allow the policy
   * even when all are up, or too few are up, and as changes of records do. */
  set(vm: NamespaceRecord, disk: string, policy: StoragePolicy): Promise<void>;
  /** Rejects if `set` would be refused now. */
  check(vm: NamespaceRecord, disk: string, policy: StoragePolicy): Promise<void>;
  /** Whether the namespace object tolerates what each disk of the VM does. */
  isAsTolerant(vm: NamespaceRecord): boolean;
  /** Whether the namespace object also says of the disks what their records say. */
  isFollowing(vm: NamespaceRecord): boolean;
  /** Makes the namespace object follow the disks' records. */
  follow(vm: NamespaceRecord): Promise<void>;
}

interface PolicyChangeOptions
  extends ChooserView,
    Pick<ObjectParts, 'directory' | 'records' | 'placementHosts' | 'isReachable' | 'exclusions'> {
  /** All hosts as they last reported, the unreachable ones included. */
  readonly reportedHosts: () => PlacementHost[];
  /** The number of hosts in the cluster. */
  readonly members: () => number;
  /** The number of hosts that are neither evacuated nor excluded. */
  readonly stayingHosts: () => number;
  readonly hasEvacuation: () => boolean;
  /** See `measureShare`. */
  readonly usedShare: (record: DiskRecord) => Promise<number | null>;
}

export function createPolicyChange(options: PolicyChangeOptions): PolicyChange {
  const { directory, records } = options;

  function disksOf(vm: NamespaceRecord): DiskRecord[] {
    return vm.disks.flatMap((object) => directory.disk(object) ?? []);
  }

  /** The size of cluster to which the namespace object is fitted; undefined if it keeps what it tolerates. */
  function hostsFor(vm: NamespaceRecord, members?: number): number | undefined {
    const staying = options.stayingHosts();
    if (isLowered(vm)) return staying;
    // An exclusion alone takes no voters away.
    const left = options.hasEvacuation() ? staying : options.members();
    const isShort = left > 0 && left < hostsNeeded(vm.policy);
    return isShort && yieldsToShrinking(specOf(vm), vm.policy) ? left : members;
  }

  function assertPossible(record: DiskRecord, policy: StoragePolicy): 'size' | 'data' {
    const hosts = options.placementHosts();
    // Snapshots and new disks inherit the policy, and cannot be created with fewer hosts up.
    const isTolerated = hosts.length > policy.failuresToTolerate;
    const members = options.members() - options.exclusions.now.hosts.size;
    if (members < hostsNeeded(policy) || !isTolerated) {
      throw tooFewHosts(record.name, policy, hosts);
    }
    return assertRoom(options, record, policy);
  }

  async function checkedDisk(vm: NamespaceRecord, name: string, policy: StoragePolicy) {
    assertSupported(vm);
    const disks = disksOf(vm);
    const record = disks.find((one) => one.name === name);
    if (record === undefined) {
      const known = disks.map((one) => one.name).join(', ');
      const text = `VM ${vm.name} has no disk "${name}"; its known disks are ${known}`;
      throw new HoldfastError('unknown-object', text);
    }
    if (options.exclusions.explaining(() => assertPossible(record, policy)) === 'data') {
      const dataBytes = ((await options.usedShare(record)) ?? 0) * record.sizeBytes;
      options.exclusions.explaining(() => assertRoom(options, record, policy, dataBytes));
    }
    return record;
  }

  async function follow(vm: VmId, members?: number): Promise<void> {
    const followDisks = () =>
      records.changeNamespace(vm, (current) => {
        assertSupported(current);
        return followed(current, disksOf(current), hostsFor(current, members));
      });
    const strays = strayParts(await followDisks(), options);
    for (const { id, policy } of strays)
      await records.changeDisk(id, (it) => withPolicy(it, policy));
    if (strays.length > 0) await followDisks();
  }

  return {
    check: async (vm, name, policy) => void (await checkedDisk(vm, name, policy)),
    async set(vm, name, policy) {
      const record = await checkedDisk(vm, name, policy);
      await records.changeDisk(record.id, (current) => withPolicy(current, policy));
      // If this fails, or repair is quicker, repair does it.
      await follow(vm.vm, options.members()).catch(() => undefined);
    },
    isAsTolerant(vm) {
      const { failuresToTolerate } = vm.policy;
      return disksOf(vm).every((disk) => disk.policy.failuresToTolerate <= failuresToTolerate);
    },
    isFollowing: (vm) =>
      followed(vm, disksOf(vm), hostsFor(vm)) === vm && strayParts(vm, options).length === 0,
    follow: (vm) => follow(vm.vm),
  };
}

/** Throws `no-capacity` unless enough hosts have a replica or room for one. Returns what the new replicas need room for. */
function assertRoom(
  options: PolicyChangeOptions,
  record: DiskRecord,
  policy: StoragePolicy,
  dataBytes = 0,
): 'size' | 'data' {
  const { id, name, sizeBytes, blueprint: current } = record;
  const hosts = options.reportedHosts();
  const present = components(current);
  const taken = isOnClass(current, policy) ? present.map(({ host }) => host) : [];
  const kept = hosts.filter(({ host }) => taken.includes(host)).length;
  const replicas = replicaCount(policy);
  if (kept >= replicas) return 'size';
  // The stripes of a new layout depend on the room, so the chooser is asked for the size and for the data in turn.
  return bySizeOrData(
    { ...record, policy, blueprint: underPolicy(current, policy) },
    true,
    (shaped) => {
      const stays = taken.length > 0 && hasPolicyStripes(current, policy);
      const count = stays ? stripeCount(current) : stripesFor(shapeOf(shaped), sizeBytes, hosts);
      const layout = blueprint(id, { ...policy, stripes: count }, sizeBytes, present.slice(0, 1));
      const wanted = {
        reason: 'policy',
        stripes: components(layout),
        taken,
        dataBytes,
        needsFullSize: true,
      } as const;
      const able =
        kept + hostsWithRoom(options, hosts, { ...shaped, blueprint: layout }, wanted).length;
      if (able >= replicas) return isOvercommitted(shaped) ? 'data' : 'size';
      const amount =
        dataBytes > 0 ? `about ${roundSize(Math.ceil(dataBytes))}` : roundSize(sizeBytes);
      const where = policy.deviceClass === undefined ? '' : ` on ${policy.deviceClass} devices`;
      throw new HoldfastError(
        'no-capacity',
        `${name} needs ${amount} free${where} on ${replicas} hosts; ${able} ${able === 1 ? 'has' : 'have'} that much`,
      );
    },
  );
}

/** An older release may have raised the policy and left the mark. */
function isLowered({ lowered, policy }: NamespaceRecord): boolean {
  return lowered === true && policy.failuresToTolerate === 0;
}

/** The parts of snapshots that lack the policy that they inherit, and can be given it now. */
function strayParts(
  vm: NamespaceRecord,
  {
    directory,
    isReachable,
  }: { readonly directory: Directory; readonly isReachable: StoreReachable },
): Pick<DiskRecord, 'id' | 'policy'>[] {
  const spec = specOf(vm);
  return objectDisks(spec.disks ?? []).flatMap((disk, index) => {
    const policy = inheritedPolicy(spec, disk, vm.policy);
    const record = policy && directory.disk(vm.disks[index] as ObjectId);
    if (policy === null || record === null || isSamePolicy(record.policy, policy)) return [];
    return objectAccessibility(record, isReachable).accessible ? [{ id: record.id, policy }] : [];
  });
}

/** Returns the same record if it has this policy already. */
export function withPolicy(current: DiskRecord, policy: StoragePolicy): DiskRecord {
  if (isSamePolicy(current.policy, policy)) return current;
  return { ...current, policy, blueprint: underPolicy(current.blueprint, policy) };
}

export function isSamePolicy(a: StoragePolicy, b: StoragePolicy): boolean {
  return (
    a.failuresToTolerate === b.failuresToTolerate &&
    replicaCount(a) === replicaCount(b) &&
    a.stripes === b.stripes &&
    (a.thick === true) === (b.thick === true) &&
    a.deviceClass === b.deviceClass &&
    sameJson(a.limits, b.limits)
  );
}

/**
 * Returns the namespace record, made as tolerant as the most tolerant disk. It keeps what it tolerated beyond its
 * disks: no failure with two hosts or fewer, otherwise one, or what its creator chose; but no more than a cluster of so
 * many `members` can give. If that takes its last tolerance, it gets one failure back with enough members.
 */
export function followed(
  current: NamespaceRecord,
  disks: readonly DiskRecord[],
  members = Number.POSITIVE_INFINITY,
): NamespaceRecord {
  const spec = specOf(current);
  const policyOf = (name: string) => disks.find((disk) => disk.name === name)?.policy;
  // Saved memory follows the namespace object, so it must not hold that up.
  const leading = objectDisks(spec.disks ?? []).filter(({ media }) => media !== 'memory');
  const isMemory = ({ name }: DiskRecord) =>
    objectDisks(spec.disks ?? []).some((it) => it.name === name && it.media === 'memory');
  const saidBefore = Math.max(0, ...leading.map(({ policy }) => policy.failuresToTolerate));
  // To lower the tolerance, all disks of the VM must be known.
  const isKnown = current.disks.every((object: ObjectId) => disks.some(({ id }) => id === object));
  const said = (spec.disks ?? []).map((disk) => {
    if (!isObjectDisk(disk)) return disk;
    const policy = policyOf(disk.name);
    if (policy === undefined || isSamePolicy(policy, disk.policy)) return disk;
    // If the record said less than it tolerates, the rest would later seem to be its creator's choice.
    const isLess = policy.failuresToTolerate < disk.policy.failuresToTolerate;
    return isLess && !isKnown ? disk : { ...disk, policy };
  });
  const { failuresToTolerate: tolerated } = current.policy;
  const needed = Math.max(
    0,
    ...disks.map((it) => (isMemory(it) ? 0 : it.policy.failuresToTolerate)),
  );
  const own = isLowered(current) ? 1 : tolerated;
  const kept = own > saidBefore ? own : Math.min(1, own);
  // A disk at a path outlives any host, and the cluster may get more hosts.
  const ofPaths = (spec.disks ?? []).every(isObjectDisk) ? 0 : 1;
  const least = Math.min(kept, Math.max(ofPaths, Math.floor((members - 1) / 2)));
  const wanted = isKnown ? Math.max(needed, least) : Math.max(needed, tolerated);
  const isSaid = said.every((disk, index) => disk === spec.disks?.[index]);
  // An older release may have counted all parts of snapshots as required.
  if (wanted === tolerated && isSaid) return withOptional(current, spec);
  const { lowered: _, ...unmarked } = current;
  return {
    ...unmarked,
    ...(wanted === 0 && kept > 0 ? { lowered: true } : {}),
    policy: { ...current.policy, failuresToTolerate: wanted },
    files: isSaid
      ? current.files
      : { ...current.files, 'vm.json': JSON.stringify({ ...spec, disks: said }) },
  };
}
