// The PCI and USB devices of other products become requests for device pools.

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
  const destination = { level: 4, hosts: [], pools };
  const { vm, omissions, unusedMappings } = convertDefinition(text, { destination, devices });
  const lost = omissions
    .filter(({ essential }) => essential)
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
