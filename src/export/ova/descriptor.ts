// Writes the OVF descriptor of a VM (DMTF DSP0243, version 1.1). It names devices that VMware has and for which guests bring
// drivers, because most products that read an OVA know no virtio.

import { DOMImplementation, type Element, XMLSerializer } from '@xmldom/xmldom';
import { printableLines } from '../../model/text/printable.ts';
import { isBridged, type Nic } from '../../model/vm/nic.ts';
import { hardDisks, type VmSpec } from '../../model/vm/vm.ts';

export interface DescribedDisk {
  readonly name: string;
  readonly file: string;
  readonly capacityBytes: number;
}

type Attributes = Readonly<Record<string, string | number>>;
type Node = readonly [name: string, attributes: Attributes, ...content: (Node | string)[]];

const ovf = 'http://schemas.dmtf.org/ovf/envelope/1';
const cim = 'http://schemas.dmtf.org/wbem/wscim/1/cim-schema/2';
const namespaces = {
  xmlns: ovf,
  'xmlns:ovf': ovf,
  'xmlns:rasd': `${cim}/CIM_ResourceAllocationSettingData`,
  'xmlns:vssd': `${cim}/CIM_VirtualSystemSettingData`,
  'xmlns:vmw': 'http://www.vmware.com/schema/ovf',
};
const streamOptimized = 'http://www.vmware.com/interfaces/specifications/vmdk.html#streamOptimized';

/** The ids are those of CIM_OperatingSystem.OSType. */
const systems = {
  linux: { 'ovf:id': 101, 'vmw:osType': 'other4xLinux64Guest' },
  windows: { 'ovf:id': 1, 'vmw:osType': 'windows9Server64Guest' },
  other: { 'ovf:id': 102, 'vmw:osType': 'otherGuest64' },
};
const sata = { ResourceSubType: 'vmware.sata.ahci', ResourceType: 20 };
const scsi = { ResourceSubType: 'VirtualSCSI', ResourceType: 6 };
const scsiControllerUnit = 7;
/** The items of the disks and the cards follow those of the controller, the vCPUs and the memory. */
const firstDeviceId = 4;

const info = (text: string): Node => ['Info', {}, text];

export function descriptorOf(spec: VmSpec, disks: readonly DescribedDisk[]): string {
  const { name, nics = [], description, os = 'linux' } = spec;
  const networks = [...new Set(nics.map(networkName))];
  const system: Node[] = [
    info('A virtual machine'),
    ['Name', {}, name],
    ...(description
      ? [['AnnotationSection', {}, info('Notes'), ['Annotation', {}, description]] as const]
      : []),
    ['OperatingSystemSection', systems[os], info('The operating system')],
    ['VirtualHardwareSection', {}, info('The virtual hardware'), ...hardwareOf(spec, disks)],
    ...bootOrderOf(spec, disks),
  ];
  const sections: Node[] = [
    [
      'References',
      {},
      ...disks.map((one): Node => ['File', { 'ovf:id': `${one.name}-file`, 'ovf:href': one.file }]),
    ],
    ['DiskSection', {}, info('The virtual disks'), ...disks.map(diskNode)],
    [
      'NetworkSection',
      {},
      info('The networks'),
      ...networks.map((one): Node => ['Network', { 'ovf:name': one }, ['Description', {}, one]]),
    ],
    ['VirtualSystem', { 'ovf:id': name }, ...system],
  ];
  return xmlText(['Envelope', namespaces, ...sections]);
}

function diskNode({ name, capacityBytes }: DescribedDisk): Node {
  const size = { 'ovf:capacity': capacityBytes, 'ovf:capacityAllocationUnits': 'byte' };
  const file = { 'ovf:fileRef': `${name}-file`, 'ovf:format': streamOptimized };
  return ['Disk', { 'ovf:diskId': name, ...size, ...file }];
}

/** The OVA has no CD-ROM drives. */
function bootOrderOf(
  { bootOrder = [], nics = [] }: VmSpec,
  disks: readonly DescribedDisk[],
): Node[] {
  const devices = [...disks, ...nics].map(({ name }) => name);
  return bootOrder.flatMap((entry): Node[] => {
    const at = devices.indexOf(entry);
    if (at < 0 && entry !== 'disk' && entry !== 'net') return [];
    const type = entry.startsWith('disk') ? 'disk' : 'net';
    const device = at >= 0 && { 'vmw:instanceId': firstDeviceId + at };
    const attributes = { 'ovf:required': 'false', ...device, 'vmw:type': type };
    return [['vmw:BootOrderSection', attributes, info('A boot device')]];
  });
}

