// Between the API and the texts that show and change a disk.

import type { DiskLimits, LimitKey } from '../../../../../src/model/disk-limits.ts';
import { type NamedPolicy, policyWords } from '../../../../../src/model/policy.ts';
import { roundSize } from '../../../../../src/model/quantities.ts';
import { limitsBySource } from '../../../../../src/model/vm/effective-limits.ts';
import type { VmReply } from '../../../../../src/schema/vm/vm.ts';
import type { VmChangeBody } from '../../../../../src/schema/vm/vm-change.ts';

export type Disk = VmReply['spec']['disks'][number];
export type Bus = NonNullable<Disk['bus']>;
type DiskChange = NonNullable<VmChangeBody['disks']>[string];

const mebibyte = 2 ** 20;

export const busNames: Readonly<Record<Bus, string>> = {
  virtio: 'virtio',
  scsi: 'SCSI',
  sata: 'SATA',
};

/** What the object holds if it is no hard disk. */
export const mediaOf = (disk: Disk) => ('media' in disk ? disk.media : undefined);

/** A hard disk or a CD-ROM, and not the firmware's state. */
export const isDrive = (disk: Disk): boolean => (mediaOf(disk) ?? 'cdrom') === 'cdrom';

export const isScratch = (disk: Disk): boolean => 'scratch' in disk && disk.scratch === true;

/** Rounds up to whole MiB. */
export const diskBytes = (bytes: number): number => Math.ceil(bytes / mebibyte) * mebibyte;

export function storageText(disk: Disk, policies?: readonly NamedPolicy[]): string {
  if ('path' in disk) return `${disk.path} (${disk.format}${disk.unfenced ? ', unfenced' : ''})`;
  if ('storage' in disk) return `${disk.storage}/${disk.image}`;
  if (isScratch(disk)) return 'Scratch: empty at each start';
  return policyWords(disk.policy, policies);
}

/** In the form, a bandwidth is in MiB/s. */
export const limitLabels: Readonly<Record<LimitKey, string>> = {
  iops: 'IOPS',
  readIops: 'Read IOPS',
  writeIops: 'Write IOPS',
  bandwidth: 'Bandwidth (MiB/s)',
  readBandwidth: 'Read (MiB/s)',
  writeBandwidth: 'Write (MiB/s)',
};
export const limitKeys = Object.keys(limitLabels) as LimitKey[];
export const isIops = (key: LimitKey): boolean => /iops/i.test(key);
const unitOf = (key: LimitKey) => (isIops(key) ? 1 : mebibyte);

export function ratesText(limits: DiskLimits = {}): string {
  const texts = limitKeys.flatMap((key) => {
    const value = limits[key];
    if (value === undefined) return [];
    const amount = isIops(key) ? `${value.toLocaleString('en')} IOPS` : `${roundSize(value)}/s`;
    return [`${/^(read|write)/.exec(key)?.[0] ?? ''} ${amount}`.trim()];
  });
  return texts.join(', ');
}

/** The limits that apply, and which of them come from the disk's policy. */
export function limitsText(disk: Disk): string {
  const { own, policy } = limitsBySource(disk);
  const ofPolicy = ratesText(policy) && `${ratesText(policy)} (from its policy)`;
  return [ratesText(own), ofPolicy].filter(Boolean).join('; ');
}

export type LimitsForm = Readonly<Record<LimitKey, string>>;

export function limitsFormOf(limits: DiskLimits = {}): LimitsForm {
  const texts = limitKeys.map((key) => {
    const value = limits[key];
    return [key, value === undefined ? '' : `${value / unitOf(key)}`];
  });
  return Object.fromEntries(texts) as LimitsForm;
}

export function limitsOf(form: LimitsForm): DiskLimits {
  const given = limitKeys.filter((key) => form[key] !== '');
  return Object.fromEntries(given.map((key) => [key, Math.round(Number(form[key]) * unitOf(key))]));
}

export type DiskForm = Readonly<
  Record<LimitKey | 'serial' | 'label', string> & { bus: Bus; backup: boolean }
>;

export function diskFormOf({
  bus = 'virtio',
  serial = '',
  label = '',
  backup = true,
  limits,
}: Disk): DiskForm {
  return { ...limitsFormOf(limits), bus, serial, label, backup };
}

/** Names only what the user has changed. An emptied field removes its setting. */
export function diskChange(old: DiskForm, form: DiskForm): DiskChange {
  const limits = limitKeys
    .filter((key) => form[key] !== old[key])
    .map((key) => [key, limitsOf(form)[key] ?? null]);
  return {
    ...(form.label === old.label ? {} : { label: form.label || null }),
    ...(form.backup === old.backup ? {} : { backup: form.backup }),
    ...(form.bus === old.bus ? {} : { bus: form.bus }),
    ...(form.serial === old.serial ? {} : { serial: form.serial || null }),
    ...(limits.length === 0 ? {} : { limits: Object.fromEntries(limits) }),
  };
}
