// A VM as another product defines it, in terms that the readers share. A reader takes text and opens no file.

import type { DiskLimits } from '../model/disk-limits.ts';
import { HoldfastError } from '../model/errors.ts';
import type { CardSecurity } from '../model/network/card-security.ts';
import type { DeviceBus } from '../model/passthrough/host-device.ts';
import { printable } from '../model/text/printable.ts';
import type { GuestSystem, Topology } from '../model/vm/machine-settings.ts';
import type { Omission } from '../schema/vm/conversion.ts';

export type DefinitionFormat = 'libvirt' | 'proxmox' | 'ovf' | 'vmx';

/** Where the definition says that some content is. */
export type Location =
  | { readonly kind: 'path'; readonly path: string }
  /** A volume of a Proxmox storage or a libvirt pool. `file` is its path from there, if that is a directory. */
  | {
      readonly kind: 'volume';
      readonly storage: string;
      readonly volume: string;
      readonly file: string;
      /** Its path on another type of storage. */
      readonly otherFile?: string;
      /** Where a default installation keeps that storage. */
      readonly defaultFolder?: string | undefined;
    }
  /** A file of an OVF package. */
  | {
      readonly kind: 'member';
      readonly name: string;
      readonly gzip: boolean;
      readonly fileBytes?: number | undefined;
    }
  /** Something that only a mapping can replace, such as an iSCSI target. */
  | { readonly kind: 'elsewhere'; readonly text: string }
  | { readonly kind: 'empty' };

export type Layer = Pick<Content, 'location' | 'format'>;

export interface Content {
  /** Its name in the definition, such as `vda` or `scsi0`. */
  readonly label: string;
  readonly location: Location;
  /** As the definition states it. The content of a disk is its guest's, and must not decide this. */
  readonly format?: string | undefined;
  /** The size that the guest sees. */
  readonly sizeBytes?: number | undefined;
  /** The backing files that the definition names. */
  readonly backing?: readonly Layer[];
  /** The definition does not name it: this is where its product would keep it. */
  readonly isImplied?: boolean;
}

export interface ForeignDisk extends Content {
  /** `virtio`, `virtio-scsi`, `sata`, or the name of a controller that Holdfast does not have. */
  readonly controller: string;
  readonly serial?: string | undefined;
  /** The old VM never wrote to its file: the disk is read-only, or its writes are discarded. */
  readonly isUnwritten?: boolean;
  /** Backups have left it out. */
  readonly isExcluded?: boolean;
  readonly limits?: DiskLimits;
  /** Absent: 512, like the next. */
  readonly logicalSectorBytes?: number | undefined;
  readonly physicalSectorBytes?: number | undefined;
}

export interface ForeignNic {
  readonly label: string;
  /** The bridge or network, by which a mapping names it. */
  readonly network: string;
  /** What it is attached to without a mapping; absent if that has no meaning here. */
  readonly attachment?: 'bridge' | 'user' | undefined;
  readonly model: string;
  readonly mac?: string | undefined;
  /** What Linux has called it, going by its place; absent if the definition does not tell. */
  readonly guestName?: string | undefined;
  readonly vlan?: number | undefined;
  /** The tagged VLANs of a trunk. */
  readonly vlans?: readonly string[] | undefined;
  readonly mtu?: number | undefined;
  readonly isDisconnected?: boolean;
  /** Another reason why a plain card on its network would reach more than it did, such as `isolated port`. */
  readonly restriction?: string | undefined;
  readonly security?: Pick<CardSecurity, 'filter' | 'addresses'> | undefined;
  /** What has filtered its traffic by rules that the definition does not have. */
  readonly firewall?: string | undefined;
}

/** A PCI or USB device of the old host. */
export interface ForeignDevice {
  /** By which a mapping names it, such as `hostpci0`. */
  readonly label: string;
  /** How the list of omissions shows it. */
  readonly item: string;
  readonly bus: DeviceBus;
  /** Of a Proxmox resource mapping, or VMware's hardware label. */
  readonly name?: string | undefined;
  /** Each as `vendor:product`. Any of them would do. */
  readonly ids?: readonly string[];
  /** `0000:01:00.0`, `0000:01:00` for a whole card, or a USB port. */
  readonly address?: string | undefined;
  readonly isOptional?: boolean;
  /** It is a share of a device, such as a vGPU. */
  readonly isMediated?: boolean;
  /** The network card with this label stands in for it, unless it gets a pool. */
  readonly isNic?: boolean;
}

/** `vendor:product` from two hexadecimal numbers, with or without `0x`; nothing if either is none. */
export function deviceIds(vendor: string | undefined, product: string | undefined): string[] {
  const parts = [vendor, product].map(
    (text) => /^(?:0x)?([0-9a-f]{1,4})$/i.exec(text?.trim() ?? '')?.[1],
  );
  if (parts.includes(undefined)) return [];
  return [parts.map((digits) => digits?.toLowerCase().padStart(4, '0')).join(':')];
}

