// Parsers for option values. An invalid value is a usage error, and its message says what was expected.

import { InvalidArgumentError } from '@commander-js/extra-typings';
import { namePattern } from '../../api/schema/common.ts';
import { parseAddress } from '../../model/address.ts';
import { limits } from '../../model/limits.ts';
import { formatSize, parseSize, sizeSyntax } from '../../model/quantities.ts';
import { diskFormats, isPlainPath } from '../../model/vm/path-disk.ts';
import type { DiskSource } from '../images/import.ts';
import { imageFormats } from '../images/qemu-img.ts';
import { oneOf, Settings, withHome } from './settings.ts';

export function memorySize(text: string): number {
  return size(text, limits.minMemoryBytes, limits.maxMemoryBytes);
}

/** `SIZE[,policy=NAME][,required=yes|no]`, `from=FILE[,size=..]...` or `path=PATH[,format=FORMAT]`, once for each
 * disk. */
export function diskArguments(text: string, earlier: readonly DiskSource[] = []): DiskSource[] {
  if (text.startsWith('path=')) return [...earlier, pathArgument(text)];
  return [...earlier, /(^|,)from=/.test(text) ? imageArgument(text) : objectArgument(text)];
}

/** The file's name may contain commas, so only a comma before `word=` separates. */
function imageArgument(text: string): DiskSource {
  const parts = text.split(/,(?=[a-z]+=[^/]*$|from=)/);
  const settings = new Settings(parts, ['from', 'size', 'format', 'policy', 'required']);
  const file = withHome(settings.all('from')[0] ?? '');
  return {
    image: { file, ...settings.field('format', oneOf(imageFormats), 'format') },
    ...settings.field('size', diskSize, 'sizeBytes'),
    ...settings.field('policy', String, 'policy'),
    ...settings.field('required', yesOrNo, 'required'),
  };
}

function diskSize(text: string): number {
  const sizeBytes = size(text, limits.minDiskBytes, limits.maxDiskBytes);
  if (sizeBytes % limits.blockBytes === 0) return sizeBytes;
  throw new InvalidArgumentError(`Expected a multiple of ${limits.blockBytes} bytes.`);
}

/** A path may contain commas, so `,format=` only counts at the very end. */
function pathArgument(text: string): DiskSource {
  const [, path = '', named] = /^path=(.*?)(?:,format=([^,/]*))?$/su.exec(text) ?? [];
  if (!isPlainPath(path)) {
    throw new InvalidArgumentError(
      `Expected an absolute path of at most ${limits.maxPathLength} characters without \`.\`, \`..\`, \`//\` or control characters.`,
    );
  }
  if (named === undefined) return { path };
  const format = diskFormats.find((one) => one === named);
  if (format !== undefined) return { path, format };
  throw new InvalidArgumentError(`Expected the format ${diskFormats.join(' or ')}.`);
}

function objectArgument(text: string): DiskSource {
  const [sizeText = '', ...settings] = text.split(',');
  let disk: DiskSource = { sizeBytes: diskSize(sizeText.replace(/^size=/, '')) };
  for (const setting of settings) {
    const [key, value = ''] = setting.split('=', 2);
    if (key === 'policy' && value !== '') disk = { ...disk, policy: value };
    else if (key === 'required') disk = { ...disk, required: yesOrNo(value) };
    else {
      throw new InvalidArgumentError(
        `${JSON.stringify(setting)}: expected policy=NAME or required=yes|no.`,
      );
    }
  }
  return disk;
}

export function yesOrNo(text: string): boolean {
  if (text === 'yes' || text === 'no') return text === 'yes';
  throw new InvalidArgumentError('Expected yes or no.');
}

export function address(text: string): string {
  if (parseAddress(text) !== null) return text;
  throw new InvalidArgumentError('Expected ADDRESS:PORT, such as 10.0.0.1:7440 or [fd00::1]:7440.');
}

/** The name of a host, a VM or a policy. */
export function plainName(text: string): string {
  if (new RegExp(namePattern).test(text)) return text;
  throw new InvalidArgumentError(
    `Expected 1 to ${limits.maxNameLength} lower-case letters, digits and inner hyphens.`,
  );
}

/** `a,b,c`. */
export function hostNames(text: string): string[] {
  const names = text.split(',').map((name) => name.trim());
  if (names.every((name) => name !== '')) return names;
  throw new InvalidArgumentError('Expected host names separated by commas.');
}

/** `a,b,c`. */
export function vmNames(text: string): string[] {
  return text.split(',').map((name) => plainName(name.trim()));
}

/** A whole number within bounds. */
export function wholeNumber(least: number, most: number): (text: string) => number {
  return (text) => {
    const value = Number(text);
    if (/^\d+$/.test(text) && value >= least && value <= most) return value;
    throw new InvalidArgumentError(`Expected a whole number from ${least} to ${most}.`);
  };
}

function size(text: string, least: number, most: number): number {
  const bytes = parseSize(text);
  if (bytes === null) throw new InvalidArgumentError(`Expected ${sizeSyntax}.`);
  if (bytes < least || bytes > most) {
    throw new InvalidArgumentError(
      `Expected a size from ${formatSize(least)} to ${formatSize(most)}.`,
    );
  }
  return bytes;
}
