// A guest's file names are bytes. Here they are "raw" strings, with one Latin-1 character for each byte; users see and
// give them as printable text.

import { isUtf8 } from 'node:buffer';
import { HoldfastError } from '../../../model/errors.ts';

const utf8Sequence =
  /[\xc2-\xdf][\x80-\xbf]|[\xe0-\xef][\x80-\xbf]{2}|[\xf0-\xf4][\x80-\xbf]{3}|[^ -[\]-~]/g;

export const hexEscaped = (raw: string): string =>
  Buffer.from(raw, 'latin1').toString('hex').replaceAll(/../g, '\\x$&');

export function textOf(raw: string): string {
  return raw.replaceAll(utf8Sequence, (sequence) => {
    const bytes = Buffer.from(sequence, 'latin1');
    const isPrintable = isUtf8(bytes) && !/[\\\p{C}\p{Zl}\p{Zp}]/u.test(bytes.toString());
    return isPrintable ? bytes.toString() : hexEscaped(sequence);
  });
}

export function rawOf(text: string): string {
  return Buffer.from(text)
    .toString('latin1')
    .replaceAll(/\\x([0-9a-fA-F]{2})/g, (_, hex: string) => String.fromCharCode(parseInt(hex, 16)));
}

/** A corrupt file system can hold any bytes as a name. */
export const isName = (raw: string): boolean =>
  !['', '.', '..'].includes(raw) && !raw.includes('/') && !raw.includes('\0');

/** The raw names in a user's path. */
export function splitPath(path: string): string[] {
  const names = rawOf(path)
    .split('/')
    .filter((name) => name !== '' && name !== '.');
  if (names.every(isName)) return names;
  throw new HoldfastError('bad-request', 'A path in a backup must not contain ".." or a zero byte');
}

export const pathText = (names: readonly string[]): string => textOf(`/${names.join('/')}`);
