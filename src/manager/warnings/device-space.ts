// Warnings about devices that run out of space.

import { roundSize } from '../../model/quantities.ts';
import { type Warning, warning } from '../../model/warnings.ts';
import type { DeviceView } from '../../storage/api/storage.ts';

export function spaceWarnings(host: string, device: DeviceView): Warning[] {
  if (device.fill === 'ok') return [];
  const state = device.fill === 'full' ? 'full and takes no new objects' : 'nearly full';
  const text = `Device ${device.name} of ${host} is ${state}: ${roundSize(device.freeBytes)} free`;
  const fix = 'Add a device with `holdfast host add-device`, or remove VMs.';
  return [warning('device-full', text, fix)];
}
