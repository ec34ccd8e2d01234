// Finds the files that an image names for its own data, without `qemu-img`, which opens them to report them. Such a name
// may be any path of this machine, or the address of a server.

import { open, stat } from 'node:fs/promises';
import { basename } from 'node:path';
import { withFile } from '../../model/primitives/with-file.ts';
import type { ImageFormat } from './qemu-img.ts';

/** QEMU reads no more of a VMDK descriptor. */
const maxHeaderBytes = 2 ** 20;
const probeBytes = 512;
const dataFileExtension = 0x44415441;

export interface NamedFiles {
  /** The external data file of a qcow2 image. */
  readonly dataFile?: string;
  /** The extents of a VMDK that is only a descriptor. */
  readonly extents: readonly string[];
}

export async function namedFiles(path: string, format?: ImageFormat): Promise<NamedFiles> {
  if (format === 'raw') return { extents: [] };
  const head = await read(path, 0);
  const magic = head.toString('latin1', 0, 4);
  if (magic === 'QFI\xfb' && format !== 'vmdk') return { extents: [], ...dataFileOf(head) };
  // A sparse VMDK without a capacity is read as the descriptor within it.
  if (magic === 'KDMV') {
    if (head.readBigUInt64LE(12) !== 0n) return { extents: [] };
    return { extents: extentsOf(await read(path, head.readUInt32LE(28) * 512)) };
  }
  return { extents: isDescriptor(head, format) && magic !== 'COWD' ? extentsOf(head) : [] };
}

/** The text that describes a VMDK: the file itself, a part of it, or for an extent the descriptor beside it. Empty if there
 * is none. */
export async function vmdkDescriptorOf(path: string, format?: ImageFormat): Promise<string> {
  const beside = path.replace(/-(flat|delta|sesparse|[sf]\d{3,})(?=\.vmdk$)/i, '');
  if (beside !== path && (await stat(beside).catch(() => null))?.isFile() === true) {
    const descriptor = await read(beside, 0).catch(() => Buffer.alloc(0));
    if (extentsOf(descriptor).includes(basename(path))) return textOf(descriptor);
  }
  if (format !== undefined && format !== 'vmdk') return '';
  const head = await read(path, 0);
  if (head.toString('latin1', 0, 4) === 'KDMV')
    return textOf(await read(path, head.readUInt32LE(28) * 512));
  return isDescriptor(head, format) ? textOf(head) : '';
}

function isDescriptor(head: Buffer, format: ImageFormat | undefined): boolean {
  return format === 'vmdk' || head.subarray(0, probeBytes).includes('version=');
}

const textOf = (descriptor: Buffer): string => descriptor.toString('utf8').split('\0', 1)[0] ?? '';

/** https://www.qemu.org/docs/master/interop/qcow2.html */
function dataFileOf(head: Buffer): Pick<NamedFiles, 'dataFile'> {
  if (head.readUInt32BE(4) < 3 || (head.readUInt32BE(76) & 4) === 0) return {};
  for (let at = head.readUInt32BE(100); at + 8 <= head.length && head.readUInt32BE(at) !== 0;) {
    const length = head.readUInt32BE(at + 4);
    if (head.readUInt32BE(at) === dataFileExtension) {
      return { dataFile: head.toString('utf8', at + 8, at + 8 + Math.min(length, 1024)) };
    }
    at += 8 + Math.ceil(length / 8) * 8;
  }
  return { dataFile: '' };
}

/** An extent is `RW SECTORS TYPE "NAME"`. */
function extentsOf(descriptor: Buffer): string[] {
  return [...textOf(descriptor).matchAll(/RW\s+[+-]?\d+\s*\S{1,10}\s*"([^\n\r"]*)/g)].map(
    ([, name = '']) => name,
  );
}

async function read(path: string, offset: number): Promise<Buffer> {
  const bytes = Buffer.alloc(maxHeaderBytes);
  await withFile(open(path), (file) => file.read(bytes, 0, maxHeaderBytes, offset));
  return bytes;
}