/** A kind of device, or one device. */
export type BootEntry = 'disk' | 'cdrom' | 'net' | { readonly label: string };

/** How a hypervisor gives the UUID to its guest. */
export interface SmbiosTable {
  readonly version: number;
  readonly isLittleEndian: boolean;
}

export interface ForeignVm {
  readonly name: string;
  /** As the definition writes it. */
  readonly uuid?: string | undefined;
  /** Absent for QEMU. */
  readonly smbios?: SmbiosTable;
  readonly description?: string | undefined;
  readonly template?: boolean;
  readonly removalLock?: boolean;
  readonly tags?: readonly string[];
  readonly os?: GuestSystem | undefined;
  readonly cpus: number;
  readonly topology?: Topology | undefined;
  readonly cpuModel?: string | undefined;
  readonly cpuFlags?: readonly string[] | undefined;
  readonly memoryBytes: number;
  readonly uefi: boolean;
  readonly secureBoot: boolean;
  readonly uefiVariables?: Content | undefined;
  readonly tpm: boolean;
  readonly tpmState?: Content | undefined;
  readonly balloon: boolean;
  readonly watchdog: boolean;
  readonly disks: readonly ForeignDisk[];
  /** The drives that have a medium. */
  readonly cdroms: readonly Content[];
  readonly nics: readonly ForeignNic[];
  readonly devices?: readonly ForeignDevice[];
  readonly bootOrder: readonly BootEntry[];
  /** The old firmware boots from the first of `disks`, whatever their controllers are. */
  readonly hasOrderedDisks?: boolean;
}

export class Omissions {
  readonly #all = new Map<string, Omission>();

  get list(): Omission[] {
    return [...this.#all.values()].sort((a, b) => Number(b.essential) - Number(a.essential));
  }

  add(item: string, reason = 'not imported', essential = false): void {
    this.#all.set(`${item}\n${reason}`, { item: shown(item), reason: shown(reason), essential });
  }

  addEssential(item: string, reason = 'not imported'): void {
    this.add(item, reason, true);
  }

  /** A few on each line, because a long line is cut. */
  addNames(title: string, names: readonly string[], reason?: string, essential = false): void {
    for (let at = 0; at < names.length; at += 6)
      this.add(`${title} ${names.slice(at, at + 6).join(', ')}`, reason, essential);
  }
}

/** Picks from the VMs of one file, by name or by position from 1. */
export function chooseVm<Vm extends { readonly name: string }>(
  vms: readonly Vm[],
  wanted: string | undefined,
  omissions: Omissions,
): Vm {
  const named = vms.filter(({ name }) => wanted === undefined || name === wanted);
  const chosen = named.length === 1 ? named[0] : vms[Number(wanted) - 1];
  if (chosen === undefined) {
    const found = named.length === 0 ? `no VM ${wanted}, only` : 'several VMs:';
    throw invalid(
      `The definition has ${found} ${vms.map(({ name }) => name).join(', ')}`,
      'Choose one with `holdfast vm import FILE --vm NAME`, or by position: `--vm 1`.',
    );
  }
  for (const other of vms)
    if (other !== chosen) omissions.add(`VM ${other.name}`, 'import it separately');
  return chosen;
}

/** Texts quote the definition, which may hold anything. */
function shown(text: string): string {
  return printable(text.length > 400 ? `${text.slice(0, 400)}...` : text);
}

export function invalid(text: string, hint = ''): HoldfastError {
  return new HoldfastError('bad-request', `${shown(text)}.`, { hint: printable(hint) });
}

/** Bounds the time that a daemon spends on one definition. */
export function assertAtMost(count: number, most: number, what: string): void {
  if (count > most) throw invalid(`The definition has more than ${most} ${what}`);
}

/** For a setting that decides whether the guest boots: an unknown value must not pass for the default. */
export function keyword(
  what: string,
  text: string | undefined,
  words: readonly string[],
): string | undefined {
  if (text === undefined || words.includes(text)) return text;
  throw invalid(`${what}: expected ${words.join(' or ')}, found ${JSON.stringify(text)}`);
}

/** Reads a whole number that is not negative. `what` names it in the error. */
export function wholeNumber(what: string, text: string): number;
export function wholeNumber(what: string, text: string | undefined): number | undefined;
export function wholeNumber(what: string, text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  if (/^\+?\d{1,15}$/.test(text.trim())) return Number(text);
  throw invalid(`${what}: expected a whole number, found ${JSON.stringify(text)}`);
}
