// What stands between a vSphere VM and its import, and what to do about it. The codes are public.

import { limits } from '../model/limits.ts';
import { formatSize, roundSize } from '../model/quantities.ts';
import { maxNics } from '../model/vm/nic.ts';
import type { SourceDisk, SourceVm } from './rvtools/inventory.ts';

/** A VM has the first of these that any of its findings has. */
export const verdicts = ['skipped', 'blocked', 'attention', 'ready'] as const;
export type Verdict = (typeof verdicts)[number];

export interface FindingKind {
  readonly verdict: Verdict;
  readonly title: string;
  readonly advice: string;
  /** A text that is not empty means yes, and says more. Absent: it depends on other VMs, or on the hosts. */
  readonly applies?: (vm: SourceVm) => string | boolean;
}

/** These build an initramfs with only the drivers of the present hardware. */
const dracut = /red ?hat|rhel|centos|oracle linux|rocky|alma|fedora|suse|sles/i;
const debian = /debian|ubuntu/i;
const windows = /windows/i;
const withoutAhci = /windows.* (3\.1|95|98|me|nt|2000|xp|2003)\b/i;
const maxExt4Bytes = 15 * 2 ** 40;

const disksThat = (test: (disk: SourceDisk) => boolean) => (vm: SourceVm) =>
  vm.disks
    .filter(test)
    .map(({ label }) => label)
    .join(', ');

