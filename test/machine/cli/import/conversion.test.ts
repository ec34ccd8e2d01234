// Definitions of other products become requests. The libvirt files are real; the others follow their documentation.

import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { assertMapped } from '../../../../src/cli/import/source.ts';
import { type Conversion, convertDefinition } from '../../../../src/import/convert.ts';
import { served } from '../served-cluster.ts';

const fixture = (name: string): string =>
  readFileSync(new URL(`fixtures/${name}`, import.meta.url), 'utf8');
const windows = fixture('libvirt-windows11.xml');
const debian = fixture('libvirt-debian-running.xml');
const proxmox = fixture('proxmox-windows.conf');
const vmware = fixture('vmware.ovf');

const items = ({ omissions }: Conversion, essential: boolean): string[] =>
  omissions.filter((one) => one.essential === essential).map(({ item }) => item);
const paths = ({ files }: Conversion) =>
  Object.fromEntries(files.map(({ disk, path }) => [disk, path]));

it('keeps all that a Windows guest of libvirt needs', () => {
  const conversion = convertDefinition(windows);
  expect(conversion.vm).toEqual({
    name: 'win',
    smallSectors: true,
    os: 'windows',
    uuid: '32d72666-b87b-4b82-84cb-8d7b93f7f183',
    cpus: 2,
    cpuModel: 'qemu64',
    memoryBytes: 4 * 2 ** 30,
    balloon: true,
    firmware: 'uefi',
    secureBoot: true,
    tpm: true,
    boot: 'disk',
    bootOrder: ['disk'],
    disks: [{ bus: 'sata' }],
    nics: [{ bridge: 'br0', mac: '52:54:00:8f:65:ba', model: 'e1000e' }],
  });
  expect(paths(conversion)).toEqual({
    disk0: '/var/lib/libvirt/images/win.qcow2',
    efivars: '/var/lib/libvirt/qemu/nvram/win_VARS.fd',
    tpm: '/var/lib/libvirt/swtpm/32d72666-b87b-4b82-84cb-8d7b93f7f183/tpm2/tpm2-00.permall',
  });
  const always = ['net0: settings in the guest', 'time zone of the clock'];
  expect(items(conversion, true)).toEqual(always);
  // A VM that has run has UEFI variables, and then its TPM has state too.
  expect(items(convertDefinition(windows, { absent: ['nvram', 'tpm'] }), true)).toEqual([
    ...always,
    'certificates of secure boot',
  ]);
  expect(items(convertDefinition(windows, { absent: ['tpm'] }), true)).toEqual(['tpm', ...always]);
});

it('maps an RBD image in a namespace only by its pool and namespace', () => {
  const disk = `<disk type='network'><source protocol='rbd' name='vms/blue/data'/><target dev='vdz'/></disk></devices>`;
  const converted = (disks: Record<string, string>) =>
    convertDefinition(debian.replace('</devices>', disk), { disks });
  expect(() => assertMapped(converted({ vms: 'ceph:fast' }))).toThrow('vms/blue=ceph:STORAGE');
  const { disks } = converted({ 'vms/blue': 'ceph:blue' }).vm;
  expect(disks[1]).toMatchObject({ storage: 'blue', image: 'data' });
});

it("reads libvirt's boot order by device, its networks and RBD images, and names what it leaves out", () => {
  const devices = `<disk type='network'><source protocol='rbd' name='pool/data'/><target dev='hda' bus='ide'/>
      <boot order='2'/><shareable/><iotune><total_iops_sec>50</total_iops_sec></iotune></disk>
    <interface type='network'><source network='default'/><boot order='1'/></interface>
    <hostdev type='usb'><source><vendor id='0x1234'/><product id='0xbeef'/></source></hostdev>
    <sound model='ich9'/></devices><unheard-of/>`;
  const disks = {
    pool: 'ceph:fast',
    '/var/lib': '/wrong',
    '/var/lib/libvirt/images/': '/mnt',
    '/var/li': '/x',
  };
  const conversion = convertDefinition(debian.replace('</devices>', devices), { disks });
  expect(conversion.vm.bootOrder).toEqual(['nic1', 'disk1']);
  expect(conversion.vm.disks).toEqual([
    {},
    { storage: 'fast', image: 'data', bus: 'sata', limits: { iops: 50 } },
  ]);
  expect(conversion.files).toMatchObject([
    { path: '/mnt/deb.qcow2', backingFiles: ['/mnt/debian-base.qcow2'] },
  ]);
  expect(conversion.networks.map(({ attached }) => attached)).toEqual([true, false]);
  expect(conversion.unusedMappings).toEqual(['/var/lib', '/var/li']);
  expect(items(conversion, true)).toEqual([
    'hda: <shareable>',
    'hostdev0: usb 1234:beef',
    'net1: its name in the guest',
  ]);
  expect(items(conversion, false)).toEqual(
    expect.arrayContaining(['sound ich9', '<unheard-of>', 'net1: MAC address']),
  );
});

