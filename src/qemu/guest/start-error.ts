// Explains a failed start by what QEMU has written to its log.

import { aboutVm, asHoldfastError, HoldfastError } from '../../model/errors.ts';
import { type PathDisk, unusableText } from '../../model/vm/path-disk.ts';
import type { GuestLaunch } from '../../ports/guests.ts';
import { nicRefusal } from '../devices/nic-problems.ts';
import { rbdDisksOf, rbdRefusal } from '../devices/rbd.ts';
import { lockedPath } from '../disk-locks.ts';
import type { GuestCommand } from '../guest-machine.ts';
import { refusedOpen } from '../jail/jailed-command.ts';
import { passthroughRefusal } from '../passthrough/guest-arguments.ts';
import { type RunFiles } from '../run-files.ts';

interface Start {
  readonly host: string;
  readonly launch: GuestLaunch;
  readonly files: RunFiles;
  readonly command: GuestCommand;
}

export function startError(
  { host, launch, files, command }: Start,
  said: string,
  error: unknown,
): HoldfastError {
  const ofDevice = passthroughRefusal(said);
  if (ofDevice !== null) {
    const text = `${host} cannot pass a PCI device: ${ofDevice} (log: ${files.guestLog})`;
    return new HoldfastError('path-unusable', aboutVm(launch.name, text), { hint: '' });
  }
  if (/cannot (allocate|set up guest) memory/i.test(said)) {
    return new HoldfastError('no-capacity', aboutVm(launch.name, said), { cause: error });
  }
  for (const disk of launch.disks) {
    const why = 'path' in disk ? (refusalOf(disk, said) ?? refusedOpen(disk, command, said)) : null;
    if ('path' in disk && why !== null) {
      // oxlint-disable-next-line holdfast/no-message-matching -- QEMU's words
      if (/^Failed to (get .*lock|lock byte \d+)$/m.test(why))
        return lockedPath(host, launch.name, disk);
      return unusablePath(host, launch, disk, `${why} (log: ${files.guestLog})`);
    }
  }
  for (const disk of rbdDisksOf(launch)) {
    const why = rbdRefusal(disk, said);
    if (why === null) continue;
    const text = `${host} cannot open image ${disk.image} of storage ${disk.ceph.name}: ${why}`;
    return new HoldfastError('path-unusable', aboutVm(launch.name, text), { hint: '' });
  }
  const refused = nicRefusal(launch, files, host, said);
  return refused ?? asHoldfastError(error, 'guest-failed');
}

export function unusablePath(host: string, launch: GuestLaunch, disk: PathDisk, why: string) {
  return new HoldfastError('path-unusable', unusableText(launch.name, disk, host, why));
}

/** QEMU's reason for refusing this disk, or null. QEMU prints it in its last line, after the whole `-blockdev`
 * argument. Only a hint about a lock follows it. */
function refusalOf({ name }: PathDisk, said: string): string | null {
  const line = said.split('\n').findLast((it) => !it.startsWith('Is another process')) ?? '';
  const end = line.lastIndexOf('}: ');
  const isOfDisk = line.includes(`-blockdev {`) && line.includes(`"node-name":"${name}"`);
  return isOfDisk && end >= 0 ? line.slice(end + '}: '.length) : null;
}
