// An imported VM tries the disks that its old firmware has tried. If those are none, the import says so.

import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { convertDefinition } from '../../../../src/import/convert.ts';

const vmx = `config.version = "8"
displayName = "web"
memSize = "512"
ethernet0.present = "TRUE"
scsi0:0.present = "TRUE"
scsi0:0.fileName = "a.vmdk"
scsi0:1.present = "TRUE"
scsi0:1.fileName = "b.vmdk"
sata0:0.present = "TRUE"
sata0:0.fileName = "setup.iso"
`;

it.each([
  ['', '', 'disk cdrom'],
  ['ethernet0', '', 'nic0 disk cdrom'],
  ['CDROM', '', 'cdrom disk'],
  ['ethernet0', 'scsi0:1', 'nic0 disk1 disk cdrom'],
  ['', 'scsi0:1', 'disk1 disk cdrom'],
  ['hdd,ethernet0', 'scsi3:3', 'disk nic0 cdrom'],
])("VMware's default order follows the devices %j and the disks %j", (devices, disks, order) => {
  const { vm } = convertDefinition(`${vmx}bios.bootOrder="${devices}"\nbios.hddOrder="${disks}"`);
  expect(vm.bootOrder).toEqual(order.split(' '));
});

it("VMware's default order follows that of an OVF", () => {
  const ovf = readFileSync(new URL('fixtures/vmware.ovf', import.meta.url), 'utf8');
  const text = ovf.replace('vmw:instanceId="4" vmw:type="disk"', 'vmw:type="net"');
  expect(convertDefinition(text).vm.bootOrder).toEqual(['net', 'disk']);
});

it('keeps a complete order, and warns if it has no disk', () => {
  const converted = (order: string) =>
    convertDefinition(
      `name: web\nscsi0: /a.raw\nnet0: virtio=02:00:00:00:00:01\nboot: order=${order}`,
    );
  const warning = expect.objectContaining({ item: 'booting from a disk', essential: true });
  expect(converted('net0').vm.bootOrder).toEqual(['nic0']);
  expect(converted('net0').omissions).toContainEqual(warning);
  expect(converted('net0;scsi0').omissions).not.toContainEqual(warning);
});
