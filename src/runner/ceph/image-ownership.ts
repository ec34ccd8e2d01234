// Which VM owns an RBD image, by the image's own metadata. The VM's lock keeps apart the hosts of one cluster; this keeps
// apart two clusters that share a pool. The other half of the protocol is manager/ceph/take-over.ts.

import { HoldfastError, isError } from '../../model/errors.ts';
import type { Epoch, VmId } from '../../model/ids.ts';
import {
  claimEntry,
  type ImageMetadata,
  isOwnedByOther,
  metadataKey,
  metadataPrefix,
  ownerOf,
  ownerText,
  releaseOf,
} from '../../model/storage/image-metadata.ts';
import type { ImageProvider } from '../../ports/disk-provider.ts';

/** Throws `name-in-use` if the image has an owner other than `vm`. */
export async function assertAdoptable(
  provider: ImageProvider,
  image: string,
  vm: VmId,
): Promise<ImageMetadata> {
  const metadata = await provider.getMetadata(image, metadataPrefix);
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
  const metadata = await assertAdoptable(provider, image, vm);
  if (ownerOf(metadata) !== undefined) return;
  await provider.setMetadata(image, claimEntry(metadata, vm, label));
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
  const metadata = await provider.getMetadata(image, metadataPrefix);
  return isOwnedByOther(metadata, vm) ? ownerText(metadata) : null;
}

/** Removes the image of a VM that is being removed. One that was adopted, or has another owner by now, loses only the
 * VM's metadata. `snapshots` are the VM's own RBD snapshots; any other keeps the image from being removed. */
export async function releaseImage(
  provider: ImageProvider,
  { image, adopted }: { readonly image: string; readonly adopted?: true },
  vm: VmId,
  snapshots: readonly string[] = [],
): Promise<void> {
  const metadata = await provider.getMetadata(image, metadataPrefix).catch((error: unknown) => {
    if (isError(error, 'unknown-object')) return {};
    throw error;
  });
  const isOurs = !isOwnedByOther(metadata, vm);
  for (const name of isOurs ? snapshots : []) await provider.removeSnapshot(image, name);
  if (adopted !== true && isOurs) return provider.remove(image);
  const changes = releaseOf(metadata, vm);
  if (Object.keys(changes).length > 0) await provider.setMetadata(image, changes);
}
