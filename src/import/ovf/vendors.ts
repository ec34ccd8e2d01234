// What the OVF standard leaves to its extensions: VMware's `vmw:Config` and VirtualBox's `vbox:Machine`.

import { type BootEntry, type ForeignVm, keyword, type Omissions } from '../foreign-vm.ts';
import { vmwareTable } from '../smbios-uuid.ts';
import type { XmlNode } from '../xml.ts';

/** A label in `bootOrder` is the InstanceID of an item. */
export interface VendorSettings
  extends Pick<ForeignVm, 'uuid' | 'smbios' | 'uefi' | 'secureBoot' | 'tpm' | 'bootOrder'> {
  /** In the order of the cards. */
  readonly adapters: readonly {
    readonly mac: string | undefined;
    readonly model: string | undefined;
    readonly isDisconnected: boolean;
  }[];
}

const bootNames = new Map<string | undefined, BootEntry>([
  ['disk', 'disk'],
  ['harddisk', 'disk'],
  ['cdrom', 'cdrom'],
  ['dvd', 'cdrom'],
  ['net', 'net'],
  ['ethernet', 'net'],
  ['network', 'net'],
]);
const bootKind = (name: string | undefined) => bootNames.get(name?.toLowerCase()) ?? [];

export function vendorSettings(
  system: XmlNode,
  hardware: XmlNode,
  omissions: Omissions,
): VendorSettings {
  const machine = system.one('Machine');
  return machine === undefined
    ? vmware(system, hardware, omissions)
    : virtualBox(machine, omissions);
}

function vmware(system: XmlNode, hardware: XmlNode, omissions: Omissions): VendorSettings {
  const nodes = [...hardware.all('Config'), ...hardware.all('ExtraConfig')];
  const config = new Map(
    nodes.map((node) => [node.attribute('key') ?? '', node.attribute('value') ?? '']),
  );
  const take = (key: string): string | undefined => {
    const value = config.get(key)?.toLowerCase();
    config.delete(key);
    return value;
  };
  const uefi = keyword('firmware', take('firmware'), ['bios', 'efi']) === 'efi';
  const secureBoot = [
    take('bootOptions.efiSecureBootEnabled'),
    take('uefi.secureBoot.enabled'),
  ].includes('true');
  const uuid = take('uuid');
  const wants27 = take('acpi.smbiosVersion2.7');
  const smbios = vmwareTable({
    hardwareVersion: hardwareVersionOf(hardware),
    uefi,
    wants27: wants27 === undefined ? undefined : ['true', 'yes', '1'].includes(wants27),
  });
  if (take('nvram') !== undefined && uefi)
    omissions.add('nvram', "VMware's UEFI variables do not fit OVMF");
  const others = [...config]
    .filter(([, value]) => value.toLowerCase() !== 'false')
    .map(([key]) => key);
  omissions.addNames('VMware settings', others);
  const order = system.all('BootOrderSection').flatMap((one) => {
    const label = one.value('@instanceId');
    return label === undefined ? bootKind(one.attribute('type')) : { label };
  });
  return {
    uefi,
    uuid,
    smbios,
    secureBoot: uefi && secureBoot,
    tpm: false,
    adapters: [],
    // VMware's firmware goes on with its default order after the list.
    bootOrder: order.length === 0 ? [] : [...order, 'disk', 'cdrom'],
  };
}

/** Of several, such as `vmx-10 vmx-13`, VMware deploys the newest. */
function hardwareVersionOf(hardware: XmlNode): number | undefined {
  const versions = hardware.value('System/VirtualSystemType')?.match(/(?<=vmx-)\d+/gi);
  return versions?.map(Number).reduce((one, other) => Math.max(one, other));
}

function virtualBox(machine: XmlNode, omissions: Omissions): VendorSettings {
  const uefi = machine.value('Hardware/Firmware@type')?.startsWith('EFI') === true;
  if (uefi) omissions.add('nvram', "VirtualBox's UEFI variables do not fit OVMF");
  const position = (node: XmlNode): number => Number(node.attribute('position'));
  const order = machine.all('Hardware/Boot/Order').sort((a, b) => position(a) - position(b));
  const adapters = machine
    .all('Hardware/Network/Adapter')
    .filter((one) => one.attribute('enabled') === 'true');
  if (adapters.some((one) => one.one('NAT/Forwarding')))
    omissions.add('forwarded ports', 'add them with `vm set`');
  for (const folder of machine.all('Hardware/SharedFolders/SharedFolder')) {
    omissions.addEssential(`shared folder ${folder.attribute('name')}`);
  }
  const isLittleEndian = ['BIOS', 'Firmware'].some(
    (parent) => machine.value(`Hardware/${parent}/SmbiosUuidLittleEndian@enabled`) === 'true',
  );
  return {
    uuid: machine.value('Hardware@uuid') ?? machine.attribute('uuid'),
    smbios: { version: 2.5, isLittleEndian },
    uefi,
    secureBoot: false,
    tpm: (machine.value('Hardware/TrustedPlatformModule@type') ?? 'None') !== 'None',
    bootOrder: order.flatMap((one) => bootKind(one.attribute('device'))),
    adapters: adapters.map((one) => ({
      mac: one.value('@MACAddress'),
      model: one.value('@type'),
      isDisconnected: one.attribute('cable') === 'false',
    })),
  };
}
