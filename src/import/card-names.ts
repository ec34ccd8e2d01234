// Decides which network cards of an imported VM keep the names that its guest knows them by.

import { guestNameProblem } from '../model/vm/guest-names.ts';
import type { ForeignNic, ForeignVm, Omissions } from './foreign-vm.ts';

/** VMware's `pciSlotNumber` has the bits FFF.BBBBB.DDDDD: the function of a bridge, the bridge, and the device. The guest's
 * slot number is the lower ten bits plus the function. A VM that has never run has no number, or -1. */
export function nameInVmware(slotNumber: string | undefined): string | undefined {
  if (!/^\d{1,4}$/.test(slotNumber?.trim() ?? '')) return undefined;
  const number = Number(slotNumber);
  return number < 32 ? `enp0s${number}` : `ens${(number % 1024) + Math.floor(number / 1024)}`;
}

/** The name of a card in QEMU, on the root bus or in a root port. Only i440fx has slot numbers. */
export function nameInQemu(isQ35: boolean, bus: number, device: number): string | undefined {
  if (!Number.isInteger(bus) || !Number.isInteger(device)) return undefined;
  if (bus === 0) return isQ35 ? `enp0s${device}` : `ens${device}`;
  return isQ35 && device === 0 ? `enp${bus}s0` : undefined;
}

/** The `guestName` of each card. Reports those that get none. */
export function keptNames(
  { os }: ForeignVm,
  nics: readonly ForeignNic[],
  omissions: Omissions,
): (string | undefined)[] {
  const kept: string[] = [];
  function problemOf(name: string | undefined): string | null {
    if (name === undefined) return 'the definition does not tell it';
    return guestNameProblem(name, kept);
  }
  return nics.map(({ label, guestName }, index) => {
    if (os === 'windows') {
      const reason =
        'Windows sees a new card, without the static addresses of the old one; a conversion can set one, with --static-ip';
      omissions.addEssential(`${label}: settings in the guest`, reason);
      return undefined;
    }
    const problem = problemOf(guestName);
    if (guestName !== undefined && problem === null) {
      kept.push(guestName);
      return guestName;
    }
    omissions.addEssential(
      `${label}: its name in the guest${guestName === undefined ? '' : `, ${guestName}`}`,
      `${problem}; Linux will call the card enp${32 + index}s0`,
    );
    return undefined;
  });
}
