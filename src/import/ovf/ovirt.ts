// The OVF dialect of oVirt and Red Hat Virtualization, in an OVA or an export domain. It has no specification: the
// numbers are those of ovirt-engine's `OvfWriter`.

import { nameInQemu } from '../card-names.ts';
import {
  type BootEntry,
  type ForeignDisk,
  type ForeignNic,
  type ForeignVm,
  keyword,
  type Layer,
  type Omissions,
  wholeNumber,
} from '../foreign-vm.ts';
import type { XmlNode } from '../xml.ts';
import { isOvirtDevice, isPlaceholder, ovirtDevices, passedCard } from './host-devices.ts';
import { idOf, isFalse, isTrue, ofType, parentOf, titleOf, typeOf, types } from './items.ts';
import type { OvfSystem } from './system.ts';

const biosTypes = { i440fx: '0', q35: '1', uefi: '2', secureBoot: '3' };
/** The first is "rtl8139 or virtio", by the guest's drivers. */
const nicModels = ['rtl8139', 'rtl8139', 'e1000', 'virtio', 'spapr-vlan', 'passthrough', 'e1000e'];
const bootSequences = 'c dc n cdn cnd dcn dnc ncd ndc cd d cn dn nc nd'.split(' ');
const bootLetters: Readonly<Record<string, BootEntry>> = { c: 'disk', d: 'cdrom', n: 'net' };
const uuidPattern = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i;
/** Elements that are read, or that are the engine's bookkeeping. */
const knownElements =
  /^(Info|Name|Description|Comment|BiosType|DeleteProtected|CustomCpuName|UseHostCpu|DefaultBootSequence|default_boot_sequence|(OperatingSystem|VirtualHardware|Product|Snapshots)Section|\w*(Date|Id)|\w*Template\w*|Generation|Origin|Cluster\w+)$/;
const essentialElements = new Map([
  ['VmInit', 'a guest that takes its address from it needs `cloudInit` in a VM file'],
  ['IsStateless', "the guest's writes are kept"],
  ['kernel_url', 'the VM boots from its disk, which needs a boot loader'],
]);
/** Devices that are read, or that every Holdfast guest has. */
const knownDevices =
  /^(balloon|watchdog|tpm|rng|controller|console serial|video vga|graphics vnc)\b/;
const replacements = new Map([
  ['video', 'replaced by standard VGA'],
  ['graphics', 'replaced by VNC'],
]);

export function isOvirt({ node, items }: OvfSystem): boolean {
  return node.one('BiosType') !== undefined || items.some((item) => item.one('num_of_sockets'));
}

export function readOvirt(
  system: OvfSystem,
  omissions: Omissions,
): Omit<ForeignVm, 'name' | 'memoryBytes'> {
  const { node, items } = system;
  const has = (type: string): boolean => items.some((item) => item.value('Type') === type);
  const bios = keyword('BiosType', node.value('BiosType'), Object.values(biosTypes));
  const uefi = bios === biosTypes.uefi || bios === biosTypes.secureBoot;
  if (bios === undefined)
    omissions.add('firmware', 'the definition states none, so the VM gets BIOS on q35');
  if (bios === biosTypes.i440fx) omissions.add('machine type i440fx', 'replaced by q35');
  if (uefi) omissions.add('nvram', 'the VM gets new UEFI variables');
  reportSettings(node, omissions);
  reportDevices(items, omissions);
  const sequence = node.value('DefaultBootSequence') ?? node.value('default_boot_sequence');
  const ids = [node.value('@id'), node.value('OperatingSystemSection@id')];
  const nics = ofType(items, types.nic).map((item) => readNic(item, bios));
  const cards = nics.filter(({ model }) => model === 'passthrough');
  return {
    uuid: ids.find((id) => uuidPattern.test(id ?? '')),
    description: [node.value('Description'), node.value('Comment')].filter(Boolean).join('\n'),
    removalLock: isTrue(node.value('DeleteProtected')),
    template: node.one('TemplateType') !== undefined,
    ...processorOf(system),
    uefi,
    secureBoot: bios === biosTypes.secureBoot,
    tpm: has('tpm'),
    balloon: has('balloon'),
    watchdog: has('watchdog'),
    disks: readDisks(system, omissions),
    hasOrderedDisks: true,
    cdroms: [],
    nics,
    devices: [...ovirtDevices(items), ...cards.map(({ label }) => passedCard(label))],
    bootOrder: (bootSequences[Number(sequence)] ?? '')
      .split('')
      .flatMap((letter) => bootLetters[letter] ?? []),
  };
}

function processorOf({ node, items }: OvfSystem) {
  const [item] = ofType(items, types.cpu);
  const count = (key: string): number | undefined => wholeNumber(key, item?.value(key));
  const sockets = count('num_of_sockets') ?? 1;
  const cores = count('cpu_per_socket') ?? 1;
  const threads = count('threads_per_cpu') ?? 1;
  const [model, ...flags] = node.value('CustomCpuName')?.split(',', 200) ?? [];
  return {
    cpus: count('VirtualQuantity') ?? sockets * cores * threads,
    topology: { sockets, cores, threads },
    cpuModel: isTrue(node.value('UseHostCpu')) ? 'host' : model,
    cpuFlags: flags.map((flag) => flag.replace(/^(?![+-])/, '+')),
  };
}

