// A disk that is not an object of the store: an existing file or block device on storage that every host sees under the
// same path. Holdfast neither creates nor removes it, and does not replicate it. It only starts a guest with the disk,
// under the lock of the VM's namespace object (docs/internals/protocols/shared-disks.md).

import { aboutVm, type Statement } from '../errors.ts';
import { limits } from '../limits.ts';
import type { DiskSettings } from './disk-settings.ts';
import { overlaps, type PathIdentity } from './path-identity.ts';

/** Format of the file. It is never guessed from the content, because the guest writes the content. */
export const diskFormats = ['raw', 'qcow2'] as const;
export type DiskFormat = (typeof diskFormats)[number];

export interface PathDisk extends DiskSettings {
  readonly name: string;
  readonly path: string;
  readonly format: DiskFormat;
  /** Its VM restarts without a proof that the former guest cannot write any more, and takes no lock on it. */
  readonly unfenced?: true;
  /** What the path named when the VM got the disk. Absent: no host has recorded that yet. */
  readonly identity?: PathIdentity;
}

/** Whether a write to one disk can change the other. */
export function sharesData(one: PathDisk, other: PathDisk): boolean {
  return one.path === other.path || overlaps(one.identity ?? [], other.identity ?? []);
}

/** Returns the format of a path for which the user names none. */
export function formatOf(path: string): DiskFormat {
  return path.endsWith('.qcow2') ? 'qcow2' : 'raw';
}

/** Whether a path is absolute and has only one spelling, so that it means the same on every host. */
export function isPlainPath(path: string): boolean {
  const [root, ...steps] = path.split('/');
  return (
    root === '' &&
    steps.length > 0 &&
    path.length <= limits.maxPathLength &&
    !/\p{Cc}/u.test(path) &&
    steps.every((step) => step !== '' && step !== '.' && step !== '..')
  );
}

/** Returns the message for why a guest cannot use the disk on that host. */
export function unusableText(
  vm: string,
  { name, path }: PathDisk,
  host: string,
  why: string,
): Statement {
  return aboutVm(vm, `its ${name}, ${path}, cannot be used on ${host}: ${why}`);
}
