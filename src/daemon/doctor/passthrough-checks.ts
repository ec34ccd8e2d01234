// Checks that guests can get the PCI and USB devices that this host has in pools. A host that has none has no findings,
// unless a pool still waits for its first PCI device.

import { printable } from '../../model/text/printable.ts';
import type { HostDeviceReply } from '../../schema/cluster/device-pools.ts';
import { type Finding, findingsOf, type Subject } from './finding.ts';
import type { SystemFiles } from './system-files.ts';

const { ok, warning } = findingsOf('passthrough');

const fixes: Readonly<Record<string, string>> = {
  'shared-group':
    "A guest gets a whole IOMMU group. Move the card to a slot that is wired to the processor, or enable ACS in the machine's firmware.",
  'in-use': 'End that use.',
  'host-storage':
    "If the host does not need it, end that use. If it has a guest's volumes, keep LVM and md from activating them, with `global_filter` in lvm.conf and `AUTO -all` in mdadm.conf.",
  'host-network':
    'If the host does not need it, remove the interface from its network configuration, and set it down.',
  'no-driver':
    "Run the daemon as root, on a kernel that has the module `vfio-pci`, such as Debian's linux-image-amd64.",
  'no-reset': 'Move the card to a slot of its own, or update its firmware.',
  missing: 'Plug it in, or remove it from the pool.',
  'other-device':
    'Addresses change when cards are added or removed. Remove it from the pool, and add it at its new address.',
};

export function checkPassthrough({ passthrough }: Subject, files: SystemFiles): Finding[] {
  if (passthrough === undefined) return [];
  const members = passthrough.devices.filter(({ pool }) => pool !== null);
  const needsIommu = passthrough.hasEmptyPciPool || members.some(({ bus }) => bus === 'pci');
  const lacksIommu = needsIommu && files.names('/sys/kernel/iommu_groups').length === 0;
  const blocked = members.filter(({ obstacle }) => obstacle !== null);
  const problems = [
    ...(lacksIommu ? [missingIommu(files)] : []),
    ...blocked.filter(({ obstacle }) => !lacksIommu || obstacle?.kind !== 'no-iommu').map(judge),
  ];
  if (problems.length > 0 || members.length === 0) return problems;
  return [
    ok(
      `Guests can get this host's devices in pools: ${members.map(({ address }) => address).join(', ')}`,
    ),
  ];
}

function judge(device: HostDeviceReply): Finding {
  const { bus, address, vendor, product, pool, obstacle } = device;
  const text = `No guest can get the ${bus.toUpperCase()} device ${address} of pool ${pool}: ${obstacle?.detail}`;
  const fix = fixes[obstacle?.kind ?? ''] ?? 'Look for its address in `dmesg`.';
  const isBusyGpu = obstacle?.kind === 'in-use' && device.class === 'display';
  const early = ` To keep every GPU of this model from the host, add \`vfio-pci.ids=${vendor}:${product}\` to the kernel options.`;
  return warning(printable(text), isBusyGpu ? fix + early : fix, 'pool-device-blocked');
}

function missingIommu(files: SystemFiles): Finding {
  const text = 'The IOMMU is off, so no guest can get a PCI device here';
  // The firmware announces an IOMMU that is enabled by one of these tables.
  const [isIntel, isAmd] = ['DMAR', 'IVRS'].map((table) =>
    files.has(`/sys/firmware/acpi/tables/${table}`),
  );
  if (!isIntel && !isAmd) {
    const fix =
      "Enable VT-d or AMD-Vi, often called IOMMU, in the machine's firmware. On Intel, the kernel also needs `intel_iommu=on`.";
    return warning(text, fix, 'no-iommu');
  }
  const off = /(?<=^|\s)(intel_|amd_)?iommu=off\b/.exec(files.text('/proc/cmdline') ?? '')?.[0];
  const change =
    off === undefined
      ? `Add \`${isIntel ? 'intel_iommu=on ' : ''}iommu=pt\` to`
      : `Remove \`${off}\` from`;
  return warning(
    text,
    `${change} GRUB_CMDLINE_LINUX in /etc/default/grub, run \`update-grub\`, and reboot.`,
    'no-iommu',
  );
}
