// The many ways in which products write one thing: each is read to the same VM, and the notes say what has changed.

import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { convertDefinition } from '../../../../src/import/convert.ts';

const fixture = (name: string): string =>
  readFileSync(new URL(`fixtures/${name}`, import.meta.url), 'utf8');
const [ovirt, vmware] = [fixture('ovirt.ovf'), fixture('vmware.ovf')];

const notes = (text: string, vm?: string): string[] =>
  convertDefinition(text, { vm }).omissions.map(({ item }) => item);
const disk = (target: string): string =>
  `<disk><source file='/${target}'/><target dev='${target}'/></disk>`;
const domain = (name: string, devices = disk('vda')): string =>
  `<domain><name>${name}</name><memory>524288</memory><devices>${devices}</devices></domain>\n`;

it("reads oVirt's settings, with the boot disk first", () => {
  expect(convertDefinition(ovirt).vm).toEqual({
    name: 'books',
    description: 'Accounting',
    uuid: '0b1c6f0e-52c7-4f0a-9d55-3f6a1f6f7a10',
    cpus: 6,
    topology: { sockets: 2, cores: 3, threads: 1 },
    memoryBytes: 2 ** 30,
    balloon: true,
    smallSectors: true,
    firmware: 'uefi',
    secureBoot: true,
    removalLock: true,
    boot: 'disk',
    bootOrder: ['net', 'disk'],
    disks: [{ bus: 'scsi' }, {}],
    nics: [{ mac: '56:6f:00:00:00:01', model: 'virtio' }],
  });
  expect(notes(ovirt)).toEqual([
    'VmInit',
    'only: read-only',
    'nic1: its name in the guest',
    'certificates of secure boot',
    'nvram',
    'video qxl',
  ]);
  expect(() => convertDefinition(ovirt.replace('Type>3</Bios', 'Type>9</Bios'))).toThrow(
    'BiosType',
  );
});

it.each(['ovf:disk/vmdisk1', 'ovf://disk/vmdisk1', '/disk/vmdisk1', 'vmdisk1', 'file1'])(
  'finds a disk at %s',
  (name) => {
    expect(convertDefinition(vmware.replace('ovf:/disk/vmdisk1', name))).toEqual(
      convertDefinition(vmware),
    );
  },
);

const vmx = (more: string) =>
  `config.version = "8"\nvirtualHW.version = "19"\nmemSize = "64"\nscsi0:0.present = "TRUE"\nscsi0:0.fileName = "a.vmdk"\n${more}`;

it.each([
  [
    'OVF',
    vmware.replace('<rasd:Connection>', '<rasd:AutomaticAllocation>0</rasd:AutomaticAllocation>$&'),
  ],
  ['oVirt', ovirt.replace('Linked>true', 'Linked>false')],
  ['libvirt', domain('a', `${disk('vda')}<interface><link state='down'/></interface>`)],
  ['Proxmox', 'virtio0: /a\nnet0: virtio,link_down=1'],
  ['VMware', vmx('ethernet0.present = "TRUE"\nethernet0.startConnected = "FALSE"')],
])('leaves out a card that was disconnected in %s, unless the card itself is mapped', (_, text) => {
  const all = { '*': 'br0' };
  const { omissions, networks } = convertDefinition(text, { networks: all });
  const left = omissions.filter(({ item }) => item.endsWith('disconnected'));
  expect(left).toMatchObject([{ essential: true }]);
  const label = left[0].item.replace(': disconnected', '');
  expect(networks.map((card) => card.label)).not.toContain(label);
  const mapped = convertDefinition(text, { networks: { ...all, [label]: 'br1' } });
  expect(mapped.vm.nics.filter(({ bridge }) => bridge === 'br1')).toHaveLength(1);
});

it.each(["<port isolated='yes'/>", "<vlan trunk='yes'/>"])(
  'leaves out a card of libvirt with %s',
  (part) => {
    const text = domain('a', `${disk('vda')}<interface>${part}</interface>`);
    expect(convertDefinition(text, { networks: { '*': 'br0' } }).vm.nics).toEqual([]);
  },
);

