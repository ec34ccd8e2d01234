// The network cards of a libvirt domain, its PCI and USB devices, and the devices that an import leaves out.

import { taggableRange, vlanRanges } from '../../model/network/vlan-ranges.ts';
import {
  deviceIds,
  type ForeignDevice,
  type ForeignNic,
  type Omissions,
  wholeNumber,
} from '../foreign-vm.ts';
import type { XmlNode } from '../xml.ts';
import { cardNamesOf } from './card-name.ts';
import { readFilter } from './filters.ts';

const knownNicElements = new Set([
  'mac',
  'source',
  'model',
  'target',
  'alias',
  'address',
  'acpi',
  'boot',
  'mtu',
  'vlan',
  'link',
  'filterref',
]);
/** Devices that are read elsewhere, or that every Holdfast guest has. */
const knownDevices = new Set([
  ...['emulator', 'disk', 'interface', 'controller', 'tpm', 'memballoon', 'rng'],
  ...['panic', 'audio'],
]);
const essentialDevices = new Map([
  ['hostdev', 'only PCI and USB devices can be passed'],
  ['filesystem', 'a VM with a folder of its host could not fail over'],
  ['shmem', 'memory cannot be shared'],
]);

export const nicLabel = (index: number): string => `net${index}`;

export function readNics(domain: XmlNode, omissions: Omissions): ForeignNic[] {
  const nameOf = cardNamesOf(domain);
  return domain.all('devices/interface').map((node, index) => {
    const label = nicLabel(index);
    const type = node.attribute('type') ?? 'ethernet';
    const bridge = node.value('source@bridge');
    const tags = node.all('vlan/tag');
    for (const child of node.children.filter(({ name }) => !knownNicElements.has(name))) {
      omissions.add(`${label}: <${child.name}>`);
    }
    const isTrunk = tags.length > 1 || node.value('vlan@trunk') === 'yes';
    const idOf = (tag?: XmlNode) => wholeNumber(`${label}: VLAN`, tag?.attribute('id'));
    const native = tags.find((tag) => !isTrunk || tag.attribute('nativeMode') === 'untagged');
    const tagged = tags.filter((tag) => tag !== native).map((tag) => idOf(tag) ?? 0);
    for (const id of tagged.filter((one) => taggableRange(one).length === 0))
      omissions.addEssential(`${label}: tagged VLAN ${id}`, 'a trunk carries VLANs 2 to 4094');
    const vlans = vlanRanges(tagged.map(String));
    const isUnbounded = isTrunk && native === undefined && vlans.length === 0;
    const isIsolated = node.value('port@isolated') === 'yes';
    const network = node.value('source@network') ?? bridge ?? node.value('source@dev') ?? type;
    return {
      label,
      network,
      isDisconnected: node.value('link@state') === 'down',
      restriction: isUnbounded ? 'trunk without VLANs' : isIsolated ? 'isolated port' : undefined,
      guestName: nameOf(node),
      mac: node.value('mac@address'),
      attachment: type === 'user' ? 'user' : network === bridge ? 'bridge' : undefined,
      model: node.value('model@type')?.replace(/^virtio.*/, 'virtio') ?? 'rtl8139',
      vlan: idOf(native),
      vlans: vlans.length > 0 ? vlans : undefined,
      mtu: wholeNumber(`${label}: MTU`, node.value('mtu@size')),
      ...readFilter(label, node.one('filterref'), omissions),
    };
  });
}

const isPassable = (node: XmlNode): boolean =>
  /^(pci|usb|mdev)$/.test(node.attribute('type') ?? '');

