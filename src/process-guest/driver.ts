// The guest driver for labs. It works like the QEMU driver (guard, QMP, heartbeat port, adoption after a daemon
// restart), but runs a small program that behaves like the built-in guest (guest.c) instead of QEMU. That way hundreds
// of VMs fit on a small machine. The program is not a virtual machine: it boots nothing, and nothing confines it.

import { join } from 'node:path';
import { aboutVm } from '../model/errors.ts';
import { isSwap } from '../model/vm/swap.ts';
import type { GuestDisk, GuestDriver, GuestLaunch } from '../ports/guests.ts';
import { type BootImage, qmpChardev } from '../qemu/command-line.ts';
import { cephFileNames } from '../qemu/devices/rbd.ts';
import { createGuestDriver, type GuestDriverOptions } from '../qemu/driver.ts';
import type { MachineLaunch } from '../qemu/machine-launch.ts';
import type { RunFiles } from '../qemu/run-files.ts';
import { guestFailed } from '../qemu/run-files.ts';

export interface ProcessDriverOptions extends GuestDriverOptions {
  /** Path of the program that is built from guest.c. */
  readonly guestPath: string;
}

export function createProcessDriver(options: ProcessDriverOptions): Promise<GuestDriver> {
  return createGuestDriver(options, {
    accelerator: 'process',
    program: options.guestPath,
    hasAgentPort: false,
    commandLine,
  });
}

function commandLine(launch: MachineLaunch, files: RunFiles, image: BootImage | null): string[] {
  if (image === null)
    throw guestFailed(aboutVm(launch.name, 'a process-guest cannot boot from a disk'));
  const lacking = unsupportedDevice(launch);
  if (lacking !== null)
    throw guestFailed(aboutVm(launch.name, `a process-guest has no ${lacking}`));
  return [
    ...['--qmp', qmpChardev(files)],
    ...['--port', files.heartbeatSocket, '--console', files.serialLog],
    ...['--append', image.append ?? ''],
    ...launch.disks.flatMap((disk) => (isSwap(disk) ? [] : diskArguments(launch, disk, files))),
    ...launch.absentDisks.flatMap((name) => ['--slot', name]),
    ...(launch.isPrestarted || launch.isHeld ? ['--wait-for', 'cont'] : []),
    ...(launch.incoming === undefined ? [] : ['--incoming', files.receiveSocket]),
  ];
}

function unsupportedDevice({ nics = [], cdrom, cloudInit }: GuestLaunch): string | null {
  if (nics.length > 0) return 'network cards';
  if (cdrom !== undefined) return 'CD-ROM drive';
  return cloudInit === undefined ? null : 'cloud-init';
}

function diskArguments(launch: GuestLaunch, disk: GuestDisk, { cephFolder }: RunFiles): string[] {
  if ('socket' in disk) return ['--disk', disk.name, disk.socket];
  if ('image' in disk) {
    const { conf, key } = cephFileNames(disk);
    const paths = [conf, key].map((name) => join(cephFolder, name));
    const { user, pool, namespace = '' } = disk.ceph;
    return ['--rbd', disk.name, ...paths, user, pool, namespace, disk.image];
  }
  if (disk.format === 'raw') return ['--file', disk.name, disk.path];
  throw guestFailed(
    aboutVm(launch.name, `a process-guest cannot read the ${disk.format} format of ${disk.name}`),
  );
}
