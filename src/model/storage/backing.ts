// What holds a disk's data, in terms that fit each kind of disk. The steps that differ by kind are in the runner's
// `DiskBackend`.

import { type DiskSpec, isPathDisk, isRbdDisk } from '../vm/vm.ts';
import { builtInStorage, rbdNeed } from './storage.ts';

export interface Backing {
  /** The built-in store or a named storage; null for a disk at a path. */
  readonly storage: string | null;
  /** The file, or the image as `STORAGE/IMAGE`; null in the built-in store. */
  readonly address: string | null;
  /** Set if a user has named the file or image, which Holdfast neither creates nor removes. */
  readonly external?: { readonly noun: 'file' | 'image'; readonly name: string };
  /** What a host must know to run the disk's VM. */
  readonly needs: readonly string[];
}

export function backingOf(disk: DiskSpec): Backing {
  if (isPathDisk(disk)) {
    const { path } = disk;
    return { storage: null, address: path, external: { noun: 'file', name: path }, needs: [] };
  }
  if (!isRbdDisk(disk)) return { storage: builtInStorage, address: null, needs: [] };
  const { storage, image, adopted } = disk;
  const backing = { storage, address: `${storage}/${image}`, needs: [rbdNeed] };
  return adopted ? { ...backing, external: { noun: 'image', name: image } } : backing;
}

/** The name of the disk's storage, unless that is the built-in store or the disk is at a path. */
export function namedStorageOf(disk: DiskSpec): string | undefined {
  return isRbdDisk(disk) ? disk.storage : undefined;
}

export function isImageOf(disk: DiskSpec, of: { storage: string | null; image: string }): boolean {
  return isRbdDisk(disk) && disk.storage === of.storage && disk.image === of.image;
}
