// The names that imported cards keep. test/suites/card-names checks that Linux derives them.

import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { convertDefinition } from '../../../../src/import/convert.ts';

const fixture = (name) => readFileSync(new URL(`fixtures/${name}`, import.meta.url), 'utf8');
const vmx = (slots, os = 'debian12-64') =>
  `config.version = "8"\ndisplayName = "a"\nmemSize = "512"\nguestOS = "${os}"
scsi0:0.present = "TRUE"\nscsi0:0.fileName = "a.vmdk"
${slots.map((slot, at) => `ethernet${at}.present = "TRUE"\nethernet${at}.pciSlotNumber = "${slot}"\n`).join('')}`;
const proxmox = (cards, more = '') =>
  `ostype: l26\nscsi0: /a.raw\n${more}\n${cards.map((at) => `net${at}: virtio=52:54:00:00:00:0${at}\n`).join('')}`;
const q35 = 'machine: q35\nmeta: creation-qemu=10.0.2,ctime=1';
const at = (bus, slot, fn = 0) =>
  `<address type='pci' bus='${bus}' slot='${slot}' function='${fn}'/>`;
const libvirt = (machine, cards, controllers: string[] = []) =>
  `<domain><name>a</name><memory>524288</memory><os><type machine='${machine}'>hvm</type></os><devices>
  <disk type='file'><source file='/a.raw'/><target dev='vda' bus='virtio'/></disk>
  ${controllers.map((place, index) => `<controller type='pci' index='${index + 1}'>${place}</controller>`).join('')}
  ${cards.map((place) => `<interface type='user'>${place}</interface>`).join('')}</devices></domain>`;

/** Each card's name, or else the warning about it. */
function names(text, options = {}) {
  const { vm, networks, omissions } = convertDefinition(text, options);
  return networks.map(({ label }, index) => {
    const warning = omissions.find(
      ({ item, essential }) => essential && item.startsWith(label) && item.includes('in the guest'),
    );
    expect(warning === undefined).toBe('guestName' in vm.nics[index]);
    return vm.nics[index].guestName ?? `${warning.item}: ${warning.reason}`;
  });
}
const lost = (why) => expect.stringMatching(why);

it.each([
  [
    'VMware',
    vmx([192, 224, 256, 1184, 2208, 33]),
    ['ens192', 'ens224', 'ens256', 'ens161', 'ens162', 'ens33'],
  ],
  ['a VM that never ran', vmx([160, -1]), ['ens160', lost('does not tell it; .* enp33s0')]],
  ['a slot that is used twice', vmx([160, 160]), ['ens160', lost('another card')]],
  ['Windows', vmx([192], 'windows9srv-64'), [lost('static addresses')]],
  ["Proxmox's i440fx", proxmox([0, 2, 6]), ['ens18', 'ens20', lost('does not tell')]],
  ["Proxmox's q35", proxmox([0, 6], q35), ['enp6s18', 'enp7s1']],
  ['q35 with a fifth root port', proxmox([1], `${q35}\nhostpci4: 01:00,pcie=1`), ['enp7s19']],
  ['q35 from before QEMU 6.1', proxmox([0], 'machine: q35'), ['ens18']],
  ['q35 pinned to 5.2', proxmox([0], 'machine: pc-q35-5.2'), ['ens18']],
  ['q35 pinned to 9.2', proxmox([0], 'machine: pc-q35-9.2+pve1'), ['enp6s18']],
  [
    "libvirt's i440fx",
    libvirt('pc', [at(0, '0x0a'), at(0, 3, 1), "<acpi index='2'/>"]),
    ['ens10', lost('ens3f1'), lost('both that name and ens10')],
  ],
  [
    "libvirt's q35",
    libvirt('q35', [at(1, 0), at(14, 0), at(0, 3), '']),
    ['enp1s0', lost('enp14s0'), lost('enp0s3'), lost('does not tell')],
  ],
  [
    'a bridge that comes between two ports',
    libvirt('q35', [at(2, 0)], [at(0, 2), at(0, 2, 1), at(1, 0)]),
    ['enp3s0'],
  ],
  [
    'controllers in a circle',
    libvirt('q35', [at(2, 0)], [at(0, 2), at(3, 0), at(2, 0)]),
    [lost('does not tell')],
  ],
  ['oVirt', fixture('ovirt.ovf').replace('slot=0x03', 'slot=0x00, bus=0x02'), ['enp2s0']],
])('%s', (_, text, expected) => {
  expect(names(text)).toEqual(expected);
});

it('keeps the name of a card whose predecessor is left out', () => {
  expect(names(vmx([192, 224]), { networks: { ethernet0: 'none' } })).toEqual(['ens224']);
});

it("reads the slot from vSphere's OVF", () => {
  const slot = '<vmw:Config vmw:key="slotInfo.pciSlotNumber" vmw:value="160"/>';
  const text = fixture('vmware.ovf').replace('<rasd:Connection>', `${slot}$&`);
  expect(names(text.replace(/windows/gi, 'linux'))[0]).toBe('ens160');
});
