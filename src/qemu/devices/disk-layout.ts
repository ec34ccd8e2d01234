// The root ports of a guest's disks. `diskN` always has port N, so a hot-plugged disk is where the next start puts it.

import { diskNames } from '../../model/storage/disk-list.ts';
import { diskPortAddress } from '../../model/vm/hardware.ts';
import type { DiskLayout, MachineLaunch } from '../machine-launch.ts';
import { diskOrderOf } from './pci.ts';

/** Free ports behind the last disk. Each one costs the guest a little time when it boots. */
const sparePorts = 4;

/** Undefined: the guest has no ports for further disks, because its disks are on the root bus or an older release has
 * started it. */
export function diskLayoutOf(launch: MachineLaunch): DiskLayout | undefined {
  const { hardware, disks, attachments, incoming, diskLayout } = launch;
  if (incoming !== undefined || hardware === undefined) return diskLayout;
  const order = diskOrderOf(launch);
  const hasItsPort = (name: string): boolean =>
    hardware.pci[name]?.rootPort === true &&
    hardware.pci[name].address === diskPortAddress(diskNames.indexOf(name));
  if (!order.every(hasItsPort)) return undefined;
  const used = 1 + diskNames.findLastIndex((name) => order.includes(name));
  const isAbsent = (name: string): boolean => !disks.some((disk) => disk.name === name);
  return {
    ports: Math.min(diskNames.length, used + sparePorts),
    placeholders: order
      .slice(0, -1)
      .filter((name) => isAbsent(name) && attachments?.[name]?.bus === undefined),
  };
}
