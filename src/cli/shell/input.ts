// Reads a command's input from a file or from standard input.

import { readFile } from 'node:fs/promises';
import { text } from 'node:stream/consumers';
import { UsageError } from './failure.ts';

/** Reads a file, or standard input if `file` is `-`; that has no path that can be opened if it is a socket. `what`
 * names the file in the error. */
export async function readInput(what: string, file: string): Promise<string> {
  try {
    return file === '-' ? await text(process.stdin) : await readFile(file, 'utf8');
  } catch (error) {
    const why = error instanceof Error ? error.message : String(error);
    throw new UsageError(`${what} ${file} cannot be read: ${why}.`, '');
  }
}