/** Each volume is an item, whose parent is the volume of the snapshot before it. The boot disk comes first. */
function readDisks(system: OvfSystem, omissions: Omissions): ForeignDisk[] {
  const { items, references } = system;
  const volumes = ofType(items, types.disk);
  const parents = new Set(volumes.map((item) => item.value('Parent')));
  return volumes
    .filter((item) => !parents.has(idOf(item)))
    .map((item) => ({
      item,
      isBootable: isTrue(references.diskOf(item)?.value('@boot')),
      order: Number(item.value('BootOrder')) || Number.MAX_SAFE_INTEGER,
    }))
    .sort((a, b) => Number(b.isBootable) - Number(a.isBootable) || a.order - b.order)
    .map(({ item }) => readDisk(system, item, omissions));
}

function readDisk(system: OvfSystem, item: XmlNode, omissions: Omissions): ForeignDisk {
  const disk = system.references.diskOf(item);
  const content = system.references.contentOf(item, { mayHaveParent: true });
  const { label, location } = content;
  if (isFalse(item.value('IsPlugged')))
    omissions.addEssential(`${label}: deactivated`, 'a disk is always attached');
  const isReadOnly = isTrue(item.value('IsReadOnly')) || isTrue(disk?.value('@read-only'));
  if (isReadOnly) omissions.addEssential(`${label}: read-only`, 'the guest can write to the disk');
  if (isTrue(disk?.value('@shareable')))
    omissions.addEssential(`${label}: shareable`, 'a disk belongs to one VM');
  // An export domain has the volumes as they are, at DISK/VOLUME. An OVA has each disk converted to one qcow2 file.
  const folder = location.kind === 'member' ? /^([^/]+)\//.exec(location.name)?.[1] : undefined;
  return {
    ...content,
    isUnwritten:
      isReadOnly || isFalse(item.value('IsPlugged')) || isTrue(system.node.value('IsStateless')),
    controller: disk?.value('@disk-interface')?.toLowerCase().replace('_', '-') ?? 'unspecified',
    serial: uuidPattern.exec(folder ?? label)?.[0],
    ...(folder && { format: formatOf(disk), backing: layersBelow(system, item, folder) }),
  };
}

function formatOf(disk: XmlNode | undefined): string | undefined {
  const format = keyword('volume-format', disk?.value('@volume-format'), ['COW', 'RAW']);
  return format && (format === 'COW' ? 'qcow2' : 'raw');
}

/** A template's volume has no item, and is linked into the folder of each disk that is based on it. */
function layersBelow({ items, references }: OvfSystem, top: XmlNode, folder: string): Layer[] {
  const layers = new Map<string, Layer>();
  for (let item: XmlNode | undefined = top; item !== undefined;) {
    const id = item.value('Parent') ?? '';
    if (!/^[\w-]+$/.test(id) || /^[0-]+$/.test(id) || layers.has(id)) break;
    item = parentOf(item, items);
    layers.set(id, {
      location: { kind: 'member', name: `${folder}/${id}`, gzip: false },
      format: formatOf(item && references.diskOf(item)),
    });
  }
  return [...layers.values()];
}

function readNic(item: XmlNode, bios: string | undefined): ForeignNic {
  const label = titleOf(item);
  const network = item.value('Connection');
  const subtype = item.value('ResourceSubType') ?? 'unspecified';
  const model = nicModels[Number(subtype)] ?? subtype;
  // Such as {type=pci, slot=0x00, bus=0x01, domain=0x0000, function=0x0}.
  const part = (key: string): number =>
    Number(item.value('Address')?.match(`\\b${key}=(\\w+)`)?.[1]);
  const isQ35 = bios === undefined ? part('bus') > 0 : bios !== biosTypes.i440fx;
  return {
    label,
    model,
    network: network ?? label,
    mac: item.value('MACAddress'),
    guestName: nameInQemu(isQ35, part('bus'), part('slot')),
    isDisconnected:
      network === undefined || isFalse(item.value('Linked')) || isFalse(item.value('IsPlugged')),
  };
}

function reportSettings(system: XmlNode, omissions: Omissions): void {
  const others = new Set<string>();
  for (const { name, text, children } of system.children) {
    // The settings of VmInit are attributes.
    const isSet = name === 'VmInit' || children.length > 0 || (text !== '' && !isFalse(text));
    if (!isSet || knownElements.test(name)) continue;
    const reason = essentialElements.get(name);
    if (reason === undefined) others.add(name);
    else omissions.addEssential(name, reason);
  }
  omissions.addNames('oVirt settings', [...others]);
  for (const snapshot of system.all('SnapshotsSection/Snapshot')) {
    if (snapshot.value('Type') === 'ACTIVE') continue;
    const name = snapshot.value('Description') ?? snapshot.attribute('id');
    omissions.add(`snapshot ${name}`, 'only the current state is imported');
  }
}

function reportDevices(items: readonly XmlNode[], omissions: Omissions): void {
  for (const item of items) {
    if ([types.cpu, types.memory, types.disk, types.nic].includes(typeOf(item))) continue;
    if (isOvirtDevice(item) && !isPlaceholder(item)) continue;
    const type = item.value('Type') ?? titleOf(item);
    const name = `${type} ${item.value('Device') ?? ''}`.trim();
    if (typeOf(item) === types.cd) {
      const iso = item.value('SpecParams/path');
      omissions.add('CD-ROM drive', iso ? `${iso} is not in the package` : 'it is empty');
    } else if (isPlaceholder(item)) {
      omissions.add(name, 'it only shares an IOMMU group with a passed device');
    } else if (type === 'hostdev') {
      omissions.addEssential(name, 'only PCI and USB devices can be passed');
    } else if (!knownDevices.test(name) && item.value('UsbPolicy')?.toUpperCase() !== 'DISABLED') {
      omissions.add(name, replacements.get(type));
    }
  }
}
