// Which VM owns an RBD image, by the image's own metadata. The VM's lock keeps apart the hosts of one cluster; this keeps
// apart two clusters that share a pool. The other half of the protocol is manager/data/ceph/take-over.ts.

import { HoldfastError, ifError } from '../../model/errors.ts';
import type { Epoch, VmId } from '../../model/ids.ts';
import {
  claimEntry,
  type ImageIdentity,
  type ImageMetadata,
  inheritedKeys,
  isOwnedByOther,
  type MetadataKey,
  metadataKey,
  metadataPrefix,
  ownerOf,
  ownerText,
  releaseOf,
  removalOf,
} from '../../model/storage/image-metadata.ts';
import { baseSnapshot } from '../../model/storage/links.ts';
import type { RbdDisk } from '../../model/vm/rbd-disk.ts';
import { rbdSnapshotId } from '../../model/vm/snapshot.ts';
import type { ImageProvider } from '../../ports/disk-provider.ts';

export async function identityOf(provider: ImageProvider, name: string): Promise<ImageIdentity> {
  return { id: await provider.imageId(name), name };
}

async function readMetadata(
  provider: ImageProvider,
  name: string,
): Promise<{ readonly own: ImageMetadata; readonly inherited: readonly MetadataKey[] }> {
  const all = await provider.getMetadata(name, metadataPrefix);
  // The name settles the usual case, so a failover does not wait for the id.
  if (inheritedKeys(all, { name }).length === 0) return { own: all, inherited: [] };
  const inherited = inheritedKeys(all, await identityOf(provider, name));
  const own = Object.entries(all).filter(([key]) => !inherited.some((one) => one.key === key));
  return { own: Object.fromEntries(own), inherited };
}

/** Holdfast's metadata of the image, without the keys that a copy has inherited from its source. */
export async function ownMetadata(provider: ImageProvider, image: string): Promise<ImageMetadata> {
  return (await readMetadata(provider, image)).own;
}

/** Like `ownMetadata`, and removes the inherited keys. Call it before a claim: a cluster of release 0.7.0 that shares the
 * pool would take an inherited claim for the owner's. */
export async function dropInherited(
  provider: ImageProvider,
  image: string,
): Promise<ImageMetadata> {
  const { own, inherited } = await readMetadata(provider, image);
  if (inherited.length > 0) await provider.setMetadata(image, removalOf(inherited));
  return own;
}

/** Throws `name-in-use` if the image has an owner other than `vm`. */
export async function assertAdoptable(
  provider: ImageProvider,
  image: string,
  vm: VmId,
): Promise<ImageMetadata> {
  const metadata = await ownMetadata(provider, image);
  if (!isOwnedByOther(metadata, vm)) return metadata;
  throw new HoldfastError('name-in-use', `Image ${image} belongs to ${ownerText(metadata)}`, {
    hint: 'Remove that VM, or take it over with `holdfast vm recover --from STORAGE`.',
  });
}

/** Of two VMs that claim an image at once, both may succeed, but only one can be started. */
export async function claimImage(
  provider: ImageProvider,
  image: string,
  vm: VmId,
  label: string,
): Promise<void> {
  await dropInherited(provider, image);
  const metadata = await assertAdoptable(provider, image, vm);
  if (ownerOf(metadata) !== undefined) return;
  const identity = await identityOf(provider, image);
  await provider.setMetadata(image, claimEntry(metadata, vm, label, identity));
  await assertAdoptable(provider, image, vm);
}

/** Returns the image's owner if that is not `vm`, else null. Before that it enters the clients that are about to write,
 * so that a cluster which takes the image over later knows whom to fence. */
export async function otherOwner(
  provider: ImageProvider,
  image: string,
  { vm, epoch }: { readonly vm: VmId; readonly epoch: Epoch },
  addresses: readonly string[],
): Promise<string | null> {
  const entries = addresses.map((address) => [
    `${metadataKey('client', vm, epoch)}.${address}`,
    '1',
  ]);
  if (entries.length > 0) await provider.setMetadata(image, Object.fromEntries(entries));
  const metadata = await ownMetadata(provider, image);
  return isOwnedByOther(metadata, vm) ? ownerText(metadata) : null;
}

/** A guest that owns an image's exclusive lock creates its RBD snapshots, and may do so after the VM's record has given one up.
 * `isStray` must be true only for ids that the record will never list again. */
export async function removeStraySnapshots(
  provider: ImageProvider,
  image: string,
  vm: VmId,
  isStray: (id: number) => boolean,
): Promise<void> {
  const names = await provider.snapshots(image).catch(ifError('unknown-object', []));
  for (const name of names) {
    const id = rbdSnapshotId(vm, name);
    if (id !== null && isStray(id)) await provider.removeSnapshot(image, name);
  }
}

/** Removes the image of a VM that is being removed. One that was adopted, or has another owner by now, loses only the
 * VM's metadata. `snapshots` are the VM's own RBD snapshots; any other keeps the image from being removed. */
export async function releaseImage(
  provider: ImageProvider,
  { image, adopted, isBase }: Pick<RbdDisk, 'image' | 'adopted' | 'isBase'>,
  vm: VmId,
  snapshots: readonly string[] = [],
): Promise<void> {
  const metadata = await ownMetadata(provider, image).catch(ifError('unknown-object', {}));
  const isOurs = !isOwnedByOther(metadata, vm);
  const own = isBase === true ? [baseSnapshot] : snapshots;
  for (const name of isOurs ? own : []) await provider.removeSnapshot(image, name);
  if (adopted !== true && isOurs) {
    await removeStraySnapshots(provider, image, vm, () => true);
    return provider.remove(image);
  }
  const changes = releaseOf(metadata, vm);
  if (Object.keys(changes).length > 0) await provider.setMetadata(image, changes);
}
