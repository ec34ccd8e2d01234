// The files and disks of an OVF package (DMTF DSP0243, sections 7.1 and 9.1). A package is often a download, so it may
// name only files of its own.

import { type Content, invalid, wholeNumber } from '../foreign-vm.ts';
import type { XmlNode } from '../xml.ts';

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
    const sizeBytes =
      wholeNumber(`The size of ${name}`, file.value('@size')?.replace(/^-1$/, '0')) || undefined;
    return { id: file.attribute('id') ?? '', name, sizeBytes, gzip: compression === 'gzip' };
  });
}

function withoutEscapes(href: string): string {
  try {
    return decodeURIComponent(href);
  } catch {
    return href;
  }
}

/** The number of bytes in a programmatic unit (DSP0004), such as `byte * 2^20`, or in one of its older names. */
export function unitBytes(unit: string): number {
  const text = unit.toLowerCase().replaceAll(' ', '');
  const [whole, base = '1', exponent = '1'] =
    /^bytes?(?:\*(\d{1,13})(?:\^(\d{1,2}))?)?$/.exec(text) ?? [];
  if (whole !== undefined) return Number(base) ** Number(exponent);
  const [, prefix] = /^([kmgt])(?:i?b|(?:ilo|ega|iga|era)bytes?)$/.exec(text) ?? [];
  if (prefix === undefined) throw invalid(`The OVF has the unknown unit ${JSON.stringify(unit)}`);
  return 1024 ** ('kmgt'.indexOf(prefix) + 1);
}

/** Follows a HostResource such as `ovf:/disk/vmdisk1` or `ovf:/file/file2`. */
export function contentAt(
  envelope: XmlNode,
  files: readonly PackageFile[],
  resource: string,
): Content {
  const [, kind, id = ''] = /^(?:ovf:)?\/(disk|file)\/(.+)$/.exec(resource) ?? [];
  const located = (fileId: string): Content['location'] => {
    const { name, gzip } = only(
      files.filter((file) => file.id === fileId),
      `file ${fileId}`,
    );
    return { kind: 'member', name, gzip };
  };
  if (kind === undefined)
    return { label: resource, location: { kind: 'elsewhere', text: resource } };
  if (kind === 'file') return { label: id, location: located(id) };
  const disks = envelope.all('DiskSection/Disk');
  const disk = only(
    disks.filter((one) => one.attribute('diskId') === id),
    `disk ${id}`,
  );
  if (disk.value('@parentRef') !== undefined) {
    throw invalid(
      `Disk ${id} holds only the changes to another disk`,
      'Export the VM without snapshots or linked clones.',
    );
  }
  const capacity = wholeNumber(`The capacity of disk ${id}`, disk.value('@capacity') ?? '');
  const file = disk.value('@fileRef');
  return {
    label: id,
    location: file === undefined ? { kind: 'empty' } : located(file),
    sizeBytes: capacity * unitBytes(disk.value('@capacityAllocationUnits') ?? 'byte'),
  };
}

function only<Item>([first, second]: readonly Item[], what: string): Item {
  if (first !== undefined && second === undefined) return first;
  throw invalid(
    `The OVF uses ${what}, and ${first === undefined ? 'does not define it' : 'defines it twice'}`,
  );
}
