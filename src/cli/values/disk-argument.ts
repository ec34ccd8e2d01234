// The value of `vm create --disk`: a size, `from=FILE`, `path=PATH` or `image=NAME`, with options separated by commas. As
// in QEMU, `,,` is a comma in a file name. A single comma is one too, unless what follows it looks like an option.

import { InvalidArgumentError } from '@commander-js/extra-typings';
import { limits } from '../../model/limits.ts';
import { diskFormats, isPlainPath } from '../../model/vm/path-disk.ts';
import { type ImageFormat, imageFormats } from '../../platform/images/qemu-img.ts';
import type { VmRequestBody } from '../../schema/vm/vm-request.ts';
import { plainName } from '../shell/arguments.ts';
import { oneOf, Settings, withHome } from '../shell/settings.ts';
import { diskSettingNames, diskSettingsArgument } from './disk-options.ts';
import { diskSize, yesOrNo } from './quantity-arguments.ts';

/** A disk as the user describes it. `from` is the file, URL or `image:NAME` that a new disk gets its content from. */
export type DiskSource = Omit<VmRequestBody['disks'][number], 'from'> & {
  readonly from?: {
    readonly file: string;
    readonly format?: ImageFormat;
    readonly backingFiles?: readonly string[];
    readonly backingFormats?: readonly ImageFormat[];
    /** A guest is writing to the file. */
    readonly isLive?: boolean;
  };
};

/** Ours, and those of QEMU and Proxmox that people may copy. */
const knownOption =
  /^\s*(path|from|full|size|format|unfenced|policy|required|scratch|storage|image|label|bus|backup|(read-|write-)?(iops|bandwidth)|file|backing|cache|aio|discard|if|media|serial|read-?only|ro|rw|shared|raw|qcow2)(=|$)/i;
const anyOption = /^\s*[a-z][\w.-]*\s*=/i;
const imageName = /\.(qcow2|raw|img|vmdk|vhdx|vdi)$/i;

/** Once for each disk. */
export function diskArguments(text: string, earlier: readonly DiskSource[] = []): DiskSource[] {
  const parts = partsOf(text);
  const has = (key: string): boolean => parts.some((part) => part.trim().startsWith(`${key}=`));
  if (has('path')) return [...earlier, pathDisk(parts)];
  const [first = '', ...rest] = parts;
  if (/^\d+,\d/.test(text)) diskSize(text); // throws: that comma is part of the number
  const named = first.includes('=') ? parts : [`size=${first}`, ...rest];
  if (!first.includes('=')) diskSize(first); // its error must not quote a `size=` that nobody typed
  return [...earlier, objectDisk(named)];
}

/** The value for a disk that is a copy of another, and so needs no size. */
export function copiedDiskArgument(text: string): DiskSource {
  const [first = '', ...rest] = partsOf(text);
  if (!first.includes('=')) diskSize(first);
  const disk = objectDisk([first.includes('=') ? first : `size=${first}`, ...rest], false);
  if ((disk.from ?? disk.image ?? disk.scratch) === undefined) return disk;
  throw new InvalidArgumentError('A copy of another disk excludes from=, image= and scratch=.');
}

/** The sizes in a value, as they were typed. */
export function diskSizeTexts(text: string): string[] {
  return partsOf(text).map((part) => part.trim().replace(/^size=/, ''));
}

function partsOf(text: string): string[] {
  const pieces = [...text.matchAll(/(?:^|,)((?:[^,]|,,)*)/g)].map(([, piece = '']) =>
    piece.replaceAll(',,', ','),
  );
  const parts: string[] = [];
  for (const [index, piece] of pieces.entries()) {
    const last = parts.at(-1) ?? '';
    const isInName = /^\s*(path|from)=/.test(last) && !startsOption(last, pieces.slice(index));
    if (isInName) parts[parts.length - 1] = `${last},${piece}`;
    else parts.push(piece);
  }
  return parts;
}

/** A directory's name may look like an option, as in `/run/gvfs/smb-share:server=nas,share=vms/web.img`. */
function startsOption(name: string, [next = '', ...later]: readonly string[]): boolean {
  if (next === '' || knownOption.test(next)) return true;
  if (!anyOption.test(next)) return imageName.test(name) && !/[/.]/.test(next);
  return imageName.test(name) || ![next, ...later].some((piece) => piece.includes('/'));
}

function pathDisk(parts: readonly string[]): DiskSource {
  const keys = ['path', 'format', 'unfenced', ...diskSettingNames];
  const other = parts.find((part) => !keys.some((key) => part.trimStart().startsWith(`${key}=`)));
  if (other !== undefined) {
    throw new InvalidArgumentError(
      `${JSON.stringify(other)}: a disk with path= takes only format=, unfenced=, label=, bus=, serial=, backup= and limits. Write a comma in a file name as ,, (two commas).`,
    );
  }
  const settings = new Settings(parts, keys);
  // `Settings` trims, but a file name may end in a space.
  const typed = parts.find((part) => /^\s*path=/.test(part)) ?? '';
  const path = withHome(typed.slice(typed.indexOf('=') + 1));
  if (!isPlainPath(path)) {
    throw new InvalidArgumentError(
      `Expected an absolute path of at most ${limits.maxPathLength} characters without \`.\`, \`..\`, \`//\` or control characters.`,
    );
  }
  return {
    path,
    ...settings.field('format', pathFormat, 'format'),
    ...settings.field('unfenced', yesOrNo, 'unfenced'),
    ...diskSettingsArgument(settings),
  };
}

function pathFormat(text: string): (typeof diskFormats)[number] {
  if (!['vmdk', 'vhdx', 'vdi'].includes(text)) return oneOf(diskFormats)(text);
  throw new InvalidArgumentError(
    `Expected ${diskFormats.join(' or ')}. Import the image with from=FILE, or convert it with qemu-img.`,
  );
}

function objectDisk(parts: readonly string[], needsSize = true): DiskSource {
  const keys = [
    'size',
    'from',
    'full',
    'format',
    'policy',
    'required',
    'scratch',
    'storage',
    'image',
  ] as const;
  const settings = new Settings(parts, [...keys, ...diskSettingNames]);
  const [file] = settings.all('from');
  const format = settings.field('format', oneOf(imageFormats), 'format');
  const disk = {
    ...settings.field('size', diskSize, 'sizeBytes'),
    ...settings.field('full', yesOrNo, 'full'),
    ...settings.field('policy', String, 'policy'),
    ...settings.field('required', yesOrNo, 'required'),
    ...settings.field('scratch', yesOrNo, 'scratch'),
    ...settings.field('storage', plainName, 'storage'),
    ...settings.field('image', String, 'image'),
    ...diskSettingsArgument(settings),
  };
  if (disk.image !== undefined && (file ?? disk.sizeBytes) !== undefined) {
    throw new InvalidArgumentError(
      'image= adopts an existing RBD image, and excludes a size and from=. Import a file with from=FILE.',
    );
  }
  if (file !== undefined) return { from: { file: withHome(file), ...format }, ...disk };
  if (disk.full !== undefined) throw new InvalidArgumentError('full= needs from=.');
  if (format.format !== undefined) throw new InvalidArgumentError('format= needs from= or path=.');
  if (!needsSize || (disk.sizeBytes ?? disk.image) !== undefined) return disk;
  throw new InvalidArgumentError('Expected a size, from=FILE or path=PATH.');
}
