// The PCI devices of a `.vmx` (DirectPath I/O, also its dynamic form), and the USB devices that it connects at its start.

import { deviceIds, type ForeignDevice } from '../foreign-vm.ts';
import type { Dictionary } from './dictionary.ts';

export function readHostDevices(keys: Dictionary): ForeignDevice[] {
  const usb = keys.unread.filter(
    ([key, value]) => /^usb[^.]*\.autoconnect\.device\d+$/.test(key) && value !== '',
  );
  return [
    ...keys.devices(/^pcipassthru\d+$/).map((label) => pciDevice(keys, label)),
    ...usb.map(([label]) => usbDevice(label, keys.word(label) ?? '')),
  ];
}

function pciDevice(keys: Dictionary, label: string): ForeignDevice {
  const get = (key: string): string | undefined => keys.word(`${label}.${key}`);
  const allowed = get('allowedDevices')?.split(/[,;\s]+/) ?? [];
  const ids = [
    ...deviceIds(get('vendorId'), get('deviceId')),
    ...allowed.flatMap((one) => deviceIds(one.split(':')[0], one.split(':')[1])),
  ];
  return {
    label,
    item: [`device ${label}`, get('vgpu') ?? ids[0]].filter(Boolean).join(' '),
    bus: 'pci',
    name: keys.get(`${label}.customLabel`),
    ids,
    address: pciAddress(get('id') ?? ''),
    isMediated: get('vgpu') !== undefined,
  };
}

/** ESXi writes `00000:013:00.0` in decimal. Its other forms are hexadecimal. */
function pciAddress(id: string): string | undefined {
  const [, domain = '0', bus, slot, fn] =
    /^(?:([0-9a-f]+):)?([0-9a-f]+):([0-9a-f]+)\.([0-7])$/.exec(id) ?? [];
  if (bus === undefined || slot === undefined) return undefined;
  const base = /^\d{5}:\d{3}:\d\d\./.test(id) ? 10 : 16;
  const hex = (text: string, digits: number) =>
    Number.parseInt(text, base).toString(16).padStart(digits, '0');
  return `${hex(domain, 4)}:${hex(bus, 2)}:${hex(slot, 2)}.${fn}`;
}

/** `vid:0529 pid:0001`, `0x0529:0x0001`, or only a path on the old host. */
function usbDevice(label: string, value: string): ForeignDevice {
  const named = (key: string) => new RegExp(`\\b${key}:(\\w+)`).exec(value)?.[1];
  const [, vendor = named('vid'), product = named('pid')] =
    /^((?:0x)?[0-9a-f]{1,4}):(\w+)/.exec(value) ?? [];
  const ids = deviceIds(vendor, product);
  return { label, item: ['USB device', label, ...ids].join(' '), bus: 'usb', ids };
}
