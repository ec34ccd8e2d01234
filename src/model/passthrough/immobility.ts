// A guest that asks for a PCI or USB device is tied to its host while it runs, because the device's state can be neither
// sent nor saved. An optional request counts too: the guest has the device, or may get it at any moment.

import { HoldfastError } from '../errors.ts';
import { action, advise, type Hint, option } from '../facts/action.ts';
import type { MemoryOperation } from '../operations/conflicts.ts';
import { busNames } from './pool.ts';
import { type DeviceRequest, type DeviceSettings, requestsOf } from './requests.ts';

type RunningSpec = DeviceSettings & { readonly name: string };

/** Such as `a PCI device from pool gpu`. */
export function requestText({ bus, pool }: DeviceRequest): string {
  return `a ${busNames[bus]} device from pool ${pool}`;
}

/** Such as `it has a PCI device from pool gpu`; null without devices. */
export function passedDevicesText(active: DeviceSettings): string | null {
  const [first, ...others] = requestsOf(active);
  if (first === undefined) return null;
  return `it has ${requestText(first)}${others.length === 0 ? '' : `, and ${others.length} more`}`;
}

/** Why the guest cannot have this operation, as a clause; null if it can. */
export function immobilityError(
  active: RunningSpec,
  operation: MemoryOperation,
): HoldfastError | null {
  const devices = passedDevicesText(active);
  if (devices === null) return null;
  const text = `${devices}, whose state cannot be ${operation === 'migration' ? 'migrated' : 'saved'}`;
  const unplug = action('PATCH /v1/vms/:vm', { vm: active.name, body: { usb: [] } });
  const instead = insteadOf(operation, active.name);
  const hint = active.pci?.length
    ? instead
    : advise`${instead} Or unplug its USB devices first: ${unplug}.`;
  return new HoldfastError('conflict', text, { hint });
}

function insteadOf(operation: MemoryOperation, vm: string): Hint {
  const stop = action('POST /v1/vms/:vm/stop', { vm });
  const start = `\`holdfast vm start ${vm} --on HOST\``;
  if (operation === 'memorySnapshot') return advise`Leave out ${option('memory', '`--memory`')}.`;
  if (operation === 'suspend') return advise`Stop it instead: ${stop}.`;
  return advise`To move it, run ${stop}, and then ${start}.`;
}
