// The order in which the firmware tries the guest's devices.

import type { BootDevice } from '../../model/vm/vm.ts';
import type { GuestLaunch } from '../../ports/guests.ts';
import { diskOrderOf } from './pci.ts';

const defaultOrder: readonly BootDevice[] = ['disk', 'cdrom'];

/** QEMU's `bootindex` by the name of a disk or network card. A device without one is never booted from. */
export type BootIndexes = ReadonlyMap<string, number>;

export function bootIndexesOf(launch: GuestLaunch): BootIndexes {
  const devices: Partial<Record<BootDevice, readonly string[]>> = {
    disk: diskOrderOf(launch),
    cdrom: launch.cdrom === undefined ? [] : [launch.cdrom.disk],
    net: (launch.nics ?? []).map(({ name }) => name),
  };
  const names = (launch.bootOrder ?? defaultOrder).flatMap((kind) => devices[kind] ?? [kind]);
  return new Map([...new Set(names)].map((name, index) => [name, index]));
}
