// The PCI and USB devices of other products become requests for device pools.

import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { convertDefinition } from '../../../../src/import/convert.ts';

const pool = (name: string, bus: string, ...ids: string[]) => ({
  name,
  bus,
  devices: ids.map((one) => ({ vendor: one.slice(0, 4), product: one.slice(5) })),
});
const pools = [
  pool('gpu', 'pci', '10de:1c82'),
  pool('nics', 'pci', '8086:1572', '8086:10fb'),
  pool('dongle', 'usb', '0529:0001'),
  pool('serial-a', 'usb', '0403:6001'),
  pool('serial-b', 'usb', '0403:6001'),
];

function converted(text: string, devices = {}) {
  const destination = { hosts: [], pools };
  const { vm, omissions, unusedMappings } = convertDefinition(text, { destination, devices });
  const lost = omissions
    .filter(({ essential, item }) => essential && !item.includes('in the guest'))
    .map((it) => `${it.item}: ${it.reason}`);
  return { pci: vm.pci, usb: vm.usb, nics: vm.nics.length, lost, unusedMappings };
}

const proxmox = `ostype: l26
scsi0: local:100/vm-100-disk-0.qcow2
hostpci0: 01:00.0,pcie=1,x-vga=1
hostpci1: 0000:01:00.1
hostpci2: mapping=GPU
hostpci3: mapping=gpu,mdev=nvidia-63
usb0: host=0529:0001,usb3=1
usb1: 0x0403:0x6001
usb2: host=1-1.2
usb3: spice
`;

it('takes a pool by its name or by ids, and never by an address', () => {
  expect(converted(proxmox)).toMatchObject({
    pci: ['gpu'],
    usb: ['dongle'],
    lost: [
      expect.stringMatching(/^hostpci0.*an address names no pool.*--map-device hostpci0=POOL/),
      expect.stringMatching(/^hostpci3.*share of a device/),
      expect.stringMatching(/^usb1.*several pools.*serial-a, serial-b/),
      expect.stringMatching(/^usb2/),
    ],
  });
});

it('follows the mappings, and refuses a wrong one', () => {
  const devices = {
    '0000:01:00': 'gpu:optional',
    GPU: 'none',
    hostpci3: 'none',
    '0403:6001': 'serial-b',
    '1-1.2': 'serial-a',
    usb9: 'gpu',
  };
  expect(converted(proxmox, devices)).toMatchObject({
    pci: ['gpu:optional'],
    usb: ['dongle', 'serial-b', 'serial-a'],
    lost: [],
    unusedMappings: ['usb9'],
  });
  expect(() => converted(proxmox, { usb0: 'gpu' })).toThrow('there is no USB pool gpu');
  expect(() => converted(proxmox, { usb0: 'a b' })).toThrow('expected POOL');
});

it("reads libvirt's host devices, and passes a card only if it is mapped", () => {
  const pci = (fn: number) => `<source><address bus='0x06' slot='0' function='0x${fn}'/></source>`;
  const xml = `<domain><name>a</name><memory>1048576</memory><devices>
    <disk><source file='/a.raw'/><target dev='vda'/></disk>
    <hostdev type='pci'>${pci(0)}</hostdev><hostdev type='pci'>${pci(1)}</hostdev>
    <hostdev type='usb'><source startupPolicy='optional'><vendor id='0x529'/><product id='1'/></source></hostdev>
    <interface type='hostdev'>${pci(2)}</interface></devices></domain>`;
  expect(converted(xml)).toMatchObject({ pci: undefined, usb: ['dongle:optional'], nics: 1 });
  expect(converted(xml, { '06:00.0': 'gpu', net0: 'nics' })).toMatchObject({
    pci: ['gpu', 'nics'],
    nics: 0,
    lost: [expect.stringContaining('MAC address and VLAN')],
  });
});

it("reads VMware's static and dynamic devices", () => {
  const keys = {
    'config.version': '8',
    memSize: '1024',
    'scsi0:0.present': 'TRUE',
    'scsi0:0.fileName': 'a.vmdk',
    ...Object.fromEntries([0, 1, 2, 3].map((it) => [`pciPassthru${it}.present`, 'TRUE'])),
    'pciPassthru0.id': '00000:013:00.0',
    'pciPassthru0.vendorId': '0x10de',
    'pciPassthru0.deviceId': '0x1C82',
    'pciPassthru1.id': '00000:013:00.1',
    'pciPassthru2.allowedDevices': '0x10de:0x1c82',
    'pciPassthru3.allowedDevices': '0x8086:0x1572',
    'usb.autoConnect.device0': 'vid:0529 pid:0001 autoclean:1',
  };
  const vmx = Object.entries(keys)
    .map(([key, value]) => `${key} = "${value}"`)
    .join('\n');
  expect(converted(vmx)).toMatchObject({
    pci: ['gpu', 'gpu'],
    usb: ['dongle'],
    lost: [expect.stringContaining('pool nics has other kinds of devices too')],
  });
  expect(converted(vmx, { '0d:00.0': 'none' }).pci).toEqual(['gpu']);
});