it.each([
  ['Proxmox', 'virtio0: /a\nnet0: virtio,bridge=vmbr0,firewall=1'],
  ['libvirt', domain('a', `${disk('vda')}<interface><filterref filter='own'/></interface>`)],
])('closes a card that had a firewall in %s, unless its mapping says otherwise', (_, text) => {
  const firewallOf = (to: string) =>
    convertDefinition(text, { networks: { '*': to } }).vm.nics[0].firewall;
  expect(['br0', 'br0,vlan=2,firewall=web', 'br0,firewall=none'].map(firewallOf)).toEqual([
    {},
    { groups: ['web'] },
    undefined,
  ]);
});

it.each([
  ['virtio0', 'virtio0: /a,ro=1'],
  ['virtio0', 'virtio0: /a,snapshot=1'],
  ['vda', domain('a', disk('vda').replace('</disk>', '<readonly/></disk>'))],
  ['vda', domain('a', disk('vda').replace('</disk>', '<transient/></disk>'))],
  ['scsi0:0', vmx('scsi0:0.mode = "independent-nonpersistent"')],
])('copies a disk that the old VM never wrote to, and does not adopt it (%#)', (label, text) => {
  expect(convertDefinition(text).files).toMatchObject([{ label }]);
  for (const options of [{ adopt: true }, { disks: { [label]: 'ceph:fast/image' } }])
    expect(() => convertDefinition(text, options)).toThrow('never wrote to');
});

it('takes a capacity from a property, in the chosen size', () => {
  const sized = (values: string) =>
    convertDefinition(
      vmware
        .replace('capacity="1"', `capacity="\${app.size.1}"`)
        .replace(
          '<Name>',
          `<ProductSection class="app" instance="1"><Property key="size">${values}</Property></ProductSection>$&`,
        ),
    );
  const values = '<Value configuration="large" value="9"/><Value configuration="small" value="2"/>';
  expect(sized(values).vm.disks[1]?.sizeBytes).toBe(2 ** 31);
  expect(() => sized('')).toThrow('app.size.1, which has no default');
});

const collection = (content: string): string =>
  `<VirtualSystemCollection>${content}</VirtualSystemCollection>`;
const vApp = vmware.replace(/<VirtualSystem .*<\/VirtualSystem>/s, (system) => {
  const named = (name: string): string => system.replace('Büro (Mail)', name);
  return collection(named('web') + collection(named('db')));
});

it.each([
  ['a nested vApp', vApp],
  ['concatenated domains', `${domain('web')}<?xml version="1.0"?>${domain('db')}`],
])('takes one VM of %s only if it is chosen', (_, text) => {
  expect(() => convertDefinition(text)).toThrow('several VMs: web, db');
  expect(() => convertDefinition(text, { vm: 'mail' })).toThrow('no VM mail, only web, db');
  for (const vm of ['db', '2']) expect(convertDefinition(text, { vm }).vm.name).toBe('db');
  expect(notes(text, 'db')).toContain('VM web');
});

it('reads the last of the domains that virt-install prints', () => {
  const text = domain('web') + domain('web', disk('vdb'));
  expect(convertDefinition(text).files).toMatchObject([{ label: 'vdb' }]);
  expect(notes(text)).toContain('2 definitions of web');
});

it('sorts disks as libvirt does', () => {
  const { files } = convertDefinition(
    domain('a', ['vdaa', 'hdc', 'vdb', 'hda', 'vda'].map(disk).join('')),
  );
  expect(files.map(({ label }) => label)).toEqual(['vda', 'vdb', 'vdaa', 'hda', 'hdc']);
});

it.each([
  ['unit', '<Parent>3</Parent><AddressOnParent>1</AddressOnParent>'],
  ['controller', '<Parent>9</Parent>'],
])("sorts an OVF's disks by %s, and keeps the one that boots", (_, address) => {
  const second =
    '<Item><Address>1</Address><InstanceID>9</InstanceID><ResourceType>6</ResourceType></Item>';
  const { vm, files } = convertDefinition(
    vmware.replace('<rasd:Parent>3</rasd:Parent>', address).replace('<Item>', `${second}$&`),
  );
  expect([files[0]?.disk, vm.bootOrder]).toEqual(['disk1', ['disk1', 'disk']]);
});

