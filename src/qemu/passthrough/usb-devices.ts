// Reads USB devices from sysfs.

import type { DeviceIdentity } from '../../model/passthrough/host-device.ts';
import { printable } from '../../model/text/printable.ts';
import type { SystemTree } from './system-tree.ts';

export const usbFolder = (address: string): string => `/sys/bus/usb/devices/${address}`;

/** The path of a port. Root hubs and interfaces have other names. */
export const isUsbAddress = (name: string): boolean => /^\d+-\d+(\.\d+)*$/.test(name);

export interface UsbDevice extends Omit<DeviceIdentity, 'bus'> {
  /** Its folder below /sys/devices. */
  readonly path: string;
  /** Its node. The kernel gives it another each time that it is plugged in. */
  readonly node: string;
  /** What it calls itself; may be empty. */
  readonly name: string;
  readonly deviceClass: string;
  /** That of its first interface that has one. */
  readonly driver: string | null;
}

const classNames: Readonly<Record<string, string>> = {
  1: 'audio',
  2: 'communications',
  3: 'input',
  7: 'printer',
  8: 'storage',
  9: 'hub',
  11: 'smart-card',
  14: 'video',
  224: 'wireless',
};

/** Null if nothing is plugged in at this port. */
export async function nodeAt(tree: SystemTree, address: string): Promise<string | null> {
  const name = (await tree.properties(usbFolder(address)))?.get('DEVNAME');
  return name === undefined ? null : `/dev/${name}`;
}

export async function interfacesOf(tree: SystemTree, address: string): Promise<string[]> {
  const names = (await tree.names(usbFolder(address))) ?? [];
  return names.filter((name) => name.startsWith(`${address}:`));
}

/** `known`: the devices of an earlier scan. Their texts are not read again, because that waits for a busy device. */
export async function readUsbDevice(
  tree: SystemTree,
  address: string,
  known: readonly Pick<UsbDevice, 'node' | 'name' | 'serial' | 'address'>[],
): Promise<UsbDevice | null> {
  const path = await tree.resolved(usbFolder(address));
  const properties = path === null ? null : await tree.properties(path);
  if (path === null || properties?.has('DEVNAME') !== true) return null;
  const node = `/dev/${properties.get('DEVNAME')}`;
  const ids = (properties.get('PRODUCT') ?? '').split('/');
  const [vendor = '', product = ''] = ids.map((id) => id.padStart(4, '0'));
  const classes = [properties.get('TYPE')];
  let driver: string | null = null;
  for (const name of await interfacesOf(tree, address)) {
    const ofInterface = await tree.properties(`${path}/${name}`);
    classes.push(ofInterface?.get('INTERFACE'));
    driver ??= ofInterface?.get('DRIVER') ?? null;
  }
  const named = classes.map((type) => classNames[type?.split('/')[0] ?? '']);
  const deviceClass = named.find((name) => name !== undefined) ?? 'other';
  const before = known.find((one) => one.node === node && one.address === address);
  const { name, serial } = before ?? (await readTexts(tree, path));
  return {
    address,
    path,
    node,
    vendor,
    product,
    name,
    deviceClass,
    driver,
    ...(serial && { serial }),
  };
}

async function readTexts(
  tree: SystemTree,
  path: string,
): Promise<{ name: string; serial: string }> {
  const text = async (file: string) => printable((await tree.text(`${path}/${file}`)) ?? '');
  const name = `${await text('manufacturer')} ${await text('product')}`.trim();
  return { name, serial: await text('serial') };
}
