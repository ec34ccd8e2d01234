// The keys `hostpciN` and `usbN` of a Proxmox VM.

import { deviceIds, type ForeignDevice, type Omissions } from '../foreign-vm.ts';
import { isOn, type ProxmoxConfig, properties } from './config.ts';

export const hostDeviceKey = /^(hostpci|usb)\d+$/;

export function readHostDevices(
  keys: ProxmoxConfig['current'],
  omissions: Omissions,
): ForeignDevice[] {
  const labels = [...keys.keys()].filter((key) => hostDeviceKey.test(key));
  return labels.sort(new Intl.Collator('en', { numeric: true }).compare).flatMap((label) => {
    const item = `${label}: ${keys.get(label)}`;
    const options = properties(keys.get(label), 'host');
    const host = options.get('host')?.toLowerCase() ?? '';
    const device = { label, item, name: options.get('mapping') };
    if (label.startsWith('hostpci')) return pciDevice(device, host, options, omissions);
    if (host === 'spice') {
      omissions.add(item);
      return [];
    }
    const [vendor, product] = host.split(':');
    const address = /^\d+-[\d.]+$/.test(host) ? host : undefined;
    return { ...device, bus: 'usb', ids: deviceIds(vendor, product), address };
  });
}

/** `vendor-id` and `device-id` are what the guest is told, so they do not name the device. */
function pciDevice(
  device: Pick<ForeignDevice, 'label' | 'item' | 'name'>,
  host: string,
  options: ReadonlyMap<string, string>,
  omissions: Omissions,
): ForeignDevice {
  for (const [key, value] of options) {
    const isSet =
      key === 'x-vga' || key === 'legacy-igd' ? isOn(value) : /^romfile$|-id$/.test(key);
    if (isSet) omissions.add(`${device.label}: ${key}=${value}`);
  }
  const [first = '', ...others] = host
    .split(';')
    .map((one) => one.trim().replace(/^(?=..:..(\..)?$)/, '0000:'));
  const card = (address: string): string => address.replace(/\..$/, '');
  for (const other of others.filter((one) => one !== '' && card(one) !== card(first)))
    omissions.addEssential(`${device.label}: ${other}`, 'it is another card; see `vm set --pci`');
  return { ...device, bus: 'pci', address: first || undefined, isMediated: options.has('mdev') };
}
