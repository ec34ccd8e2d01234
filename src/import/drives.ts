// Converts a foreign VM's disks, CD-ROMs and firmware state, and lists the files that their content comes from.

import { bandwidthRange, iopsKeys, limitKeys, maxIops } from '../model/disk-limits.ts';
import { diskBytesFor, limits } from '../model/limits.ts';
import {
  type DiskBus,
  type DiskSettings,
  diskSettingsOf,
  serialPattern,
} from '../model/vm/disk-settings.ts';
import { efivarsName, tpmName } from '../model/vm/firmware.ts';
import { logicalSectorProblem } from '../model/vm/image-signature.ts';
import { type DiskFormat, diskFormats } from '../model/vm/path-disk.ts';
import { type BootDevice, cdromNames } from '../model/vm/vm.ts';
import type { NeededFile } from '../schema/vm/conversion.ts';
import {
  type Content,
  type ForeignDisk,
  type ForeignVm,
  invalid,
  type Location,
  type Omissions,
} from './foreign-vm.ts';
import type { Mapper, Place } from './mappings.ts';

export interface ConvertedDisk extends DiskSettings {
  readonly sizeBytes?: number;
  readonly path?: string;
  readonly format?: DiskFormat;
  readonly storage?: string;
  readonly image?: string;
}

export interface DriveOptions {
  readonly adopt?: boolean | undefined;
  readonly diskBus?: DiskBus | undefined;
  /** The labels of optional files that were not found. */
  readonly absent?: readonly string[] | undefined;
  /** The labels that are mapped to none because the backup that is imported lacks them. */
  readonly notInBackup?: readonly string[];
}

const ownBuses = new Map<string, DiskBus>([
  ['virtio', 'virtio'],
  ['virtio-scsi', 'scsi'],
  ['sata', 'sata'],
]);

export class Drives {
  readonly disks: ConvertedDisk[] = [];
  readonly files: NeededFile[] = [];
  /** The new names, by label. */
  readonly names = new Map<string, BootDevice>();
  readonly #mapper: Mapper;
  readonly #options: DriveOptions;
  readonly #omissions: Omissions;

