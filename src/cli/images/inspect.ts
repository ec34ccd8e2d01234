// Examines an image before anything is created. `qemu-img` alone is too tolerant: it takes any unknown file for a raw
// disk, and reads the missing end of a truncated image as zeros.

import { open, stat } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { roundSize } from '../../model/quantities.ts';
import { archiveProblem } from '../../model/vm/image-signature.ts';
import { UsageError } from '../shell/failure.ts';
import { compressedEnd } from './qcow2-end.ts';
import { formatOfName, type ImageFormat, imageFormats, qemuImg } from './qemu-img.ts';

export interface Image {
  /** Absolute, so that `qemu-img` takes it for neither an option nor a protocol. */
  readonly path: string;
  readonly format: ImageFormat;
  /** The size that a guest sees. */
  readonly sizeBytes: number;
  /** Only the first `sizeBytes` of the image are wanted. */
  readonly isCut?: boolean;
}

interface Info {
  readonly format: string;
  readonly 'virtual-size': number;
  readonly 'backing-filename'?: string;
  readonly encrypted?: boolean;
  readonly 'format-specific'?: {
    readonly data?: {
      readonly 'data-file'?: string;
      readonly extents?: readonly Extent[];
    };
  };
}

interface Extent {
  readonly filename: string;
  readonly format?: string;
  readonly 'virtual-size': number;
}

const sectorBytes = 512;
const isoBlockBytes = 2048;
/** The first volume descriptor of an ISO 9660 or UDF image. */
const volumeOffset = 16 * isoBlockBytes;
const headBytes = volumeOffset + isoBlockBytes;
const copyAgain = 'Download or copy it again.';

/** `format`: what the user says that it is. */
export async function inspectDiskImage(file: string, format?: ImageFormat): Promise<Image> {
  const path = resolve(file);
  const head = await readHead(path);
  if (format === undefined) assertNoArchive(path, head);
  const info = await readInfo(path, format);
  const found = imageFormats.find((one) => one === info.format);
  if (found === undefined) {
    const text = `${path} has the format ${info.format}, which cannot be imported.`;
    throw new UsageError(text, 'Convert it first: `qemu-img convert -O qcow2 FILE NEW.qcow2`.');
  }
  const image = { path, format: found, sizeBytes: info['virtual-size'] };
  if (format === undefined) await assertRecognised(image, head);
  assertSelfContained(path, info);
  if (found !== 'raw') await assertComplete(image, info);
  return image;
}

export async function inspectIso(file: string): Promise<Image> {
  const path = resolve(file);
  const head = await readHead(path);
  assertNoArchive(path, head);
  if (!isIso(head)) {
    const todo = 'Name an ISO 9660 or UDF image. A disk image goes to `--disk from=FILE`.';
    throw new UsageError(`${path} is not an ISO image.`, todo);
  }
  const sizeBytes = (await readInfo(path, 'raw'))['virtual-size'];
  const isPrimary = has(head, volumeOffset, '\x01CD001');
  const volumeBytes = isPrimary ? head.readUInt32LE(volumeOffset + 80) * isoBlockBytes : 0;
  if (volumeBytes > sizeBytes) throw truncated(path, sizeBytes, volumeBytes);
  return { path, format: 'raw', sizeBytes };
}

async function readHead(path: string): Promise<Buffer> {
  const head = Buffer.alloc(headBytes);
  try {
    const kind = await stat(path);
    if (!kind.isFile() && !kind.isBlockDevice()) throw new Error('it is not a file or a disk');
    const file = await open(path);
    try {
      if ((await file.read(head, 0, headBytes, 0)).bytesRead === 0) throw new Error('it is empty');
    } finally {
      await file.close();
    }
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    const why = { ENOENT: 'there is no such file', EACCES: 'permission denied' }[code ?? ''];
    const todo = 'Check the path. The image must be on the machine where this command runs.';
    throw new UsageError(`The image ${path} cannot be read: ${why ?? message}.`, todo);
  }
  return head;
}

function has(head: Buffer, offset: number, magic: string): boolean {
  return head.toString('latin1', offset, offset + magic.length) === magic;
}

function isIso(head: Buffer): boolean {
  return has(head, volumeOffset + 1, 'CD001') || has(head, volumeOffset + 1, 'BEA01');
}

function assertNoArchive(path: string, head: Buffer): void {
  const problem = archiveProblem(path, head);
  if (problem !== null) throw new UsageError(`${problem.text}.`, problem.todo);
}

async function readInfo(path: string, format?: ImageFormat): Promise<Info> {
  let text = '';
  const args = ['info', '--output=json', ...(format === undefined ? [] : ['-f', format]), path];
  const { status, stderr } = await qemuImg(args, (line) => (text += line));
  if (status === 0) return JSON.parse(text) as Info;
  if (/Failed to get .*lock/.test(stderr)) {
    throw new UsageError(`${path} is in use by another program.`, 'Shut down the VM that uses it.');
  }
  const why = stderr.replace(`Could not open '${path}': `, '');
  throw new UsageError(`${path} is damaged or incomplete: ${why}.`, copyAgain);
}

