// What the parts of snapshots take from their VM's disks: whether a start needs them, and their storage policy.

import type { StoragePolicy } from '../policy.ts';
import { isRemovedDisk, type ObjectDisk, objectDisks, type VmSpec } from '../vm/vm.ts';
import { chainOf } from './chain.ts';
import { memoryPolicy } from './saved-memory.ts';

type Definition = Partial<Pick<VmSpec, 'disks' | 'snapshots'>>;

/** The names of the objects that no guest reads. */
export function dormantObjects({ disks = [] }: Definition): string[] {
  const removed = disks.filter(isRemovedDisk).map(({ name }) => name);
  const isDormant = ({ name, of = name, media, checkpoint }: ObjectDisk): boolean =>
    removed.includes(of) || media === 'saved' || (media === 'memory' && checkpoint === undefined);
  return objectDisks(disks)
    .filter(isDormant)
    .map(({ name }) => name);
}

/** Whether the object lies below a layer of its disk, and no snapshot is being made or merged. A guest then only reads it. */
export function isReadOnlyObject(
  { disks = [], snapshots = [] }: Definition,
  name: string,
): boolean {
  if (snapshots.length === 0 || snapshots.some(({ state }) => state !== 'ready')) return false;
  const disk = objectDisks(disks).find((one) => one.name === name)?.of ?? name;
  return chainOf({ disks }, disk).slice(0, -1).includes(name);
}

/** The names of the objects without which the VM is accessible, and can boot. */
export function optionalObjects({ disks = [], snapshots = [] }: Definition): string[] {
  const objects = objectDisks(disks);
  const bases = objects.filter((disk) => disk.required === false || isRemovedDisk(disk));
  const reverting = snapshots.find(({ state }) => state === 'reverting')?.id;
  const isOptional = ({ name, of = name, media, merged, snapshot }: ObjectDisk): boolean => {
    if (media === 'saved') return snapshot !== reverting;
    return media === 'memory' || merged === true || bases.some((base) => base.name === of);
  };
  return objects.filter(isOptional).map(({ name }) => name);
}

/** The policy that a layer, a saved copy or saved memory must have; null for an object with a policy of its own. */
export function inheritedPolicy(
  { disks = [] }: Definition,
  { media, of }: ObjectDisk,
  namespace: StoragePolicy,
): StoragePolicy | null {
  if (media === 'memory') return memoryPolicy(disks, namespace);
  const base = objectDisks(disks).find(({ name }) => name === of);
  if (base === undefined) return null;
  const { thick: _, ...thin } = base.policy;
  return media === 'layer' ? thin : base.policy;
}
