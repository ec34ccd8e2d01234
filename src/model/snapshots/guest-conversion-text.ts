// What the conversion of a guest has achieved, for the command line and the web UI.

import type { GuestDrivers } from './guest-conversion.ts';

export function convertedDevicesText(
  result: GuestDrivers & { readonly bootEntry: boolean },
): string {
  return devicesText(result) + (result.bootEntry ? ' It has a new UEFI boot entry.' : '');
}

function devicesText({ virtioDisks, virtioCards }: GuestDrivers): string {
  if (virtioDisks && virtioCards) return 'Its disks and network cards are now virtio.';
  if (!virtioDisks && !virtioCards)
    return 'The guest got no virtio drivers, so its disks and network cards are unchanged.';
  const [changed, kept] = virtioDisks ? ['disks', 'network cards'] : ['network cards', 'disks'];
  return `Its ${changed} are now virtio. The guest got no virtio driver for its ${kept}, so those are unchanged.`;
}