/** A `<hostdev>` has the label that libvirt gives it as its alias. */
export function readHostDevices(domain: XmlNode): ForeignDevice[] {
  const devices = domain.all('devices/hostdev').flatMap((node, index): ForeignDevice | [] => {
    if (!isPassable(node)) return [];
    const [label, type] = [`hostdev${index}`, node.attribute('type')];
    const bus = type === 'usb' ? 'usb' : 'pci';
    const ids = deviceIds(
      usbId(node.value('source/vendor@id')),
      usbId(node.value('source/product@id')),
    );
    const address = type === 'pci' ? pciAddress(node) : undefined;
    const detail = ids[0] ?? address ?? node.value('source/address@uuid') ?? detailOf(node);
    const item = [`${label}:`, type, detail].filter(Boolean).join(' ');
    const isOptional = node.value('source@startupPolicy') === 'optional';
    return { label, item, bus, ids, address, isOptional, isMediated: type === 'mdev' };
  });
  const cards = domain.all('devices/interface').flatMap((node, index): ForeignDevice | [] => {
    if (node.attribute('type') !== 'hostdev') return [];
    const label = nicLabel(index);
    return {
      label,
      item: `${label}: PCI passthrough`,
      bus: 'pci',
      address: pciAddress(node),
      isNic: true,
    };
  });
  return [...devices, ...cards];
}

/** libvirt reads these numbers as C does: hexadecimal only with `0x`, and octal with a leading zero. */
function hexOf(text: string | undefined, digits: number): string | undefined {
  if (text === undefined || !/^(0x[0-9a-f]{1,8}|0[0-7]{0,8}|[1-9]\d{0,8})$/i.test(text))
    return undefined;
  const value = /^0\d/.test(text) ? Number.parseInt(text, 8) : Number(text);
  return value.toString(16).padStart(digits, '0');
}

const usbId = (text: string | undefined): string | undefined => hexOf(text, 4);

function pciAddress(node: XmlNode): string | undefined {
  const part = (key: string, digits: number) =>
    hexOf(node.value(`source/address@${key}`) ?? '0', digits);
  const [domain, bus, slot, fn] = [
    part('domain', 4),
    part('bus', 2),
    part('slot', 2),
    part('function', 1),
  ];
  if (node.one('source/address') === undefined || !(domain && bus && slot && fn)) return undefined;
  return `${domain}:${bus}:${slot}.${fn}`;
}

export function reportOtherDevices(domain: XmlNode, omissions: Omissions): void {
  const firstSerial = domain.one('devices/serial');
  for (const node of domain.one('devices')?.children ?? []) {
    const { name } = node;
    const type = node.attribute('type');
    if (knownDevices.has(name) || (name === 'hostdev' && isPassable(node))) continue;
    if (name === 'input' && type !== 'passthrough' && type !== 'evdev') continue;
    if (node === firstSerial && type === 'pty') continue;
    if (name === 'console') {
      const target = node.value('target@type') ?? 'serial';
      if (target !== 'serial') omissions.add(`console ${target}`);
    } else if (name === 'watchdog') {
      const [model, action = 'reset'] = [node.value('@model'), node.value('@action')];
      if (model !== 'i6300esb' && model !== 'itco')
        omissions.add(`watchdog ${model}`, 'replaced by i6300esb');
      if (action !== 'reset') omissions.add(`watchdog action ${action}`);
    } else if (name === 'graphics') {
      if (type !== 'vnc') omissions.add(`graphics ${type}`, 'replaced by VNC');
    } else if (name === 'video') {
      const model = node.value('model@type') ?? 'vga';
      if (model !== 'vga') omissions.add(`video ${model}`, 'replaced by standard VGA');
    } else if (name === 'channel') {
      const target = node.value('target@name') ?? type;
      if (target !== 'org.qemu.guest_agent.0') omissions.add(`channel ${target}`);
    } else {
      const reason = essentialDevices.get(name);
      omissions.add(
        [name, type ?? node.attribute('model'), detailOf(node)].filter(Boolean).join(' '),
        reason,
        reason !== undefined || /nvdimm|pmem/.test(node.attribute('model') ?? ''),
      );
    }
  }
}

/** What tells one host device or folder from another. */
function detailOf(node: XmlNode): string | undefined {
  const parts = (paths: readonly string[]): string =>
    paths.flatMap((path) => node.value(path)?.replace(/^0x/, '') ?? []).join(':');
  return (
    parts(['source/vendor@id', 'source/product@id']) ||
    parts(['domain', 'bus', 'slot', 'function', 'device'].map((key) => `source/address@${key}`)) ||
    (node.value('source@dir') ?? node.value('source@path'))
  );
}
