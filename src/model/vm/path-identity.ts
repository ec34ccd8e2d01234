// The identity of a disk at a path. A path is only a name: on another host, or after a reboot, it may name other data.
// So a VM records what the path named (docs/internals/protocols/disk-identity.md).

/** The ids of one file or block device. Two hosts may know it by different ids, so one common id shows that it is the same. */
export type PathIdentity = readonly string[];

/** Begins an id that Holdfast has made up, because the storage has none that all hosts see. */
export const madeUpPrefix = 'unnamed:';

/** Only `machine` knows the device by this id. Another machine's equal `id` may or may not be the same device. */
export const machineDeviceId = (machine: string, id: string): string =>
  `${madeUpPrefix}device:${machine}:${id}`;

/** Begins the `id` of a device that has nothing but a name that the kernel may give to another device. The id ends with the boot. */
export const kernelNamePrefix = 'kernel-name:';

/** Empty for a file: hosts number the files of such storage differently. */
const withoutMachine = (id: string): string => /^unnamed:device:[^:]*:(.*)/s.exec(id)?.[1] ?? '';

export const isKernelNameOnly = (identity: PathIdentity): boolean =>
  identity.some((id) => withoutMachine(id).startsWith(kernelNamePrefix));

/** Whether a device keeps this name through a reboot, and no guest can claim the name by what it writes to another device. */
export function isStableName(path: string): boolean {
  if (path.startsWith('/dev/disk/'))
    return /^\/dev\/disk\/by-(id\/(?!lvm-pv-uuid-)|path\/|partuuid\/)/.test(path);
  return /^\/dev\/((?!block\/).+\/.+|drbd\d+)$/.test(path);
}

/** Whether nothing tells the disk from a device that gets its name in a reboot. */
export function needsStableName(disk: {
  readonly path: string;
  readonly identity?: PathIdentity;
}): boolean {
  const { path, identity } = disk;
  if (identity !== undefined) return isKernelNameOnly(identity);
  return path.startsWith('/dev/') && !isStableName(path);
}

export const partitionId = (deviceId: string, number: string): string =>
  `${deviceId}#part${number}`;

/** The ids of the device of which this is a partition; empty if it is none. */
function wholeDeviceOf(identity: PathIdentity): PathIdentity {
  return identity.flatMap((id) => /^(.+)#part\d+$/.exec(id)?.[1] ?? []);
}

export function isSameDisk(one: PathIdentity, other: PathIdentity): boolean {
  return one.some((id) => other.includes(id));
}

/** Whether a write to one can change the other. */
export function overlaps(one: PathIdentity, other: PathIdentity): boolean {
  return (
    isSameDisk(one, [...other, ...wholeDeviceOf(other)]) || isSameDisk(wholeDeviceOf(one), other)
  );
}

/** Whether the disk may be used on a host where its path has the identity `found`. */
export function accepts(
  { identity, unfenced }: { readonly identity?: PathIdentity; readonly unfenced?: boolean },
  found: PathIdentity,
): boolean {
  if (identity === undefined || isSameDisk(identity, found)) return true;
  const isMadeUp = [...identity, ...found].every((id) => id.startsWith(madeUpPrefix));
  if (unfenced !== true || !isMadeUp) return false;
  return isSameDisk(identity.map(withoutMachine), found.map(withoutMachine));
}