it('reads the current state of a Proxmox VM, not its snapshots or pending changes', () => {
  const conversion = convertDefinition(proxmox, {
    disks: { rbd: 'ceph:fast' },
    networks: { vmbr0: 'br0', '*': 'br1,vlan=7' },
  });
  expect(conversion.vm).toEqual({
    name: 'files',
    smallSectors: true,
    description: 'File server: Köln\nsecond line',
    tags: ['prod', 'win'],
    os: 'windows',
    uuid: '6c305acb-a6b6-4cdd-a431-129be2dda0cf',
    memoryBytes: 8 * 2 ** 30,
    cpus: 4,
    topology: { sockets: 2, cores: 2, threads: 1 },
    cpuModel: 'x86-64-v2-AES',
    cpuFlags: ['+pcid'],
    firmware: 'uefi',
    secureBoot: true,
    tpm: true,
    balloon: true,
    boot: 'disk',
    bootOrder: ['disk0', 'nic0'],
    disks: [
      { bus: 'scsi', serial: 'SYS1', limits: { readBandwidth: 1.5 * 2 ** 20 } },
      { bus: 'scsi', storage: 'fast', image: 'vm-100-disk-4' },
    ],
    nics: [
      { bridge: 'br0', vlan: 20, firewall: {}, mac: 'bc:24:11:0a:0b:0c', model: 'virtio' },
      { bridge: 'br1', vlan: 7, mac: 'bc:24:11:0a:0b:0d', model: 'e1000e', mtu: 9000 },
    ],
  });
  expect(paths(conversion)).toEqual({
    disk0: '/mnt/pve/nas/images/100/vm-100-disk-1.qcow2',
    cdrom: '/var/lib/vz/template/iso/virtio-win.iso',
    efivars: '/dev/pve/vm-100-disk-0',
    tpm: '/dev/pve/vm-100-disk-2',
  });
  expect(conversion.files[0].backingFiles).toEqual(['/mnt/pve/nas/images/90/base-90-disk-0.qcow2']);
  expect(items(conversion, true)).toEqual([
    'hostpci0: 0000:01:00,pcie=1',
    'net0: settings in the guest',
    'net1: settings in the guest',
    'time zone of the clock',
    'state of the data disks',
    "net0: rules of Proxmox's firewall",
  ]);
  expect(items(conversion, false)).toEqual(
    expect.arrayContaining(['snapshot before-update', 'pending changes (memory)', 'cipassword']),
  );
  expect(JSON.stringify(conversion)).not.toContain('secret');
});

it('keeps a named CPU model and each flag only if every host has it', () => {
  const definition = debian.replace('>qemu64<', '>Haswell-v4<');
  const host = (models: string[], flags: string[]) => ({
    capabilities: { cpuModels: [], cpu: { models, flags, missingFlags: [] } },
  });
  const newer = host(['Haswell-v4'], ['hypervisor', 'lahf-lm']);
  const cpuOn = (...hosts: object[]) => {
    const { vm } = convertDefinition(definition, { destination: { hosts } });
    return [vm.cpuModel, vm.cpuFlags];
  };
  expect(cpuOn(newer)).toEqual(['Haswell-v4', ['+hypervisor', '+lahf-lm']]);
  expect(cpuOn(newer, host([], ['lahf-lm']))).toEqual([undefined, ['+lahf-lm']]);
});

it('answers a long definition, which another thread converts, like a short one', async () => {
  const { send } = await served();
  const replyTo = async (definition: string) =>
    JSON.parse((await send('POST /v1/conversions', JSON.stringify({ definition }))).body);
  const padding = `<!--${'x'.repeat(100_000)}-->`;
  for (const definition of [debian, '<other/>'])
    expect(await replyTo(definition + padding)).toEqual(await replyTo(definition));
});