/** A raw disk has no signature, so it must at least look like a disk, or be named like one. */
async function assertRecognised({ path, format, sizeBytes }: Image, head: Buffer): Promise<void> {
  const named = formatOfName(path);
  if (named !== null && named !== format) {
    const content = format === 'raw' ? 'has no header of that format' : `has a ${format} header`;
    const todo = `If the file is intact, give its format: \`from=FILE,format=${format}\`.`;
    throw new UsageError(`${path} is named like a ${named} image, but ${content}.`, todo);
  }
  if (format !== 'raw') return;
  if (isIso(head)) {
    const todo = 'Attach it with `--cdrom FILE`, or add `,format=raw` to use it as a disk.';
    throw new UsageError(`${path} is an ISO image, not a disk image.`, todo);
  }
  const isWholeSectors = (await stat(path)).size % sectorBytes === 0;
  const hasBootSector = has(head, 510, '\x55\xaa');
  if (hasBootSector && partitionsEnd(head) > sizeBytes) {
    throw truncated(path, sizeBytes, partitionsEnd(head));
  }
  if (isWholeSectors && (hasBootSector || /\.(raw|img)$/i.test(path))) return;
  throw new UsageError(
    `${path} is not an image of a known format (${imageFormats.join(', ')}).`,
    'If it is a raw disk, use `from=FILE,format=raw`.',
  );
}

/** The size that the disk's GPT or MBR implies; 0 if it has neither. */
function partitionsEnd(head: Buffer): number {
  if (has(head, sectorBytes, 'EFI PART')) {
    return (Number(head.readBigUInt64LE(sectorBytes + 32)) + 1) * sectorBytes;
  }
  const entries = [446, 462, 478, 494].map((at) => head.subarray(at, at + 16));
  // The boot sector of a file system has code or text here.
  if (entries.some((entry) => entry[0] !== 0 && entry[0] !== 0x80)) return 0;
  const used = entries.filter((entry) => entry[4] !== 0 && entry[4] !== 0xee);
  const ends = used.map((entry) => entry.readUInt32LE(8) + entry.readUInt32LE(12));
  return Math.max(0, ...ends) * sectorBytes;
}

/** An image that names other files could bring any file of this machine into the guest. The extents of a VMDK are part
 * of it, if they lie beside it. */
function assertSelfContained(path: string, info: Info): void {
  if (info.encrypted === true) {
    throw new UsageError(`${path} is encrypted.`, 'Decrypt it first, with `qemu-img convert`.');
  }
  const { 'data-file': dataFile, extents = [] } = info['format-specific']?.data ?? {};
  const far = extents.find(({ filename }) => dirname(resolve(filename)) !== dirname(path));
  const other = info['backing-filename'] ?? dataFile ?? far?.filename;
  if (other === undefined) return;
  const kind = info['backing-filename'] === undefined ? 'data file' : 'backing file';
  throw new UsageError(
    `${path} takes data from the ${kind} ${JSON.stringify(other)}.`,
    'If you trust it, merge them first: `qemu-img convert -O qcow2 FILE NEW.qcow2`.',
  );
}

async function assertComplete({ path, format }: Image, info: Info): Promise<void> {
  const extents = info['format-specific']?.data?.extents ?? [];
  for (const { filename, format: kind, 'virtual-size': bytes } of extents) {
    const { size } = await stat(filename);
    if ((kind === 'FLAT' || kind === 'VMFS') && size < bytes)
      throw truncated(filename, size, bytes);
  }
  // Status 2 is corruption, 1 a check that could not finish. 3 is leaked space, which harms nobody.
  const check = await qemuImg(['check', '-f', format, path], () => {});
  if (check.status === 1 || check.status === 2) {
    const why = check.stderr.replace(/^ERROR:? /, '').replace(/\.$/, '');
    throw new UsageError(`${path} is damaged or truncated: ${why}.`, copyAgain);
  }
  const file = await stat(path);
  if (!file.isFile() || extents.some(({ filename }) => filename !== path)) return;
  let endBytes = format === 'qcow2' ? await compressedEnd(path) : 0;
  await qemuImg(['map', '--output=json', '-f', format, path], (line) => {
    const [, length, offset] = /"length": (\d+).*"data": true.*"offset": (\d+)/.exec(line) ?? [];
    if (offset !== undefined) endBytes = Math.max(endBytes, Number(offset) + Number(length));
  });
  if (endBytes > file.size) throw truncated(path, file.size, endBytes);
}

function truncated(path: string, hasBytes: number, needsBytes: number): UsageError {
  const text = `${path} is truncated: it has ${roundSize(hasBytes)}, and at least ${roundSize(needsBytes - hasBytes)} is missing.`;
  return new UsageError(text, copyAgain);
}
