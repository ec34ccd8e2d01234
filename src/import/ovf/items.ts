// The devices of an OVF: items with a CIM resource type (DMTF DSP0243, section 8).

import { assertAtMost } from '../foreign-vm.ts';
import type { XmlNode } from '../xml.ts';

export const types = {
  cpu: 3,
  memory: 4,
  ide: 5,
  scsi: 6,
  nic: 10,
  cd: 15,
  dvd: 16,
  disk: 17,
  otherStorage: 20,
  logicalDisk: 31,
};

export const typeOf = (item: XmlNode | undefined): number => Number(item?.value('ResourceType'));
export const ofType = (items: readonly XmlNode[], ...wanted: number[]): XmlNode[] =>
  items.filter((item) => wanted.includes(typeOf(item)));
export const idOf = (item: XmlNode): string =>
  item.value('InstanceID') ?? item.value('InstanceId') ?? '';
export const titleOf = (item: XmlNode): string =>
  item.value('ElementName') ?? item.value('Name') ?? item.value('Caption') ?? `item ${idOf(item)}`;
export const isTrue = (text: string | undefined): boolean => /^(true|1)$/i.test(text ?? '');
export const isFalse = (text: string | undefined): boolean => /^(false|0)$/i.test(text ?? '');
export const appliesTo = (node: XmlNode, configuration: string): boolean =>
  node.value('@configuration')?.split(/\s+/).includes(configuration) ?? true;

export function itemsOf(hardware: XmlNode, configuration: string): XmlNode[] {
  const items = hardware.children.filter(
    (item) =>
      ['Item', 'StorageItem', 'EthernetPortItem'].includes(item.name) &&
      (item.value('@bound') ?? 'normal') === 'normal' &&
      appliesTo(item, configuration),
  );
  assertAtMost(items.length, 200, 'devices');
  const keyOf = (item: XmlNode): string => `${typeOf(item)} ${idOf(item)}`;
  const specific = new Set(items.filter((item) => item.value('@configuration')).map(keyOf));
  return items.filter(
    (item) => item.value('@configuration') !== undefined || !specific.has(keyOf(item)),
  );
}

export const parentOf = (item: XmlNode, items: readonly XmlNode[]): XmlNode | undefined =>
  items.find((one) => idOf(one) === item.value('Parent'));

/** The order in which the firmware finds devices. Kinds of controllers stay in the order of the descriptor. */
export function byAddress(devices: readonly XmlNode[], items: readonly XmlNode[]): XmlNode[] {
  const parents = devices.map((device) => parentOf(device, items));
  const kinds = parents.map((parent) => parent?.value('ResourceType'));
  return devices
    .map((device, index) => ({
      device,
      kind: kinds.indexOf(kinds[index]),
      bus: Number(parents[index]?.value('Address') ?? parents[index]?.value('BusNumber')) || 0,
      controller: items.findIndex((item) => item === parents[index]),
      unit: Number(device.value('AddressOnParent')) || 0,
    }))
    .sort(
      (a, b) => a.kind - b.kind || a.bus - b.bus || a.controller - b.controller || a.unit - b.unit,
    )
    .map(({ device }) => device);
}

export function controllerOf(disk: XmlNode, items: readonly XmlNode[]): string {
  const parent = parentOf(disk, items);
  const model = parent?.value('ResourceSubType') ?? 'unspecified';
  if (/virtio/i.test(model)) return /scsi/i.test(model) ? 'virtio-scsi' : 'virtio';
  if (typeOf(parent) === types.scsi || /sas/i.test(model)) return `SCSI (${model})`;
  if (/nvme/i.test(model)) return 'nvme';
  if (typeOf(parent) === types.ide) return 'ide';
  return typeOf(parent) === types.otherStorage ? 'sata' : model;
}
