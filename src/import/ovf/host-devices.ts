// The PCI and USB devices of an OVF, for which the standard has no items: those of vSphere, and those of oVirt.

import { deviceIds, type ForeignDevice } from '../foreign-vm.ts';
import type { XmlNode } from '../xml.ts';
import { isTrue, titleOf } from './items.ts';

/** Static DirectPath I/O, or with a suffix: `-ah` (dynamic), `-dvx` (enhanced) or `-vmiop` (vGPU). */
export const isVsphereDevice = (item: XmlNode): boolean =>
  /^vmware\.pci\.passthrough/i.test(item.value('ResourceSubType') ?? '');

/** The labels are those of a `.vmx`, counted in the order of the items. */
export function vsphereDevices(items: readonly XmlNode[]): ForeignDevice[] {
  return items.filter(isVsphereDevice).map((item, index) => {
    const get = (key: string): string | undefined =>
      item
        .all('Config')
        .find((one) => one.attribute('key') === `backing.${key}`)
        ?.value('@value');
    // Each is `0x8086:0x10d3`, perhaps followed by the ids of its subsystem and its revision.
    const allowed = get('allowedDevice')?.split(/[,;\s]+/) ?? [];
    const ids = [
      ...deviceIds(hexOfShort(get('vendorId')), get('deviceId')),
      ...allowed.flatMap((one) => deviceIds(one.split(':')[0], one.split(':')[1])),
    ];
    const label = `pcipassthru${index}`;
    return {
      label,
      item: [`${label}:`, titleOf(item), get('vgpu') ?? ids[0]].filter(Boolean).join(' '),
      bus: 'pci',
      name: get('customLabel'),
      ids,
      address: get('id')?.toLowerCase(),
      isMediated: get('vgpu') !== undefined,
    };
  });
}

/** vSphere writes the vendor as a signed decimal number of 16 bits, although the product is hexadecimal. */
function hexOfShort(text = ''): string | undefined {
  return /^-?\d{1,5}$/.test(text) ? (Number(text) & 0xffff).toString(16) : undefined;
}

/** oVirt names a host device as libvirt does: `pci_0000_01_00_0`, or `usb_1_1_4` for the port 1-1.4. */
export const isOvirtDevice = (item: XmlNode): boolean =>
  item.value('Type') === 'mdev' ||
  (item.value('Type') === 'hostdev' && /^(pci|usb)_/.test(item.value('Device') ?? ''));

/** The guest never had such a device: oVirt holds it only because it is in the IOMMU group of another. */
export const isPlaceholder = (item: XmlNode): boolean =>
  isTrue(item.value('SpecParams/iommuPlaceholder'));

export function ovirtDevices(items: readonly XmlNode[]): ForeignDevice[] {
  const passed = items.filter((item) => isOvirtDevice(item) && !isPlaceholder(item));
  return passed.map((item, index) => {
    const [label, name] = [`hostdev${index}`, item.value('Device') ?? ''];
    const isMediated = item.value('Type') === 'mdev';
    const address = addressOf(name);
    const bus = name.startsWith('usb_') ? 'usb' : 'pci';
    const detail = isMediated
      ? ['mdev', item.value('SpecParams/mdevType')]
      : [bus, address ?? name];
    const text = [`${label}:`, ...detail].filter(Boolean).join(' ');
    return { label, item: text, bus, address, isMediated };
  });
}

function addressOf(name: string): string | undefined {
  const [kind, ...parts] = name.split('_');
  if (kind === 'pci' && parts.length === 4) return `${parts.slice(0, 3).join(':')}.${parts[3]}`;
  return /^usb(_\d+){2,}$/.test(name) ? `${parts[0]}-${parts.slice(1).join('.')}` : undefined;
}

/** Such as an SR-IOV function, which the definition lists among the network cards. */
export function passedCard(label: string): ForeignDevice {
  return { label, item: `${label}: PCI passthrough`, bus: 'pci', isNic: true };
}