function networkName(nic: Nic): string {
  if (!isBridged(nic)) return 'NAT';
  return nic.privateNetwork ?? (nic.vlan === undefined ? nic.bridge : `${nic.bridge}.${nic.vlan}`);
}

function hardwareOf(spec: VmSpec, disks: readonly DescribedDisk[]): Node[] {
  const { cpus, memoryBytes, topology, nics = [], os = 'linux' } = spec;
  // All disks are on one controller, so that a reader keeps their order.
  const isSata = os !== 'linux' || hardDisks(spec.disks)[0]?.bus === 'sata';
  const cores = topology ? topology.cores * topology.threads : os === 'windows' ? cpus : 1;
  let lastId = 0;
  /** The schema wants the properties in the order of the alphabet. */
  function item(ElementName: string, properties: Attributes, ...extensions: Node[]): Node {
    const all = Object.entries({ ...properties, ElementName, InstanceID: ++lastId });
    const sorted = all.sort(([a], [b]) => (a < b ? -1 : 1));
    const nodes = sorted.map(([key, value]): Node => [`rasd:${key}`, {}, String(value)]);
    return ['Item', {}, ...nodes, ...extensions];
  }
  const config = (key: string, value: string): Node => [
    'vmw:Config',
    { 'ovf:required': 'false', 'vmw:key': key, 'vmw:value': value },
  ];
  return [
    [
      'System',
      {},
      ['vssd:ElementName', {}, 'Virtual Hardware Family'],
      ['vssd:InstanceID', {}, '0'],
      ['vssd:VirtualSystemType', {}, 'vmx-14'],
    ],
    item('disk controller', { Address: 0, ...(isSata ? sata : scsi) }),
    item('vCPUs', { AllocationUnits: 'hertz * 10^6', ResourceType: 3, VirtualQuantity: cpus }, [
      'vmw:CoresPerSocket',
      { 'ovf:required': 'false' },
      String(cores),
    ]),
    item('memory', {
      AllocationUnits: 'byte * 2^20',
      ResourceType: 4,
      VirtualQuantity: Math.ceil(memoryBytes / 2 ** 20),
    }),
    ...disks.map(({ name }, index) =>
      item(name, {
        AddressOnParent: isSata || index < scsiControllerUnit ? index : index + 1,
        HostResource: `ovf:/disk/${name}`,
        Parent: 1,
        ResourceType: 17,
      }),
    ),
    ...nics.map((nic) =>
      item(nic.name, {
        Address: nic.mac,
        AutomaticAllocation: 'true',
        Connection: networkName(nic),
        ResourceSubType: nic.model === 'virtio' && os === 'linux' ? 'VmxNet3' : 'E1000E',
        ResourceType: 10,
      }),
    ),
    config('firmware', spec.firmware === 'uefi' ? 'efi' : 'bios'),
    ...(spec.secureBoot ? [config('bootOptions.efiSecureBootEnabled', 'true')] : []),
  ];
}

function xmlText(root: Node): string {
  const document = new DOMImplementation().createDocument(null, '');
  // XML cannot hold most control characters.
  const legal = (text: string): string =>
    printableLines(text.toWellFormed()).replace(/[\ufffe\uffff]/g, '\ufffd');
  function element([name, attributes, ...content]: Node, indent: string): Element {
    const made = document.createElement(name);
    for (const [key, value] of Object.entries(attributes))
      made.setAttribute(key, legal(String(value)));
    for (const child of content) {
      const isText = typeof child === 'string';
      made.appendChild(document.createTextNode(isText ? legal(child) : `${indent}  `));
      if (!isText) made.appendChild(element(child, `${indent}  `));
    }
    if (typeof content.at(-1) === 'object') made.appendChild(document.createTextNode(indent));
    return made;
  }
  const xml = new XMLSerializer().serializeToString(element(root, '\n'));
  return `<?xml version="1.0" encoding="UTF-8"?>\n${xml}\n`;
}
