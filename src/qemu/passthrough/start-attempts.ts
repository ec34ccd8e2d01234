// Launches a guest with devices of the host. If QEMU refuses one, the same start goes on with another, or without it.

import { rbdDisksOf } from '../devices/rbd.ts';
import type { MachineLaunch } from '../machine-launch.ts';
import { passedHardware } from './guest-arguments.ts';
import type { HostPassthrough } from './host-passthrough.ts';
import { firstAssignments, usbPortsFor } from './live-usb.ts';

/** `attempt` must check the lease, and may reject only when none of its processes is left. */
export async function withDevices<Guest>(
  passthrough: HostPassthrough,
  launch: MachineLaunch,
  attempt: (launch: MachineLaunch) => Promise<Guest>,
): Promise<Guest> {
  const wanted = firstAssignments(launch);
  if (wanted.length === 0) return attempt(launch);
  const usbPorts = usbPortsFor(launch);
  // Ceph goes on listing a killed QEMU as a client, which would pass for the proof that it lists the new one.
  const mayRepeat = rbdDisksOf(launch).length === 0;
  const passedOver = new Set<string>();
  for (let assignments = await passthrough.allocate(launch, wanted); ;) {
    const passed = await passedHardware(passthrough.tree, assignments);
    try {
      return await attempt({ ...launch, passed, ...(usbPorts !== undefined && { usbPorts }) });
    } catch (error) {
      const refused = passthrough.refusedTo(launch.vm);
      // A slow start can outlast the time for which a device is set aside.
      if (!mayRepeat || refused.every(({ address }) => passedOver.has(address))) throw error;
      for (const { address } of refused) passedOver.add(address);
      const left = passthrough.giveUp(launch.vm, refused);
      assignments = await passthrough.allocate(launch, left).catch(() => Promise.reject(error));
    }
  }
}
