// What a guest would notice after its import, whatever product it comes from: each is kept, or reported.

import type { StoredSettings } from '../model/vm/settings/values.ts';
import type { ForeignDisk, ForeignVm, Omissions } from './foreign-vm.ts';

/** Exchange's database copies and SQL Server's logs depend on the physical sector size. One size holds for all disks of a
 * VM, and the smaller one is the safer: a guest refuses data that was written for sectors smaller than it now has. */
export function sectorsOf(
  disks: readonly ForeignDisk[],
  omissions: Omissions,
): Pick<StoredSettings, 'smallSectors'> {
  const sizeOf = ({ physicalSectorBytes = 512 }: ForeignDisk): number => physicalSectorBytes;
  const bytes = disks.every((disk) => sizeOf(disk) >= 4096) ? 4096 : 512;
  const why = 'all disks of a VM have one size';
  const changed = disks.filter((disk) => sizeOf(disk) !== bytes).map(({ label }) => label);
  omissions.addNames('physical sector size of', changed, `it becomes ${bytes} bytes; ${why}`, true);
  return bytes === 512 ? { smallSectors: true } : {};
}

/** VMware keeps a boot disk that was chosen in the firmware's setup in the `.nvram` file. A BIOS tries only one disk, and
 * UEFI tries all. */
export function reportGuessedBootDisk(
  { bootOrder, uefi, hasOrderedDisks }: ForeignVm,
  disks: readonly ForeignDisk[],
  omissions: Omissions,
): void {
  const kindOf = ({ controller }: ForeignDisk): string => controller.replace(/ .*/, '');
  const firsts = disks.flatMap((disk, index) =>
    disks.findIndex((one) => kindOf(one) === kindOf(disk)) === index
      ? `disk${index} (${disk.label})`
      : [],
  );
  const isNamed = bootOrder.some(
    (entry) => typeof entry !== 'string' && disks.some(({ label }) => label === entry.label),
  );
  if (hasOrderedDisks === true || isNamed || firsts.length < 2) return;
  omissions.add(
    'boot disk',
    `the definition names none, so ${disks[0]?.label} comes first; if the system is on ${firsts.slice(1).join(' or ')}, name that with --boot-order, here or in \`vm set\``,
    !uefi,
  );
}

export function reportWindows(disks: readonly ForeignDisk[], omissions: Omissions): void {
  omissions.addEssential(
    'time zone of the clock',
    "Windows gets the host's local time; name the guest's zone with `vm set --time-zone`",
  );
  if (disks.length < 2) return;
  omissions.addEssential(
    'state of the data disks',
    'Windows may keep them offline on a new controller; run `Set-StorageSetting -NewDiskPolicy OnlineAll` in it first, or bring them online in Disk Management',
  );
}

/** For a VM with secure boot that gets new UEFI variables. */
export function reportSecureBoot(omissions: Omissions): void {
  omissions.addEssential(
    'certificates of secure boot',
    "a recent boot loader needs Microsoft's of 2023; before the first start, check with `holdfast doctor` that the hosts have them",
  );
}