const kinds = {
  'vmware-agent': {
    verdict: 'skipped',
    title: "One of vSphere's or Horizon's own VMs",
    advice: 'It has no use outside vSphere.',
    applies: ({ name }) =>
      /^(vCLS( \(\d+\)$|-[0-9a-f]{8}-)|cp-(parent|replica|template)-[0-9a-f]{8}-|SupervisorControlPlaneVM)/.test(
        name,
      ),
  },
  'srm-placeholder': {
    verdict: 'skipped',
    title: 'A placeholder of Site Recovery Manager',
    advice: 'Import the VM that it stands for. Standby VMs do this job in Holdfast.',
    applies: (vm) => vm.isPlaceholder,
  },
  'ft-secondary': {
    verdict: 'skipped',
    title: 'A secondary VM of Fault Tolerance',
    advice: 'Import only the primary VM.',
    applies: (vm) => vm.isFaultTolerant && vm.isSecondary,
  },
  unreachable: {
    verdict: 'blocked',
    title: 'Orphaned, inaccessible or disconnected in vCenter',
    advice: 'Repair or remove the VM, and export again.',
    applies: (vm) => vm.isUnreachable,
  },
  unreadable: {
    verdict: 'blocked',
    title: 'Files that the import cannot read',
    advice: 'Correct that, and plan again.',
    applies: (vm) => vm.fault,
  },
  'missing-disk': {
    verdict: 'blocked',
    title: 'A disk that is not at its path, as on a second datastore',
    advice:
      'Say where its folder is with `mapDisk` in the move file, or with `--map-disk OLD_FOLDER=NEW_FOLDER`. The plan lacks its size.',
    applies: ({ disks }) => disks.flatMap(({ missingFile }) => missingFile || []).join(', '),
  },
  size: {
    verdict: 'blocked',
    title: 'vCPUs or memory are missing or out of range',
    advice: `A VM has 1 to ${limits.maxCpus} vCPUs, and ${formatSize(limits.minMemoryBytes)} to ${formatSize(limits.maxMemoryBytes)} of memory. The column "Memory" must be in MiB.`,
    applies: ({ cpus, memoryBytes: bytes }) =>
      (cpus < 1 ||
        cpus > limits.maxCpus ||
        bytes < limits.minMemoryBytes ||
        bytes > limits.maxMemoryBytes) &&
      `${cpus} vCPUs, ${roundSize(bytes)}`,
  },
  'not-x86': {
    verdict: 'blocked',
    title: 'An Arm guest',
    advice: 'Holdfast runs only x86 guests.',
    applies: ({ os }) => /\b(arm|arm64|aarch64)\b/i.test(os),
  },
  encrypted: {
    verdict: 'blocked',
    title: 'Encrypted',
    advice: 'Decrypt the VM in VMware first.',
    applies: (vm) => vm.isEncrypted,
  },
  'raw-device': {
    verdict: 'blocked',
    title: 'A raw device mapping',
    advice: 'In VMware, convert it to a virtual disk on VMFS or NFS.',
    applies: disksThat((disk) => disk.isRaw),
  },
  'native-sectors': {
    verdict: 'blocked',
    title: 'A disk with logical sectors of 4096 bytes',
    advice: 'In the guest, move its data to a disk with sectors of 512 bytes.',
    applies: disksThat((disk) => disk.hasNativeSectors),
  },
  'shared-disk': {
    verdict: 'blocked',
    title: 'A disk that is shared with other VMs',
    advice:
      'An import would give each VM a copy of its own. Let the guests replicate the data, or reach it over iSCSI.',
    applies: disksThat((disk) => disk.isShared),
  },
  'no-disk': {
    verdict: 'blocked',
    title: 'No disk',
    advice: 'A VM needs at least one disk. Add a small one.',
    applies: (vm) => vm.diskCount === 0,
  },
  'too-many-disks': {
    verdict: 'blocked',
    title: `More than ${limits.maxDisks} disks`,
    advice: 'Merge disks in the guest, or leave some out with `--map-disk DISK=none`.',
    applies: ({ diskCount }) => diskCount > limits.maxDisks && `${diskCount} disks`,
  },
  'disk-too-large': {
    verdict: 'blocked',
    title: `A disk above ${formatSize(limits.maxDiskBytes)}`,
    advice: 'Spread its data over smaller disks.',
    applies: disksThat((disk) => disk.sizeBytes > limits.maxDiskBytes),
  },
  'too-many-cards': {
    verdict: 'blocked',
    title: `More than ${maxNics} network cards`,
    advice: 'Leave some out with `--map-network CARD=none`.',
    applies: ({ nicCount }) => nicCount > maxNics && `${nicCount} cards`,
  },
  'duplicate-identity': {
    verdict: 'blocked',
    title: 'The MAC address or UUID of another VM',
    advice:
      'A cluster refuses the second such VM. Leave a replica out, or change the value in VMware.',
  },
  'exceeds-host': {
    verdict: 'blocked',
    title: 'Too large for hosts of this size',
    advice: 'Plan with larger hosts, or shrink the VM.',
  },
  'disks-unknown': {
    verdict: 'attention',
    title: 'Disks that the export does not describe',
    advice:
      'They were not checked, and count with the total size in vInfo. Export again, with the sheet vDisk.',
    applies: (vm) => vm.disks.length < vm.diskCount && (vm.statedDiskBytes > 0 || 'size unknown'),
  },
  'object-datastore': {
    verdict: 'attention',
    title: 'A disk on vSAN or vVols',
    advice: 'The import cannot read it there. Move it to VMFS or NFS, or export the VM as an OVA.',
    applies: (vm) => vm.disks.some((disk) => disk.isObject),
  },
  'needs-convert': {
    verdict: 'attention',
    title: 'A Linux guest that may lack a disk driver or a UEFI boot entry',
    advice: 'Import it with `holdfast vm import --convert`.',
    applies: ({ os, isUefi, disks }) =>
      dracut.test(os) ? isUefi || disks[0]?.bus !== 'sata' : debian.test(os) && isUefi,
  },
  'old-windows': {
    verdict: 'attention',
    title: 'A Windows without drivers for SATA and e1000e',
    advice: 'Install the drivers before the import.',
    applies: ({ os }) => withoutAhci.test(os),
  },
  'other-guest': {
    verdict: 'attention',
    title: 'An appliance, or a guest whose drivers are unknown',
    advice: 'Try its import early. The vendor of an appliance may have an image for KVM.',
    applies: ({ os }) => ![dracut, debian, windows].some((it) => it.test(os)),
  },
  'boot-disk': {
    verdict: 'attention',
    title: 'A BIOS guest with disks on several kinds of controllers',
    advice:
      'The import may have to guess the boot disk, and says so. Try the import, and correct the guess with `--boot-order`.',
    applies: ({ isUefi, namesBootDisk, disks }) => {
      const buses = [...new Set(disks.flatMap(({ bus }) => bus || []))];
      return !isUefi && !namesBootDisk && buses.length > 1 && buses.join(', ');
    },
  },
  'secure-boot': {
    verdict: 'attention',
    title: 'Secure boot',
    advice:
      "A recent boot loader needs Microsoft's certificates of 2023. Check with `holdfast doctor` that the hosts have them.",
    applies: ({ hasSecureBoot, isUefi, os }) =>
      hasSecureBoot ?? (isUefi && windows.test(os) && 'assumed'),
  },
  tpm: {
    verdict: 'attention',
    title: 'A virtual TPM',
    advice: 'The VM gets an empty TPM. Suspend BitLocker, and keep its recovery key at hand.',
    applies: ({ hasTpm, os }) => hasTpm ?? (/windows 11/i.test(os) && 'assumed for Windows 11'),
  },
  'fault-tolerance': {
    verdict: 'attention',
    title: 'Fault Tolerance',
    advice: 'Turn it off first. After the failure of its host, Holdfast boots the guest again.',
    applies: (vm) => vm.isFaultTolerant,
  },
  passthrough: {
    verdict: 'attention',
    title: 'A PCI, SR-IOV or USB device of its host',
    advice:
      'It needs a device pool, cannot migrate, and fails over only to a host with such a device.',
    applies: (vm) =>
      vm.hasPciDevices || vm.hasUsbDevices || vm.nics.some((it) => it.isPassedThrough),
  },
  'nonpersistent-disk': {
    verdict: 'attention',
    title: 'A nonpersistent disk',
    advice: "After the import, the guest's writes to it are kept.",
    applies: disksThat((disk) => disk.isNonpersistent),
  },
  'disconnected-card': {
    verdict: 'attention',
    title: 'A network card that starts disconnected',
    advice:
      'The import leaves it out, unless you map the card itself: `--map-network CARD=BRIDGE`.',
    applies: (vm) => vm.nics.some((it) => it.isDisconnected),
  },
  suspended: {
    verdict: 'attention',
    title: 'Suspended',
    advice: 'Its memory is not imported. Resume the guest and shut it down first.',
    applies: (vm) => vm.power === 'suspended',
  },
  'name-clash': {
    verdict: 'attention',
    title: 'The same name as another VM',
    advice: 'Import it with `--name`.',
  },
  windows: {
    verdict: 'attention',
    title: 'A Windows guest',
    advice:
      'Uninstall VMware Tools first. It gets SATA and e1000e devices, and its static addresses must be set again. Give it its time zone with `vm set --time-zone`.',
    applies: ({ os }) => windows.test(os),
  },
  'windows-data-disks': {
    verdict: 'attention',
    title: 'Data disks that Windows may keep offline',
    advice: 'Run `Set-StorageSetting -NewDiskPolicy OnlineAll` in the guest first.',
    applies: ({ os, diskCount }) => windows.test(os) && diskCount > 1,
  },
  renamed: {
    verdict: 'ready',
    title: 'A name that Holdfast does not allow',
    advice: 'The import replaces it.',
  },
  template: {
    verdict: 'ready',
    title: 'A template',
    advice: 'Import its .vmtx file. It stays a template, and takes only storage in this plan.',
    applies: (vm) => vm.isTemplate,
  },
  snapshots: {
    verdict: 'ready',
    title: 'Snapshots',
    advice: 'The import merges them, and keeps only the present state.',
    applies: (vm) => vm.hasSnapshots,
  },
  'independent-disk': {
    verdict: 'ready',
    title: 'An independent disk',
    advice: 'VMware takes no snapshot of it, so it cannot be copied while the guest runs.',
    applies: disksThat((disk) => disk.isIndependent),
  },
  'large-disk': {
    verdict: 'ready',
    title: `A disk above ${formatSize(maxExt4Bytes)}`,
    advice: 'It needs devices with XFS, or a policy with stripes.',
    applies: disksThat((disk) => disk.sizeBytes > maxExt4Bytes),
  },
  'drs-rules': {
    verdict: 'ready',
    title: 'DRS rules',
    advice:
      'They are not imported, and this plan ignores them. Set placement rules after the import.',
    applies: (vm) => vm.rules,
  },
} satisfies Record<string, FindingKind>;

export type FindingCode = keyof typeof kinds;
export const findingKinds: Readonly<Record<FindingCode, FindingKind>> = kinds;
export const findingCodes = Object.keys(kinds) as FindingCode[];
