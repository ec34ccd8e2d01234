// vhost-net: the host's kernel moves a virtio card's frames between the tap and the guest's queues. It never runs the
// guest, so one that its guard has stopped sends what it had queued, and then nothing. The guest cannot tell whether its
// host uses vhost-net, so each host decides for itself at each start.

import { open } from 'node:fs/promises';
import type { Properties } from './options.ts';

export const vhostDevice = '/dev/vhost-net';
/** How many regions of memory vhost-net maps. A QEMU that cannot read it assumes 64. packaging/vhost.conf raises it. */
export const vhostRegionLimit = '/sys/module/vhost/parameters/max_mem_regions';

/** Opening the device loads its module. Under emulation every notification passes through QEMU anyway. */
export async function canUseVhost(accelerator: string): Promise<boolean> {
  if (accelerator !== 'kvm') return false;
  try {
    await (await open(vhostDevice, 'r+')).close();
    return true;
  } catch {
    return false;
  }
}

/** Turns off what QEMU offers and the vhost-net of Linux 6.1 does not: a guest that had accepted it could not migrate to
 * such a host. Machine types before 7.2 lack the feature, and their QEMU may lack the property. */
export function portableFeatures(machineType = ''): Properties {
  return /^pc-q35-(6\.\d|7\.[01])$/.test(machineType) ? {} : { queue_reset: false };
}