it('names what is dropped, and nothing that is kept', () => {
  const config = 'virtio0: /a\nmachine: q35\nlocaltime: 1\nkvm: 1\nvga: std\nostype: ';
  expect(notes(`${config}win11`)).toEqual(['time zone of the clock']);
  expect(notes(`${config}l26\nefidisk0: /b`)).toEqual(['localtime: 1', 'efidisk0']);
  expect(notes(vmware.replace('<Disk ', '<Disk diskId="spare"/>$&'))).toContain('disk spare');
  expect(notes(vmware.replace('<rasd:Parent>3</rasd:Parent>', ''))).toContain(
    'vmdisk1: controller unspecified',
  );
});

it('does not take a whole file for a slice of it', () => {
  const sliced = disk('vda').replace('/>', "><slices><slice offset='512'/></slices></source>");
  expect(convertDefinition(domain('a', sliced)).files).toMatchObject([
    { path: null, source: 'a slice of /vda' },
  ]);
});

it('makes an empty disk of an item that has only a size', () => {
  const size =
    '<AllocationUnits>byte*1024*1024</AllocationUnits><VirtualQuantity>8</VirtualQuantity>';
  const text = vmware.replace(/<rasd:HostResource>.*vmdisk2.*/, size);
  expect(convertDefinition(text).vm.disks[1]?.sizeBytes).toBe(8 * 2 ** 20);
});

it("sorts an OVF's cards by address", () => {
  const card =
    '<Item><ElementName>second</ElementName><ResourceType>10</ResourceType><AddressOnParent>1</AddressOnParent></Item>';
  expect(convertDefinition(vmware.replace('<Item>', `${card}$&`)).networks[1]?.label).toBe(
    'second',
  );
});

it('adds up NUMA cells if a domain states no other memory', () => {
  const cells = "<cpu><numa><cell memory='1048576'/><cell memory='1' unit='GiB'/></numa></cpu>";
  expect(convertDefinition(domain('a').replace(/<memory>.*<\/memory>/, cells)).vm.memoryBytes).toBe(
    2 ** 31,
  );
});

it('keeps the VLANs of a trunk, unless its mapping or its firewall says otherwise', () => {
  const card = (text: string, to = 'br0') => {
    const [nic] = convertDefinition(text, { networks: { '*': to } }).vm.nics;
    return nic && [nic.vlan, nic.vlans];
  };
  const proxmox = (options: string) => `virtio0: /a\nnet0: virtio,bridge=vmbr0,${options}`;
  const libvirt = (tags: string) =>
    domain('a', `${disk('vda')}<interface><vlan trunk='yes'>${tags}</vlan></interface>`);
  expect(card(proxmox('trunks=1-10;20'))).toEqual([1, ['2-10', '20']]);
  expect(card(proxmox('tag=5,trunks=20'))).toEqual([5, ['20']]);
  expect(card(proxmox('tag=5,trunks=20'), 'br0,vlans=none')).toEqual([5, undefined]);
  expect(card(proxmox('tag=5'), 'br0,vlan=none,vlans=7,20-29')).toEqual([
    undefined,
    ['7', '20-29'],
  ]);
  expect(card(proxmox('trunks=20,firewall=1'))).toBeUndefined();
  expect(card(proxmox('trunks=20,firewall=1'), 'br0,firewall=none')).toEqual([1, ['20']]);
  expect(card(libvirt("<tag id='7'/>"))).toEqual([undefined, ['7']]);
  expect(card(libvirt("<tag id='7' nativeMode='untagged'/><tag id='9'/>"))).toEqual([7, ['9']]);
});

it("keeps Proxmox's backup=0 of a disk", () => {
  const text = 'name: db\nmemory: 512\nvirtio0: /a.raw,backup=1\nvirtio1: /b.raw,backup=0\n';
  expect(convertDefinition(text).vm.disks).toEqual([{}, { backup: false }]);
});
