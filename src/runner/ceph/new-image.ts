// Creates the RBD image of a disk: empty, or linked to a parent.

import type { LinkParent } from '../../model/storage/links.ts';
import type { RbdDisk } from '../../model/vm/rbd-disk.ts';
import type { ImageProvider } from '../../ports/disk-provider.ts';

/** If it rejects, the image must be removed and never used, because a request to grow it may still arrive. */
export async function createImage(
  provider: ImageProvider,
  { image, sizeBytes }: RbdDisk,
  parent: LinkParent | undefined,
): Promise<void> {
  if (parent === undefined) return provider.create(image, sizeBytes);
  await provider.clone(parent.image, parent.snapshot, image);
  if (sizeBytes <= parent.sizeBytes) return;
  const child = await provider.open(image, { readOnly: false });
  try {
    if (sizeBytes > child.sizeBytes) await child.grow(sizeBytes);
  } finally {
    await child.close().catch(() => undefined);
  }
}
