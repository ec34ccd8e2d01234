// The files and disks of an OVF package (DMTF DSP0243, sections 7.1 and 9.1). A package is often a download, so it may
// name only files of its own.

import { valueOr } from '../../model/primitives/value-or.ts';
import { assertAtMost, type Content, invalid, wholeNumber } from '../foreign-vm.ts';
import type { XmlNode } from '../xml.ts';
import { titleOf } from './items.ts';

export interface PackageFile {
  readonly id: string;
  /** A relative path that stays inside the package. */
  readonly name: string;
  /** As stored. */
  readonly sizeBytes: number | undefined;
  readonly gzip: boolean;
}

/** Returns the path without `./`; null if it could leave its folder. */
export function memberName(path: string): string | null {
  const name = path.replace(/^(\.\/)+/, '');
  const isPlain = name.split('/').every((step) => !['', '.', '..'].includes(step));
  return isPlain && !/[\p{Cc}\\]|^[a-z][\w+.-]*:/iu.test(name) ? name : null;
}

export function packageFiles(envelope: XmlNode): PackageFile[] {
  // oVirt states what a volume occupies, or its capacity.
  const hasSizes = envelope.value('DiskSection/Disk@volume-format') === undefined;
  return envelope.all('References/File').map((file) => {
    const href = file.attribute('href') ?? '';
    const name = memberName(withoutEscapes(href));
    if (name === null)
      throw invalid(`The OVF names the file ${JSON.stringify(href)}, which is outside its package`);
    if (file.attribute('chunkSize') !== undefined) {
      throw invalid(
        `${name} is split into chunks`,
        'Join them with `cat`, and remove ovf:chunkSize and the manifest.',
      );
    }
    const compression = file.value('@compression') ?? 'identity';
    if (!['gzip', 'identity'].includes(compression))
      throw invalid(`${name} has the unknown compression ${compression}`);
    // Exporters that do not know the size write 0 or -1.
    const size = hasSizes ? file.value('@size')?.replace(/^-1$/, '0') : undefined;
    const sizeBytes = wholeNumber(`The size of ${name}`, size) || undefined;
    return { id: file.attribute('id') ?? '', name, sizeBytes, gzip: compression === 'gzip' };
  });
}

function withoutEscapes(href: string): string {
  return valueOr(() => decodeURIComponent(href), href);
}

/** The number of bytes in a programmatic unit (DSP0004), such as `byte * 2^20`, or in one of its older names. */
export function unitBytes(unit: string): number {
  const text = unit.toLowerCase().replaceAll(' ', '');
  if (/^bytes?(\*\d{1,13}(\^\d{1,2})?){0,4}$/.test(text)) {
    const factors = [...text.matchAll(/(\d+)(?:\^(\d+))?/g)];
    return factors.reduce((bytes, [, base, power = 1]) => bytes * Number(base) ** Number(power), 1);
  }
  const [, prefix] = /^([kmgt])(?:i?b|(?:ilo|ega|iga|era)bytes?)$/.exec(text) ?? [];
  if (prefix === undefined) throw invalid(`The OVF has the unknown unit ${JSON.stringify(unit)}`);
  return 1024 ** ('kmgt'.indexOf(prefix) + 1);
}

/** Follows the HostResource of an item: `ovf:/disk/ID` or `ovf:/file/ID`, also without the scheme or the first slash,
 * or the bare id of a disk or of its file. */
export class References {
  readonly #files: readonly PackageFile[];
  readonly #disks: readonly XmlNode[];
  readonly #properties: ReadonlyMap<string, string>;
  readonly #used = new Set<XmlNode>();

  constructor(envelope: XmlNode, properties: ReadonlyMap<string, string>) {
    this.#files = packageFiles(envelope);
    this.#disks = envelope.all('DiskSection/Disk');
    this.#properties = properties;
    assertAtMost(this.#disks.length, 500, 'disks');
  }

  get unusedDisks(): XmlNode[] {
    return this.#disks.filter((disk) => !this.#used.has(disk));
  }

  diskOf(item: XmlNode): XmlNode | undefined {
    const { kind, id } = resourceOf(item);
    if (id === '') return undefined;
    const having = (key: string) => this.#disks.filter((disk) => disk.attribute(key) === id);
    const byId = kind === 'file' ? [] : having('diskId');
    const found = byId.length > 0 ? byId : having('fileRef');
    if (kind !== 'disk' && found.length === 0) return undefined;
    const disk = only(found, `disk ${id}`);
    this.#used.add(disk);
    return disk;
  }

  contentOf(item: XmlNode, { mayHaveParent = false } = {}): Content {
    const { kind, id } = resourceOf(item);
    const disk = this.diskOf(item);
    if (kind === 'file') return { label: id, location: this.#locate(id) };
    const [quantity, unit] = [item.value('VirtualQuantity'), item.value('AllocationUnits')];
    if (id === '' && quantity !== undefined && unit?.startsWith('byte') === true) {
      const sizeBytes = wholeNumber(`The size of ${titleOf(item)}`, quantity) * unitBytes(unit);
      return { label: titleOf(item), location: { kind: 'empty' }, sizeBytes };
    }
    if (disk === undefined) {
      const text = id || 'a place that the OVF does not name';
      return { label: id || titleOf(item), location: { kind: 'elsewhere', text } };
    }
    const label = disk.value('@diskId') ?? id;
    if (disk.value('@parentRef') !== undefined && !mayHaveParent) {
      throw invalid(
        `Disk ${label} holds only the changes to another disk`,
        'Export the VM without snapshots or linked clones.',
      );
    }
    const file = disk.value('@fileRef');
    const sizeBytes = this.#capacityOf(disk, `The capacity of disk ${label}`);
    if (file !== undefined) return { label, location: this.#locate(file), sizeBytes };
    if (sizeBytes === undefined) throw invalid(`Disk ${label} has neither a file nor a capacity`);
    return { label, location: { kind: 'empty' }, sizeBytes };
  }

  #capacityOf(disk: XmlNode, what: string): number | undefined {
    const text = disk.value('@capacity')?.replace(/^\$\{(.+)\}$/, (_, key: string) => {
      const value = this.#properties.get(key);
      if (value) return value;
      throw invalid(
        `${what} is the property ${key}, which has no default`,
        'Write a number into its ovf:capacity.',
      );
    });
    if (text === undefined) return undefined;
    return wholeNumber(what, text) * unitBytes(disk.value('@capacityAllocationUnits') ?? 'byte');
  }

  /** oVirt refers to a file by its name. */
  #locate(id: string): Content['location'] {
    const byId = this.#files.filter((file) => file.id === id);
    const found = byId.length > 0 ? byId : this.#files.filter((file) => file.name === id);
    const { name, gzip, sizeBytes } = only(found, `file ${id}`);
    return { kind: 'member', name, gzip, fileBytes: sizeBytes };
  }
}

function resourceOf(item: XmlNode): { kind: string | undefined; id: string } {
  const text = item.value('HostResource') ?? '';
  const [, kind, id = text] = /^(?:ovf:)?\/{0,2}(disk|file)\/(.+)$/.exec(text) ?? [];
  return { kind, id };
}

function only<Item>([first, second]: readonly Item[], what: string): Item {
  if (first !== undefined && second === undefined) return first;
  throw invalid(
    `The OVF uses ${what}, and ${first === undefined ? 'does not define it' : 'defines it twice'}`,
  );
}
