// Reads a text file, a pipe or standard input, as the editors of any system save it, and never more than a limit.

import { isUtf8 } from 'node:buffer';
import { createReadStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import { getSystemErrorMap } from 'node:util';
import { legacyHookDecode } from '@exodus/bytes/encoding-lite.js';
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
  const text = legacyHookDecode(bytes);
  if (text.includes('\0'))
    throw new Error(`it is binary data, not ${what} in UTF-8, or in UTF-16 with a byte order mark`);
  const hasReplacements = !isUtf8(bytes);
  // Files that were concatenated have a byte order mark each.
  return (hasReplacements ? text.replaceAll('\ufffd', badByte) : text).replace(/^\ufeff+/gm, '');
}
