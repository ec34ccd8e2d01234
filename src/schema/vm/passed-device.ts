// The schema of a host's PCI or USB device as the VM that uses it shows it.

import { Type } from 'typebox';
import { deviceBuses } from '../../model/passthrough/host-device.ts';
import { boolean, closed, field, text, textOrNull } from '../common.ts';

export const Bus = Type.Enum([...deviceBuses], { description: 'pci or usb' });

export const PassedDeviceSchema = closed({
  bus: field(Bus, 'The bus of the request.'),
  pool: text('The pool that it names.'),
  isOptional: boolean('Whether the VM starts without the device.'),
  address: textOrNull("The device's address on the VM's host. Null: the guest runs without one."),
  isPresent: boolean('False without a device, and while a USB device is pulled out.'),
});
