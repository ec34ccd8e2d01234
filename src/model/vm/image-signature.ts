// Recognises image files by their start. For a disk at a path this only refuses it when its VM is created. It never
// chooses that disk's format and never runs at a start, because the guest of a raw disk can write any header.

import { type DiskFormat, formatOf } from './path-disk.ts';

/** How much of a file's start the signatures need. */
export const signatureBytes = 512;

type Signature = readonly [offset: number, magic: string, name: string];

/** LUKS is not among them: a guest may encrypt its whole raw disk. */
const images: readonly Signature[] = [
  [0, 'QFI\xfb\0\0\0\x01', 'qcow'],
  [0, 'QFI\xfb', 'qcow2'],
  [0, 'KDMV', 'VMDK'],
  [0, 'COWD', 'VMDK'],
  [0, '# Disk DescriptorFile', 'VMDK'],
  [0, '\xbe\xba\xfe\xca\0\0\0\0', 'VMDK'],
  [0, 'vhdxfile', 'VHDX'],
  [0, 'conectix', 'VHD'],
  [64, '\x7f\x10\xda\xbe', 'VDI'],
  [0, 'QED\0', 'QED'],
  [0, 'WithoutFreeSpace', 'Parallels'],
  [0, 'WithouFreSpacExt', 'Parallels'],
  [0, 'Bochs Virtual HD Image', 'Bochs'],
];

const archives: readonly (readonly [...Signature, tool: string])[] = [
  [0, '\xfd7zXZ', 'xz', 'unxz'],
  [0, '\x1f\x8b\x08', 'gzip', 'gunzip'],
  [0, '\x28\xb5\x2f\xfd', 'zstd', 'unzstd'],
  [0, '\x89LZO\0', 'lzop', 'lzop -d'],
  [0, 'BZh', 'bzip2', 'bunzip2'],
  [0, 'PK\x03\x04', 'zip', 'unzip'],
  [257, 'ustar', 'tar or OVA', 'tar xf'],
];

/** The first volume descriptor of an ISO 9660 or UDF image. */
export const volumeOffset = 16 * 2048;

export function isIso(head: Uint8Array): boolean {
  return hasMagic(head, volumeOffset + 1, 'CD001') || hasMagic(head, volumeOffset + 1, 'BEA01');
}

/** The name of the format. A raw disk has no signature. */
export function imageOf(head: Uint8Array): string | undefined {
  return images.find(([offset, magic]) => hasMagic(head, offset, magic))?.[2];
}

export function archiveOf(head: Uint8Array): string | undefined {
  return archives.find(([offset, magic]) => hasMagic(head, offset, magic))?.[2];
}

export interface FormatProblem {
  readonly text: string;
  readonly hint: string;
}

/** For a file that a user gives in place of a raw disk. Its header may be a conversion's or its guest's, so only its name
 * can tell. */
export function rawReplacementProblem(name: string, head: Uint8Array): FormatProblem | null {
  const found = /\.raw$/i.test(name) ? undefined : imageOf(head);
  if (found === undefined) return null;
  return {
    text: `${name} looks like a ${found} image, and the definition says that the disk is raw`,
    hint: `If you have converted the disk, let its name end in .${found.toLowerCase()}. If it is raw, let it end in .raw.`,
  };
}

/** Returns null if the file is no archive. */
export function archiveProblem(path: string, head: Uint8Array): FormatProblem | null {
  const [, , name, tool] = archives.find(([offset, magic]) => hasMagic(head, offset, magic)) ?? [];
  if (name === undefined) return null;
  const hint = `Unpack it first (\`${tool} FILE\`), and name the image that is in it.`;
  return { text: `${path} is an archive (${name}), not an image`, hint };
}

/** vSphere writes `encryptionKeys` and an I/O filter; Workstation and Fusion write `encryption.keySafe`. */
const vmdkEncryption =
  /^[ \t]*(encryption(Keys|\.\w+)[ \t]*=[ \t]*"?[^"\s]|ddb\.iofilters[ \t]*=.*vmwarevmcrypt)/im;

/** Returns null unless the descriptor is that of an encrypted VMDK. Nothing in the extents shows that they are ciphertext. */
export function vmdkEncryptionProblem(path: string, descriptor: string): FormatProblem | null {
  if (!vmdkEncryption.test(descriptor)) return null;
  return {
    text: `${path} is encrypted`,
    hint: 'Decrypt it in VMware first. In vSphere, shut the VM down and give the disk a storage policy without encryption.',
  };
}

/** The sizes of the sectors that VMware shows the guest. */
export function vmdkSectorsOf(descriptor: string): { logical: number; physical: number } {
  const stated = (kind: string): string | undefined =>
    new RegExp(`^[ \\t]*ddb\\.${kind}SectorSize[ \\t]*=[ \\t]*"?(\\d{1,9})`, 'im').exec(
      descriptor,
    )?.[1];
  return { logical: Number(stated('logical') ?? 512), physical: Number(stated('physical') ?? 512) };
}

/** A partition table counts in logical sectors, so a guest would find nothing on a copy with other ones. */
export function logicalSectorProblem(subject: string, bytes: number): FormatProblem | null {
  if (bytes === 512) return null;
  return {
    text: `${subject} has logical sectors of ${bytes} bytes, and the guest could not read it with Holdfast's 512`,
    hint: 'In the old VM, move its data to a disk with sectors of 512 bytes.',
  };
}

/** Returns why a copy of the VMDK with this descriptor would be useless, or null. */
export function vmdkProblem(path: string, descriptor: string): FormatProblem | null {
  return (
    vmdkEncryptionProblem(path, descriptor) ??
    logicalSectorProblem(path, vmdkSectorsOf(descriptor).logical)
  );
}

/** Returns why the file cannot be a disk at a path, or null. `format` is what the user gave. `head` is the start of the
 * file; if it is null, because the file cannot be read here, the name decides. */
export function formatProblem(
  path: string,
  format: DiskFormat | undefined,
  head: Uint8Array | null,
): FormatProblem | null {
  if (format === 'raw') return null;
  if (head === null) {
    const named = format === undefined ? imageOfName(path) : undefined;
    return named === undefined ? null : foreign(`${path} is named like a ${named} image`);
  }
  const found = imageOf(head);
  if (found === undefined) return archiveProblem(path, head);
  if (found !== 'qcow2') return foreign(`${path} is a ${found} image`);
  if ((format ?? formatOf(path)) === 'qcow2') return null;
  return {
    text: `${path} contains a qcow2 image, but its name does not end in .qcow2`,
    hint: 'Add `,format=qcow2` or `,format=raw`.',
  };
}

/** The data file of a flat VMDK is raw, and so is a fixed VHD but for its footer. */
function imageOfName(path: string): string | undefined {
  if (/-flat\.vmdk$/i.test(path)) return undefined;
  return /\.(vmdk|vhdx|vdi|qed)$/i.exec(path)?.[1]?.toUpperCase();
}

function foreign(text: string): FormatProblem {
  return {
    text: `${text}; a disk at a path must be raw or qcow2`,
    hint: 'Convert it with `qemu-img convert -O qcow2 FILE NEW.qcow2`. If it really is a raw disk, add `,format=raw`.',
  };
}

export function hasMagic(head: Uint8Array, offset: number, magic: string): boolean {
  return String.fromCharCode(...head.subarray(offset, offset + magic.length)) === magic;
}