  constructor(vm: ForeignVm, mapper: Mapper, options: DriveOptions, omissions: Omissions) {
    this.#mapper = mapper;
    this.#options = options;
    this.#omissions = omissions;
    for (const disk of vm.disks) this.#addDisk(disk);
    const count = this.disks.length;
    if (count === 0) throw invalid('The VM has no disk, and Holdfast needs at least one');
    if (count > limits.maxDisks)
      throw invalid(`The VM has ${count} disks; the most is ${limits.maxDisks}`);
    for (const cdrom of vm.cdroms) this.#addCdrom(cdrom);
    // libvirt creates both files at the first start. If neither exists, nothing is lost.
    const isUnused = vm.uefiVariables !== undefined && this.#isAbsent(vm.uefiVariables);
    this.#addState(efivarsName, vm.uefiVariables, 'the VM gets new UEFI variables', false);
    this.#addState(
      tpmName,
      vm.tpmState,
      'the VM gets an empty TPM, which cannot unseal keys',
      !isUnused,
    );
  }

  #isAbsent({ label }: Content): boolean {
    return this.#options.absent?.includes(label) === true;
  }

  #isNotInBackup({ label }: Content): boolean {
    return this.#options.notInBackup?.includes(label) === true;
  }

  #whyNone(content: Content): string {
    return this.#isNotInBackup(content) ? 'it is not in the backup' : 'not chosen for the import';
  }

  #addDisk(disk: ForeignDisk): void {
    const { label } = disk;
    const place = this.#mapper.place(disk);
    if (place.kind === 'none')
      return this.#omissions.add(`disk ${label}`, this.#whyNone(disk), this.#isNotInBackup(disk));
    const problem = logicalSectorProblem(`Disk ${label}`, disk.logicalSectorBytes ?? 512);
    if (problem !== null)
      throw invalid(problem.text, `${problem.hint} Or leave it out: \`--map-disk ${label}=none\`.`);
    const name = `disk${this.disks.length}` as const;
    this.names.set(label, name);
    const settings = diskSettingsOf({ bus: this.#busOf(disk), ...this.#settingsOf(disk) });
    this.disks.push({ ...this.#storageOf(name, disk, place), ...settings });
  }

  #storageOf(name: string, disk: ForeignDisk, place: Place): ConvertedDisk {
    const isInPlace =
      place.kind === 'image' || (this.#options.adopt === true && place.kind === 'file');
    if (isInPlace && disk.isUnwritten === true) {
      throw invalid(
        `The old VM never wrote to disk ${disk.label}, and the new one would write to it in place`,
        `Copy the disks instead. Or leave this one out with \`--map-disk ${disk.label}=none\`, and add a copy with \`holdfast disk add VM from=FILE\`.`,
      );
    }
    if (place.kind === 'image') return { storage: place.storage, image: place.image };
    if (place.kind === 'empty') return { sizeBytes: diskBytesFor(disk.sizeBytes ?? 0) };
    if (this.#options.adopt !== true || place.kind === 'unmapped') {
      this.#need(name, disk, place, false);
      return {};
    }
    const stated = formatOf(disk, place);
    const format = diskFormats.find((one) => one === stated);
    if (place.kind === 'file' && format !== undefined) return { path: place.path, format };
    const what = place.kind === 'file' ? `a ${stated ?? 'foreign'} image` : 'part of a package';
    throw invalid(
      `Disk ${disk.label} is ${what}; only a raw or qcow2 file can be adopted`,
      'Copy it instead.',
    );
  }

  /** A guest that has never seen virtio may lack its drivers, also in a Linux initramfs. Nearly all have one for SATA. */
  #busOf({ label, controller }: ForeignDisk): DiskBus {
    const own = ownBuses.get(controller);
    const bus = this.#options.diskBus ?? own ?? 'sata';
    if (bus !== own) {
      this.#omissions.add(
        `${label}: controller ${controller}`,
        `replaced by ${bus === 'scsi' ? 'virtio-scsi' : bus}, for which the guest needs a driver to boot`,
      );
    }
    return bus;
  }

  #settingsOf(disk: ForeignDisk): DiskSettings {
    const { label, limits: stated = {} } = disk;
    // virtio-blk has shown the guest only this much.
    const serial = disk.controller === 'virtio' ? disk.serial?.slice(0, 20) : disk.serial;
    const isKept = serial !== undefined && new RegExp(serialPattern).test(serial);
    if (serial !== undefined && !isKept)
      this.#omissions.add(`${label}: serial ${serial}`, 'not a valid serial number here');
    const kept = limitKeys.flatMap((key) => {
      const value = stated[key] ?? 0;
      const isIops = iopsKeys.some((one) => one === key);
      const [least, most] = isIops
        ? [1, maxIops]
        : [bandwidthRange.minBytes, bandwidthRange.maxBytes];
      if (value >= least && value <= most) return [[key, value] as const];
      if (value > 0) this.#omissions.add(`${label}: limit ${key}=${value}`, 'out of range');
      return [];
    });
    return {
      ...(isKept ? { serial } : {}),
      limits: Object.fromEntries(kept),
      backup: !disk.isExcluded,
    };
  }

  #addCdrom(cdrom: Content): void {
    const place = this.#mapper.place(cdrom);
    const name = cdromNames.find((one) => !this.files.some(({ disk }) => disk === one));
    const item = `CD-ROM ${cdrom.label}`;
    const why = this.#whyLeftOut(cdrom, place);
    if (why !== null) return this.#omissions.add(item, why);
    if (name === undefined)
      return this.#omissions.add(item, `a VM has at most ${cdromNames.length} drives`);
    this.names.set(cdrom.label, name);
    this.#need(
      name,
      cdrom,
      place,
      place.kind === 'unmapped' || (place.kind === 'file' && !place.isReplaced),
    );
  }

  #addState(name: string, state: Content | undefined, result: string, isEssential: boolean): void {
    if (state === undefined) return;
    const found = this.#mapper.place(state);
    // Its object is in the built-in store, so an RBD image has to be exported first.
    const place: Place = found.kind === 'image' ? { kind: 'unmapped' } : found;
    const why = this.#whyLeftOut(state, place);
    if (why !== null)
      this.#omissions.add(
        state.label,
        `${why}; ${result}`,
        isEssential || this.#isNotInBackup(state),
      );
    else this.#need(name, state, place, state.isImplied === true && !('isReplaced' in place));
  }

  #whyLeftOut(content: Content, place: Place): string | null {
    if (place.kind === 'none') return this.#whyNone(content);
    if (place.kind === 'image' || place.kind === 'empty') return 'it is not a file';
    if (!this.#isAbsent(content)) return null;
    return `${place.kind === 'file' ? place.path : sourceText(content.location)} was not found`;
  }

  #need(disk: string, content: Content, place: Place, optional: boolean): void {
    const backing = (content.backing ?? []).flatMap(({ location, format = null }) => {
      const found = this.#mapper.locate(location);
      const path = found.kind === place.kind ? pathOf(found) : null;
      return path === null ? [] : { path, format };
    });
    this.files.push({
      disk,
      label: content.label,
      source: sourceText(content.location),
      path: pathOf(place),
      inPackage: place.kind === 'member',
      gzip: place.kind === 'member' && place.gzip,
      ...(place.kind === 'member' &&
        place.fileBytes !== undefined && { fileBytes: place.fileBytes }),
      format: formatOf(content, place) ?? null,
      sizeBytes: content.sizeBytes ?? null,
      backingFiles: backing.map(({ path }) => path),
      backingFormats: backing.map(({ format }) => format),
      optional,
    });
  }
}

/** A file that replaces a disk may have been converted, and then its name says so. */
function formatOf({ format }: Content, place: Place): string | undefined {
  if (place.kind !== 'file' || place.isReplaced !== true) return format;
  return /\.(raw|qcow2|vmdk|vhdx?|vdi)$/.exec(place.path)?.[1] ?? format;
}

function pathOf(place: Place): string | null {
  return place.kind === 'file' ? place.path : place.kind === 'member' ? place.name : null;
}

function sourceText(location: Location): string {
  if (location.kind === 'volume') return `${location.storage}:${location.volume}`;
  if (location.kind === 'path') return location.path;
  if (location.kind === 'member') return location.name;
  return location.kind === 'elsewhere' ? location.text : '';
}
