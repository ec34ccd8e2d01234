// Reads a text file, a pipe or standard input, as the editors of any system save it, and never more than a limit.

import { isUtf8 } from 'node:buffer';
import { createReadStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import { getSystemErrorMap } from 'node:util';
import { HoldfastError } from '../model/errors.ts';
import { roundSize } from '../model/quantities.ts';
import { badByte, hasBadBytes, notUtf8 } from './bad-bytes.ts';
import { fileLabel, InvalidFile, type Problem } from './problems.ts';

export interface FileKind {
  /** For messages: `a VM file`. */
  readonly what: string;
  readonly maxBytes: number;
}

/** Returns the text with Unix line ends; `-` is standard input. Rejects with `bad-request`. */
export async function readText(file: string, kind: FileKind): Promise<string> {
  const text = await readYamlText(file, kind);
  const problems = text
    .split('\n')
    .flatMap((line, index): Problem[] =>
      hasBadBytes(line) ? [{ line: index + 1, key: '', message: notUtf8 }] : [],
    );
  if (problems.length > 0) throw new InvalidFile(file, problems);
  return text;
}

/** Like `readText`, but leaves bytes that are not UTF-8 to the YAML parser, because a comment may have them. */
export async function readYamlText(file: string, kind: FileKind): Promise<string> {
  try {
    return decode(await readBytes(file, kind), kind).replace(/\r\n?/g, '\n');
  } catch (cause) {
    const { errno = 0, message } = cause as NodeJS.ErrnoException;
    const why = getSystemErrorMap().get(errno)?.[1] ?? message;
    throw new HoldfastError('bad-request', `${fileLabel(file)} cannot be read: ${why}.`, { cause });
  }
}

let isStdinTaken = false;

async function readBytes(file: string, { what, maxBytes }: FileKind): Promise<Buffer> {
  const limit = `${what} has at most ${roundSize(maxBytes)}`;
  // A second reader would get nothing, or half of it.
  if (file === '-' && isStdinTaken) throw new Error('it is named twice');
  isStdinTaken ||= file === '-';
  if (file !== '-') {
    const status = await stat(file);
    if (status.isDirectory()) throw new Error('it is a directory');
    if (status.size > maxBytes) throw new Error(`it has ${roundSize(status.size)}, and ${limit}`);
  }
  // Pipes and devices have no size. Standard input has no path that can be opened if it is a socket.
  const parts: Buffer[] = [];
  let length = 0;
  for await (const part of file === '-' ? process.stdin : createReadStream(file)) {
    parts.push(part as Buffer);
    length += (part as Buffer).length;
    if (length > maxBytes) throw new Error(`it is too large; ${limit}`);
  }
  return Buffer.concat(parts);
}

function decode(bytes: Buffer, { what }: FileKind): string {
  const encoding = encodingOf(bytes);
  if (encoding === 'utf-32') throw new Error('it is UTF-32; save it as UTF-8');
  const text = encoding === 'utf-8' ? decodeUtf8(bytes) : decodeUtf16(bytes, encoding);
  if (text === null || text.includes('\0')) throw new Error(`it is binary data, not ${what}`);
  // Files that were concatenated have a byte order mark each.
  return text.replace(/^\ufeff+/gm, '');
}

/** By the byte order mark, or by the zero bytes of a first character in ASCII (YAML 1.2, section 5.2). */
function encodingOf(bytes: Buffer): 'utf-8' | 'utf-16le' | 'utf-16be' | 'utf-32' {
  const start = bytes.toString('hex', 0, 4);
  if (start === 'fffe0000' || start === '0000feff') return 'utf-32';
  if (/^(fffe|[0-7].00)/.test(start)) return 'utf-16le';
  return /^(feff|00[0-7].)/.test(start) ? 'utf-16be' : 'utf-8';
}

function decodeUtf16(bytes: Buffer, encoding: string): string | null {
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    return null;
  }
}

function decodeUtf8(bytes: Buffer): string {
  const text = bytes.toString('utf8');
  return isUtf8(bytes) ? text : text.replaceAll('\ufffd', badByte);
}