it('reads the default size of an OVF from VMware, through the API too', async () => {
  const { send } = await served();
  const payload = { definition: vmware, networks: { 'VM Network': 'br0' } };
  const reply = await send('POST /v1/conversions', JSON.stringify(payload));
  const conversion: Conversion = JSON.parse(reply.body);
  expect(conversion.vm).toEqual({
    name: 'Buro-Mail',
    smallSectors: true,
    memoryBytes: 2 ** 29,
    firmware: 'uefi',
    secureBoot: true,

    cpus: 4,
    topology: { sockets: 2, cores: 2, threads: 1 },
    boot: 'disk',
    bootOrder: ['disk0', 'disk'],
    disks: [{ bus: 'sata' }, { bus: 'sata', sizeBytes: 2 ** 30 }],
    nics: [{ bridge: 'br0', mac: '00:50:56:aa:bb:cc', model: 'e1000e' }],
  });
  expect(conversion.files).toMatchObject([
    { path: 'disk1.vmdk', inPackage: true, sizeBytes: 4 * 2 ** 20 },
  ]);
  expect(items(conversion, false)).toContain('VMCI device');
  // Windows has no driver for virtio-scsi.
  expect(convertDefinition(vmware.replace('debian11', 'windows9')).vm.disks[0].bus).toBe('sata');
});

it("takes the UUID and the MAC address from VirtualBox's own section", () => {
  const machine = `<Machine uuid="{68383d3a-9a23-4789-a580-4f0a79437fd6}"><Hardware><Network>
    <Adapter slot="0" MACAddress="080027000000"/><Adapter slot="1" enabled="true" MACAddress="080027AABBCC"/>
    </Network></Hardware></Machine></VirtualSystem>`;
  const text = vmware.replace(/<rasd:Address>.*/, '').replace('</VirtualSystem>', machine);
  expect(convertDefinition(text).vm).toMatchObject({
    uuid: '68383d3a-9a23-4789-a580-4f0a79437fd6',
    nics: [{ mac: '08:00:27:aa:bb:cc' }],
  });
});

it.each([
  ['external entities', `<!DOCTYPE d [<!ENTITY x SYSTEM "entity.txt">]>${windows}`],
  ['not well-formed near line', windows.slice(0, 3000)],
  ['more than 500 namespace', `<domain>${'<a xmlns:p="u">'.repeat(600)}`],
  ['architecture is aarch64', windows.replace("arch='x86_64'", "arch='aarch64'")],
  ['unknown unit pages', windows.replace("unit='KiB'", "unit='pages'")],
  ['"%2e%2e/disk1.vmdk", which is outside', vmware.replace('"disk1', '"%2e%2e/disk1')],
  ['"/disk1.vmdk", which is outside', vmware.replace('"disk1', '"/disk1')],
  ['"file:disk1.vmdk", which is outside', vmware.replace('"disk1', '"file:disk1')],
  ['uses file file1, and does not define it', vmware.replace('id="file1"', 'id="other"')],
  ['expected a volume', proxmox.replace('nas:90', 'nas:../90')],
  ['memory is given twice', `memory: 1\n${proxmox}`],
  ['bios: expected seabios or ovmf', proxmox.replace('ovmf', 'OVMF')],
  ['a container', 'ostype: debian\nrootfs: local:subvol-100-disk-0'],
  ["Expected libvirt's", 'name: web\nmemory: 1GiB\n'],
])('refuses a definition: %s', (message, text) => {
  expect(() => convertDefinition(text)).toThrow(message);
});

it("turns libvirt's filters into address filters, and names those that it cannot", () => {
  const converted = (name: string, parameters = '') => {
    const filter = `<filterref filter='${name}'>${parameters}</filterref></interface>`;
    const conversion = convertDefinition(windows.replace('</interface>', filter), {
      networks: { '*': 'br0' },
    });
    const [{ filter: kind, addresses } = {}] = conversion.vm.nics;
    return [
      kind,
      addresses,
      items(conversion, true).filter((item) => item.includes('filter')).length,
    ];
  };
  const ip = "<parameter name='IP' value='10.0.0.1'/>";
  expect(converted('clean-traffic', ip)).toEqual(['ip', ['10.0.0.1'], 0]);
  expect(converted('clean-traffic')).toEqual(['ip', [], 1]);
  expect(converted('no-mac-spoofing', ip)).toEqual(['mac', undefined, 0]);
  expect(converted('own-rules')).toEqual(['mac', undefined, 1]);
});
