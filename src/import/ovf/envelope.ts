// Reads an OVF descriptor (DMTF DSP0243, versions 1 and 2). Devices are items with a CIM resource type.

import {
  assertAtMost,
  type Content,
  type ForeignDisk,
  type ForeignNic,
  type ForeignVm,
  invalid,
  type Omissions,
  wholeNumber,
} from '../foreign-vm.ts';
import type { XmlNode } from '../xml.ts';
import { contentAt, packageFiles, unitBytes } from './references.ts';
import { type VendorSettings, vendorSettings } from './vendors.ts';

const types = {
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
const knownSections = new Set([
  ...['Info', 'Name', 'OperatingSystemSection', 'VirtualHardwareSection', 'AnnotationSection'],
  ...['BootOrderSection', 'Machine', 'ProductSection'],
]);

const typeOf = (item: XmlNode | undefined): number => Number(item?.value('ResourceType'));
const titleOf = (item: XmlNode): string =>
  item.value('ElementName') ?? item.value('Caption') ?? `item ${item.value('InstanceID')}`;
const isTpm = (item: XmlNode): boolean => item.value('ResourceSubType') === 'vmware.vtpm';

export function readOvf(envelope: XmlNode, omissions: Omissions): ForeignVm {
  const system = systemOf(envelope);
  const hardware = system.one('VirtualHardwareSection');
  if (hardware === undefined) throw invalid('The OVF has no VirtualHardwareSection');
  const items = itemsOf(envelope, hardware, omissions);
  const ofType = (...wanted: number[]): XmlNode[] =>
    items.filter((item) => wanted.includes(typeOf(item)));
  const { adapters, bootOrder, ...vendor } = vendorSettings(system, hardware, omissions);
  const tpm = vendor.tpm || items.some(isTpm);
  if (tpm)
    omissions.addEssential(
      'TPM state',
      'an OVF has none, so the TPM is empty and cannot unseal keys',
    );
  reportOthers(system, items, omissions);
  assertAtMost(bootOrder.length, 50, 'boot devices');
  const files = packageFiles(envelope);
  const content = (item: XmlNode): Content =>
    contentAt(envelope, files, item.value('HostResource') ?? '');
  const diskItems = ofType(types.disk, types.logicalDisk);
  const cdroms = ofType(types.cd, types.dvd).flatMap((item) => {
    if (/\/(disk|file)\//.test(item.value('HostResource') ?? '')) return [content(item)];
    omissions.add(`CD-ROM drive ${titleOf(item)}`, 'it is empty');
    return [];
  });
  const labelOf = (id: string): string => {
    const item = items.find((one) => one.value('InstanceID') === id);
    if (item === undefined) return '';
    return item.value('HostResource') === undefined ? titleOf(item) : content(item).label;
  };
  const nics = ofType(types.nic).map((item, index) => readNic(item, adapters[index]));
  return {
    ...vendor,
    tpm,
    cdroms,
    nics,
    balloon: false,
    watchdog: false,
    os: osOf(system),
    name: system.value('Name') ?? system.attribute('id') ?? '',
    description: system.value('AnnotationSection/Annotation'),
    ...processorOf(ofType(types.cpu)[0]),
    memoryBytes: memoryOf(ofType(types.memory)[0]),
    disks: diskItems.map(
      (item): ForeignDisk => ({ ...content(item), controller: controllerOf(item, items) }),
    ),
    bootOrder: bootOrder.map((entry) =>
      typeof entry === 'string' ? entry : { label: labelOf(entry.label) },
    ),
  };
}

function systemOf(envelope: XmlNode): XmlNode {
  const [system, ...others] = [
    ...envelope.all('VirtualSystem'),
    ...envelope.all('VirtualSystemCollection/VirtualSystem'),
  ];
  if (system === undefined)
    throw invalid('The OVF has no VirtualSystem', 'Export the VM as OVF 1.0 or 2.0.');
  if (others.length === 0) return system;
  const names = [system, ...others].map((one) => one.attribute('id')).join(', ');
  throw invalid(`The OVF has several VMs: ${names}`, 'Export each VM by itself.');
}

/** An appliance may offer several sizes. The default one is taken. */
function itemsOf(envelope: XmlNode, hardware: XmlNode, omissions: Omissions): XmlNode[] {
  const sizes = envelope.all('DeploymentOptionSection/Configuration');
  const chosen =
    (sizes.find((one) => one.attribute('default') === 'true') ?? sizes[0])?.attribute('id') ?? '';
  for (const id of sizes.map((one) => one.attribute('id'))) {
    if (id !== chosen)
      omissions.add(`deployment option ${id}`, `the default, ${chosen}, is imported`);
  }
  const items = hardware.children.filter(
    (item) =>
      ['Item', 'StorageItem', 'EthernetPortItem'].includes(item.name) &&
      (item.value('@bound') ?? 'normal') === 'normal' &&
      (item.value('@configuration')?.split(/\s+/).includes(chosen) ?? true),
  );
  assertAtMost(items.length, 200, 'devices');
  const keyOf = (item: XmlNode): string => `${typeOf(item)} ${item.value('InstanceID')}`;
  const specific = new Set(items.filter((item) => item.value('@configuration')).map(keyOf));
  return items.filter(
    (item) => item.value('@configuration') !== undefined || !specific.has(keyOf(item)),
  );
}

function osOf(system: XmlNode): ForeignVm['os'] {
  const paths = ['@osType', '/OSType', '/Description'];
  const text = paths.map((path) => system.value(`OperatingSystemSection${path}`) ?? '').join(' ');
  if (/\bwin/i.test(text)) return 'windows';
  if (/linux|ubuntu|debian|centos|rhel|red ?hat|sles|suse|fedora|photon|coreos/i.test(text))
    return 'linux';
  return text.trim() === '' ? undefined : 'other';
}

function processorOf(item: XmlNode | undefined): Pick<ForeignVm, 'cpus' | 'topology'> {
  const cpus = wholeNumber('The number of CPUs', item?.value('VirtualQuantity')) ?? 1;
  const cores = wholeNumber('CoresPerSocket', item?.value('CoresPerSocket'));
  return { cpus, topology: cores ? { sockets: cpus / cores, cores, threads: 1 } : undefined };
}

function memoryOf(item: XmlNode | undefined): number {
  const quantity = wholeNumber('The memory size', item?.value('VirtualQuantity'));
  if (quantity === undefined) throw invalid('The OVF states no memory size');
  return quantity * unitBytes(item?.value('AllocationUnits') ?? 'byte * 2^20');
}

function controllerOf(disk: XmlNode, items: readonly XmlNode[]): string {
  const parent = items.find((item) => item.value('InstanceID') === disk.value('Parent'));
  const model = parent?.value('ResourceSubType') ?? 'unknown';
  if (/virtio/i.test(model)) return /scsi/i.test(model) ? 'virtio-scsi' : 'virtio';
  if (typeOf(parent) === types.scsi || /sas/i.test(model)) return `SCSI (${model})`;
  if (/nvme/i.test(model)) return 'nvme';
  return typeOf(parent) === types.otherStorage ? 'sata' : 'ide';
}

function readNic(
  item: XmlNode,
  adapter: VendorSettings['adapters'][number] | undefined,
): ForeignNic {
  return {
    label: titleOf(item),
    network: item.value('Connection') ?? titleOf(item),
    model: (item.value('ResourceSubType') ?? adapter?.model ?? 'e1000')
      .toLowerCase()
      .replace(/^virtio.*/, 'virtio'),
    mac: item.value('Address') ?? adapter?.mac,
  };
}

function reportOthers(system: XmlNode, items: readonly XmlNode[], omissions: Omissions): void {
  for (const { name } of system.children) if (!knownSections.has(name)) omissions.add(name);
  const keys = system.all('ProductSection/Property').map((one) => one.attribute('key'));
  if (keys.length > 0) {
    omissions.addEssential(
      `OVF properties ${keys.join(', ')}`,
      'the guest gets no OVF environment',
    );
  }
  for (const item of items) {
    if (Object.values(types).includes(typeOf(item)) || isTpm(item)) continue;
    const model = item.value('ResourceSubType');
    omissions.add(
      `${titleOf(item)}${model ? ` (${model})` : ''}`,
      undefined,
      /passthrough/i.test(model ?? ''),
    );
  }
}