/** The fixture with more items. */
function ovf(fixture: string, ...items: string[]): string {
  const text = readFileSync(new URL(`fixtures/${fixture}.ovf`, import.meta.url), 'utf8');
  return text.replace('</Item>', `</Item>${items.map((one) => `<Item>${one}</Item>`).join('')}`);
}

/** Without what the fixture loses by itself. */
function convertedOvf(fixture: string, items: string[], devices = {}) {
  const plain = converted(ovf(fixture));
  const { lost, nics, ...rest } = converted(ovf(fixture, ...items), devices);
  return { ...rest, nics: nics - plain.nics, lost: lost.filter((it) => !plain.lost.includes(it)) };
}

it("reads the devices of vSphere's OVF", () => {
  const device = (suffix: string, backing: Record<string, string>) =>
    `<rasd:ElementName>PCI device</rasd:ElementName><rasd:ResourceType>1</rasd:ResourceType>
    <rasd:ResourceSubType>vmware.pci.passthrough${suffix}</rasd:ResourceSubType>
    ${Object.entries(backing)
      .map(([key, value]) => `<vmw:Config vmw:key="backing.${key}" vmw:value="${value}"/>`)
      .join('')}`;
  const items = [
    device('', { id: '0000:1b:00.0', vendorId: '4318', deviceId: '1c82' }),
    device('', { id: '0000:1b:00.1', vendorId: '4318', deviceId: 'fb9' }),
    device('', { id: '0000:03:00.1', vendorId: '-32634', deviceId: '1572' }),
    device('-ah', { allowedDevice: '0x10de:0x1c82:s=0x15ad:t=0x7d0:r=0x0' }),
    device('-ah', { customLabel: 'NICs' }),
    device('-vmiop', { vgpu: 'grid_a100-8c' }),
    device('-dvx', {}),
    `<rasd:ElementName>SR-IOV 1</rasd:ElementName><rasd:ResourceType>10</rasd:ResourceType>
    <rasd:ResourceSubType>SriovEthernetCard</rasd:ResourceSubType>`,
  ];
  expect(convertedOvf('vmware', items)).toMatchObject({
    pci: ['gpu', 'gpu', 'nics'],
    nics: 1,
    lost: [
      expect.stringMatching(/^pcipassthru2: PCI device 8086:1572: pool nics has other kinds/),
      expect.stringMatching(/^pcipassthru5.*grid_a100-8c.*share of a device/),
      expect.stringContaining('--map-device pcipassthru6=POOL'),
      expect.stringMatching(/^SR-IOV 1.*virtual card.*--map-device 'SR-IOV 1=POOL'/),
    ],
  });
  const devices = { '1b:00.0': 'none', pcipassthru6: 'gpu:optional', 'SR-IOV 1': 'nics' };
  expect(convertedOvf('vmware', items, devices)).toMatchObject({
    pci: ['gpu', 'nics', 'gpu:optional', 'nics'],
    nics: 0,
    unusedMappings: [],
  });
});

it("reads the devices of oVirt's OVF, except those that only fill an IOMMU group", () => {
  const device = (type: string, name: string, params = '') =>
    `<rasd:ResourceType>0</rasd:ResourceType><Type>${type}</Type><Device>${name}</Device>
    <SpecParams>${params}</SpecParams>`;
  const items = [
    device('hostdev', 'pci_0000_00_01_0', '<iommuPlaceholder>true</iommuPlaceholder>'),
    device('hostdev', 'pci_0000_0a_00_0', '<iommuPlaceholder>false</iommuPlaceholder>'),
    device('hostdev', 'pci_0000_0a_00_1'),
    device('hostdev', 'usb_1_1_4'),
    device('hostdev', 'scsi_2_0_0_0'),
    device('mdev', 'vgpu', '<mdevType>nvidia-22</mdevType>'),
    `<rasd:Name>vf</rasd:Name><rasd:ResourceType>10</rasd:ResourceType>
    <rasd:ResourceSubType>5</rasd:ResourceSubType><rasd:Connection>lan</rasd:Connection>`,
  ];
  expect(convertedOvf('ovirt', items)).toMatchObject({
    pci: undefined,
    nics: 1,
    lost: [
      'hostdev scsi_2_0_0_0: only PCI and USB devices can be passed',
      expect.stringMatching(/^hostdev0: pci 0000:0a:00.0: .*--map-device hostdev0=POOL/),
      expect.stringMatching(/^hostdev2: usb 1-1.4/),
      expect.stringMatching(/^hostdev3: mdev nvidia-22.*share of a device/),
      expect.stringMatching(/^vf: PCI passthrough: it becomes a virtual card/),
    ],
  });
  const devices = { '0a:00.0': 'gpu', '1-1.4': 'dongle', vf: 'nics' };
  expect(convertedOvf('ovirt', items, devices)).toMatchObject({
    pci: ['gpu', 'nics'],
    usb: ['dongle'],
    nics: 0,
  });
});
