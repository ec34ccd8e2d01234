// Reads the files that a command line names. A file that cannot be used is wrong usage, like a wrong option.

import { isError } from '../../model/errors.ts';
import { InvalidFile } from '../../yaml/problems.ts';
import { readText } from '../../yaml/text-file.ts';
import { FileError } from './failure.ts';

/** Returns what the reader says about a file, one mistake per line. Throws any other error again. */
export function mistakesOf(error: unknown): readonly string[] {
  if (error instanceof InvalidFile) return error.lines;
  if (isError(error, 'bad-request')) return [error.message];
  throw error;
}

/** Reads a short text from a file, or from standard input if `file` is `-`. `what` names it: `The token file`. */
export function readInput(what: string, file: string): Promise<string> {
  return readText(file, { what: what.toLowerCase(), maxBytes: 2 ** 20 }).catch(throwMistakes);
}

/** For `catch`: what the reader says about a file becomes wrong usage. */
export function throwMistakes(error: unknown): never {
  throw new FileError(mistakesOf(error), '');
}
