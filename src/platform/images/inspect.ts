// Examines an image before anything is created. `qemu-img` alone is too tolerant: it takes any unknown file for a raw
// disk, and reads the missing end of a truncated image as zeros.

import { open, stat } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { withFile } from '../../model/primitives/with-file.ts';
import { roundSize } from '../../model/quantities.ts';
import { LocalFileError, UsageError } from '../../model/text/usage-error.ts';
import {
  archiveProblem,
  hasMagic,
  imageOf,
  isIso,
  vmdkProblem,
  volumeOffset,
} from '../../model/vm/image-signature.ts';
import { namedFiles, vmdkDescriptorOf } from './named-files.ts';
import { compressedEnd } from './qcow2-end.ts';
import { formatOfName, type ImageFormat, imageFormats, qemuImg } from './qemu-img.ts';
import { readVhdFooter, type VhdFooter } from './vhd.ts';

export interface Image {
  /** Absolute, so that `qemu-img` takes it for neither an option nor a protocol. */
  readonly path: string;
  /** What the user calls it, if `path` is a temporary file. */
  readonly name?: string;
  readonly format: ImageFormat;
  /** The size that a guest sees. */
  readonly sizeBytes: number;
  /** Only the first `sizeBytes` of the image are wanted. */
  readonly isCut?: boolean;
  /** The image that has the data which this one lacks. */
  readonly backing?: Image;
  /** A guest is writing to it, so it is read without a lock. */
  readonly isLive?: boolean;
}

