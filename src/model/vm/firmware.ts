// A VM's firmware and TPM. Their state is kept in two disk objects of the VM, which the guest does not see as disks:
// `efivars` and `tpm`. An object that reads as zeros is initialised at the next start. See docs/operating/firmware.md.

import type { StoragePolicy } from '../policy.ts';

export const firmwareKinds = ['bios', 'uefi'] as const;
export type FirmwareKind = (typeof firmwareKinds)[number];

/** Each is both the name of a disk object and its `media`. */
export const efivarsName = 'efivars';
export const tpmName = 'tpm';
export type FirmwareMedia = typeof efivarsName | typeof tpmName;

/** The entry in a record's `needs`. */
export const firmwareNeed = 'firmware';

/** The size of the variables decides which build of OVMF runs. The 2 MiB build is only for imported VMs. */
export const efivarsBytes = { '4m': 540_672, '2m': 131_072 } as const;
export const tpmStateBytes = 4 * 2 ** 20;

/** As a definition stores them: a default is left out. */
export interface FirmwareSettings {
  readonly firmware?: 'uefi';
  readonly secureBoot?: true;
  readonly tpm?: true;
}

export interface FirmwareChoice {
  readonly firmware?: FirmwareKind;
  readonly secureBoot?: boolean;
  readonly tpm?: boolean;
}

/** The firmware that a host offers or a VM requires. */
export const uefiBuilds = ['uefi', 'uefi-secure-boot', 'uefi-2m', 'uefi-2m-secure-boot'] as const;
export type UefiBuild = (typeof uefiBuilds)[number];

interface AnyDisk {
  readonly name: string;
  readonly sizeBytes?: number;
}

export function isFirmwareState({ name }: Pick<AnyDisk, 'name'>): boolean {
  return name === efivarsName || name === tpmName;
}

/** Undefined for BIOS. */
export function uefiBuildOf({
  firmware,
  secureBoot,
  disks = [],
}: FirmwareSettings & { readonly disks?: readonly AnyDisk[] }): UefiBuild | undefined {
  if (firmware !== 'uefi') return undefined;
  const isSmall = disks.find(({ name }) => name === efivarsName)?.sizeBytes === efivarsBytes['2m'];
  return `uefi${isSmall ? '-2m' : ''}${secureBoot === true ? '-secure-boot' : ''}`;
}

export function firmwareSettingsOf({
  firmware,
  secureBoot,
  tpm,
}: FirmwareChoice): FirmwareSettings {
  const isUefi = firmware === 'uefi' || (firmware === undefined && secureBoot === true);
  return {
    ...(isUefi ? { firmware: 'uefi' } : {}),
    ...(secureBoot === true ? { secureBoot } : {}),
    ...(tpm === true ? { tpm } : {}),
  };
}

/** The object is always required, and too small to be striped. */
export function firmwareObject(media: FirmwareMedia, sizeBytes: number, policy: StoragePolicy) {
  return { name: media, sizeBytes, policy: { ...policy, stripes: 1 }, media };
}