interface Info {
  readonly format: string;
  readonly 'virtual-size': number;
  readonly 'backing-filename'?: string;
  readonly 'backing-filename-format'?: string;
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
const headBytes = volumeOffset + isoBlockBytes;
const copyAgain = 'Download or copy it again.';

/** `format`: what the user says that it is. `backingFiles` replace the names in the images, the nearest first; an image
 * that needs more of them is refused. `backingFormats` replace the formats in the images. */
export async function inspectDiskImage(
  file: string,
  format?: ImageFormat,
  backingFiles: readonly string[] = [],
  backingFormats: readonly ImageFormat[] = [],
  isLive = false,
): Promise<Image> {
  const path = resolve(file);
  const head = await readHead(path);
  if (format === undefined) assertNoArchive(path, head);
  await assertUsableVmdk(path, format);
  const signature = imageOf(head);
  if (format === 'vhd' || (format === undefined && (signature ?? 'VHD') === 'VHD')) {
    const footer = await readVhdFooter(path);
    if (footer || format || signature || /\.vhd$/i.test(path)) return inspectVhd(path, footer);
  }
  const info = await readInfo(path, format, isLive);
  const found = imageFormats.find((one) => one === info.format);
  if (found === undefined) {
    const text = `${path} has the format ${info.format}, which cannot be imported.`;
    throw new LocalFileError(text, 'Convert it first: `qemu-img convert -O qcow2 FILE NEW.qcow2`.');
  }
  const image = { path, format: found, sizeBytes: info['virtual-size'], ...(isLive && { isLive }) };
  if (format === undefined) await assertRecognised(image, head);
  const [next, ...further] = backingFiles;
  assertSelfContained(path, info, next !== undefined);
  // Tables that change during the check would look damaged.
  if (found !== 'raw' && !isLive) await assertComplete(image, info);
  if (next === undefined) return image;
  const backing = backingIn(info);
  if (backing === null)
    throw new UsageError(`${path} has no backing file, but ${next} is given as one.`, '');
  const [below = backing.format, ...formats] = backingFormats;
  if (below === undefined) {
    const text = `${path} does not give its backing file ${JSON.stringify(backing.name)} a known format.`;
    throw new UsageError(text, 'State it with `backingFormats`.');
  }
  return { ...image, backing: await inspectDiskImage(next, below, further, formats) };
}

async function inspectVhd(path: string, footer: VhdFooter | null): Promise<Image> {
  if (footer === null)
    throw new UsageError(`${path} is truncated, or no VHD: it has no footer.`, copyAgain);
  const { type, sizeBytes, offset } = footer;
  if (type === 'differencing') {
    const hint = 'Merge it into its parent first, such as with `Merge-VHD` in Hyper-V.';
    throw new UsageError(`${path} is a differencing VHD, which has only a part of its disk.`, hint);
  }
  if (type === 'dynamic') {
    await readInfo(path, 'vhd'); // fails if a block lies beyond the file's end
    return { path, format: 'vhd', sizeBytes };
  }
  if (sizeBytes > offset) throw truncated(path, offset, sizeBytes);
  return { path, format: 'raw', sizeBytes, isCut: true };
}

interface Backing {
  /** As the image spells it. */
  readonly name: string;
  /** Older releases of `qemu-img` did not record it. */
  readonly format: ImageFormat | undefined;
}

/** Returns the backing file that an image names, without opening that. */
export async function backingOf(path: string, format: ImageFormat): Promise<Backing | null> {
  await readHead(path);
  return backingIn(await readInfo(path, format, true));
}

/** The size that an image's header states, without a check of its content. */
export async function virtualSize(path: string, format?: ImageFormat): Promise<number> {
  return (await readInfo(path, format))['virtual-size'];
}

/** The format is never guessed: a guest may have written any header into a raw backing file. */
function backingIn(info: Info): Backing | null {
  const name = info['backing-filename'];
  if (name === undefined) return null;
  const stated = info.format === 'vmdk' ? 'vmdk' : info['backing-filename-format'];
  return { name, format: imageFormats.find((one) => one === stated) };
}

export async function assertNotInUse(path: string): Promise<void> {
  if (await isInUse(path)) throw inUse(path);
}

/** Whether a QEMU program has the file open for writing. Reading a raw file asks for no lock, so `blkdebug` adds one. */
export async function isInUse(path: string): Promise<boolean> {
  await readHead(path);
  const image = await fileNode(path);
  const file = { driver: 'blkdebug', 'unshare-child-perms': ['write'], image };
  const { stderr } = await qemuImg(
    ['info', `json:${JSON.stringify({ driver: 'raw', file })}`],
    () => {},
  );
  return isLocked(stderr);
}

const isLocked = (stderr: string): boolean => /Failed to get .*lock/.test(stderr);

function inUse(path: string): UsageError {
  return new UsageError(`${path} is in use by another program.`, 'Shut down the VM that uses it.');
}

async function fileNode(filename: string): Promise<object> {
  return { driver: (await stat(filename)).isBlockDevice() ? 'host_device' : 'file', filename };
}

/** Describes an image to `qemu-img`, which then opens no backing file but those that were examined. */
export async function imageNode({ path, format, backing }: Image): Promise<object> {
  if (format === 'vhd')
    return { driver: 'vpc', force_size_calc: 'current_size', file: await fileNode(path) };
  const below = backing === undefined ? null : await imageNode(backing);
  const hasBacking = format === 'qcow2' || format === 'vmdk';
  return { driver: format, file: await fileNode(path), ...(hasBacking ? { backing: below } : {}) };
}

export async function inspectIso(file: string): Promise<Image> {
  const path = resolve(file);
  const head = await readHead(path);
  assertNoArchive(path, head);
  if (!isIso(head)) {
    const hint = 'Name an ISO 9660 or UDF image. A disk image goes to `--disk from=FILE`.';
    throw new LocalFileError(`${path} is not an ISO image.`, hint);
  }
  const sizeBytes = (await readInfo(path, 'raw'))['virtual-size'];
  const isPrimary = hasMagic(head, volumeOffset, '\x01CD001');
  const volumeBytes = isPrimary ? head.readUInt32LE(volumeOffset + 80) * isoBlockBytes : 0;
  if (volumeBytes > sizeBytes) throw truncated(path, sizeBytes, volumeBytes);
  return { path, format: 'raw', sizeBytes };
}

export async function readHead(path: string): Promise<Buffer> {
  const head = Buffer.alloc(headBytes);
  try {
    const kind = await stat(path);
    if (!kind.isFile() && !kind.isBlockDevice()) throw new Error('it is not a file or a disk');
    const { bytesRead } = await withFile(open(path), (file) => file.read(head, 0, headBytes, 0));
    if (bytesRead === 0) throw new Error('it is empty');
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    const why = { ENOENT: 'there is no such file', EACCES: 'permission denied' }[code ?? ''];
    const hint = 'Check the path. The image must be on the machine where this command runs.';
    throw new UsageError(`The image ${path} cannot be read: ${why ?? message}.`, hint);
  }
  return head;
}

export function assertNoWebPage(name: string, head: Buffer): void {
  if (
    !/^\s*<(!doctype html|html|head|body|!--|\?xml[^]*<html)/i.test(head.toString('utf8', 0, 1024))
  )
    return;
  const hint = 'Use the address of the file itself, not that of a download or login page.';
  throw new UsageError(`${name} is an HTML page, not an image.`, hint);
}

function assertNoArchive(path: string, head: Buffer): void {
  assertNoWebPage(path, head);
  const problem = archiveProblem(path, head);
  if (problem !== null) throw new LocalFileError(`${problem.text}.`, problem.hint);
}

/** `qemu-img` knows nothing of VMware's encryption and sector sizes, and would make a useless copy. */
async function assertUsableVmdk(path: string, format?: ImageFormat): Promise<void> {
  const problem = vmdkProblem(path, await vmdkDescriptorOf(path, format));
  if (problem !== null) throw new UsageError(`${problem.text}.`, problem.hint);
}

async function readInfo(path: string, format?: ImageFormat, isLive = false): Promise<Info> {
  const { dataFile, extents } = await namedFiles(path, format);
  const isFar = (name: string): boolean =>
    /^[^/]*:/.test(name) || dirname(resolve(dirname(path), name)) !== dirname(path);
  const other = dataFile ?? extents.find(isFar);
  if (other !== undefined) throw takesData(path, 'data file', other);
  let text = '';
  const driver = format === 'vhd' ? 'vpc' : format;
  const options = [...(driver === undefined ? [] : ['-f', driver]), ...(isLive ? ['-U'] : [])];
  const args = ['info', '--output=json', ...options, path];
  const { status, stderr } = await qemuImg(args, (line) => (text += line));
  if (status === 0) return JSON.parse(text) as Info;
  if (isLocked(stderr)) throw inUse(path);
  const why = stderr.replace(`Could not open '${path}': `, '');
  throw new UsageError(`${path} is damaged or incomplete: ${why}.`, copyAgain);
}

/** A raw disk has no signature, so it must at least look like a disk, or be named like one. */
async function assertRecognised({ path, format, sizeBytes }: Image, head: Buffer): Promise<void> {
  const named = formatOfName(path);
  if (named !== null && named !== format) {
    const content = format === 'raw' ? 'has no header of that format' : `has a ${format} header`;
    const hint = `If the file is intact, give its format: \`from=FILE,format=${format}\`.`;
    throw new LocalFileError(`${path} is named like a ${named} image, but ${content}.`, hint);
  }
  if (format !== 'raw') return;
  if (isIso(head)) {
    const hint = 'Attach it with `--cdrom FILE`, or add `,format=raw` to use it as a disk.';
    throw new LocalFileError(`${path} is an ISO image, not a disk image.`, hint);
  }
  const isWholeSectors = (await stat(path)).size % sectorBytes === 0;
  const hasBootSector = hasMagic(head, 510, '\x55\xaa');
  if (hasBootSector && partitionsEnd(head) > sizeBytes) {
    throw truncated(path, sizeBytes, partitionsEnd(head));
  }
  if (isWholeSectors && (hasBootSector || /\.(raw|img)$/i.test(path))) return;
  throw new LocalFileError(
    `${path} is not an image of a known format (${imageFormats.join(', ')}).`,
    'If it is a raw disk, use `from=FILE,format=raw`.',
  );
}

/** The size that the disk's GPT or MBR implies; 0 if it has neither. */
function partitionsEnd(head: Buffer): number {
  if (hasMagic(head, sectorBytes, 'EFI PART')) {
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
function assertSelfContained(path: string, info: Info, mayHaveBacking: boolean): void {
  if (info.encrypted === true) {
    throw new UsageError(`${path} is encrypted.`, 'Decrypt it first, with `qemu-img convert`.');
  }
  const { 'data-file': dataFile, extents = [] } = info['format-specific']?.data ?? {};
  const far = extents.find(({ filename }) => dirname(resolve(filename)) !== dirname(path));
  const other = dataFile ?? far?.filename;
  if (other !== undefined) throw takesData(path, 'data file', other);
  const backing = info['backing-filename'];
  if (backing !== undefined && !mayHaveBacking) throw takesData(path, 'backing file', backing);
}

function takesData(path: string, kind: string, other: string): UsageError {
  return new LocalFileError(
    `${path} takes data from the ${kind} ${JSON.stringify(other)}.`,
    'If you trust it, merge them first: `qemu-img convert -O qcow2 FILE NEW.qcow2`.',
  );
}

async function assertComplete(image: Image, info: Info): Promise<void> {
  const { path, format } = image;
  const alone =
    info['backing-filename'] === undefined
      ? ['-f', format, path]
      : [`json:${JSON.stringify(await imageNode(image))}`];
  const extents = info['format-specific']?.data?.extents ?? [];
  for (const { filename, format: kind, 'virtual-size': bytes } of extents) {
    const { size } = await stat(filename);
    if ((kind === 'FLAT' || kind === 'VMFS') && size < bytes)
      throw truncated(filename, size, bytes);
  }
  // Status 2 is corruption, 1 a check that could not finish. 3 is leaked space, which harms nobody.
  const check = await qemuImg(['check', ...alone], () => {});
  if (check.status === null) throw new UsageError(`The check of ${path} was killed.`, copyAgain);
  if (check.status === 1 || check.status === 2) {
    const why = check.stderr.replace(/^ERROR:? /, '').replace(/\.$/, '');
    throw new UsageError(`${path} is damaged or truncated: ${why}.`, copyAgain);
  }
  const file = await stat(path);
  if (!file.isFile() || extents.some(({ filename }) => filename !== path)) return;
  const compressedBytes = format === 'qcow2' ? await compressedEnd(path) : 0;
  if (compressedBytes === null)
    throw new UsageError(
      `${path} is damaged or truncated: its tables do not fit into it.`,
      copyAgain,
    );
  let endBytes = compressedBytes;
  const map = await qemuImg(['map', '--output=json', ...alone], (line) => {
    const [, length, offset] = /"length": (\d+).*"data": true.*"offset": (\d+)/.exec(line) ?? [];
    if (offset !== undefined) endBytes = Math.max(endBytes, Number(offset) + Number(length));
  });
  if (map.status === null) throw new UsageError(`The check of ${path} was killed.`, copyAgain);
  if (endBytes > file.size) throw truncated(path, file.size, endBytes);
}

function truncated(path: string, hasBytes: number, needsBytes: number): UsageError {
  const text = `${path} is truncated: it has ${roundSize(hasBytes)}, and at least ${roundSize(needsBytes - hasBytes)} is missing.`;
  return new UsageError(text, copyAgain);
}
