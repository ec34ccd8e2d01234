// The mistakes of a file. They are collected while it is read and reported together, one per line, as a compiler does.

import { HoldfastError } from '../model/errors.ts';

export interface Problem {
  /** Counted from 1. */
  readonly line: number;
  /** Path in the file, such as `steps[3].partition`; empty: the file as a whole. */
  readonly key: string;
  readonly message: string;
}

const maxShown = 100;
/** A file with this many mistakes is some other kind of file, and is not read to its end. */
export const maxProblems = 1000;

/** The message has one line per problem, in the order of the file. */
export class InvalidFile extends HoldfastError {
  readonly problems: readonly Problem[];
  /** The lines of the message. */
  readonly lines: readonly string[];

  /** `file` is null for a text that has no name. */
  constructor(file: string | null, problems: readonly Problem[]) {
    const sorted = problems.toSorted((a, b) => a.line - b.line);
    const lines = sorted.slice(0, maxShown).map((problem) => problemText(file, problem));
    const more = `${sorted.length < maxProblems ? '' : 'at least '}${sorted.length - maxShown}`;
    if (sorted.length > maxShown) lines.push(`and ${more} more errors`);
    super('bad-request', lines.join('\n'));
    this.problems = sorted;
    this.lines = lines;
  }
}

export function problemText(file: string | null, { line, key, message }: Problem): string {
  const where = file === null ? `line ${line}` : `${fileLabel(file)}:${line}`;
  return visible(`${where}: ${key === '' ? '' : `${shortened(key, 120)}: `}${message}`);
}

export function fileLabel(file: string): string {
  return file === '-' ? 'standard input' : file;
}

export function shortened(text: string, most: number): string {
  return text.length <= most ? text : `${text.slice(0, most)}...`;
}

/** Escapes what would control the terminal, and what could be neither seen nor told from a space. */
function visible(text: string): string {
  return text.replace(
    /(?! )[\p{Cc}\p{Cf}\p{Cs}\p{Z}]/gu,
    (character) => `\\u${(character.codePointAt(0) as number).toString(16).padStart(4, '0')}`,
  );
}

/** Explains a line that was meant as `key: value`; null if it is something else. */
export function missingColon(line: string): string | null {
  const [, key, separator] = /^[\s-]*([A-Za-z]\w*)(:(?=\S)|\s*=)/.exec(line) ?? [];
  if (key === undefined) return null;
  return separator === ':'
    ? `a space is missing after "${key}:"`
    : `write "${key}: VALUE", not "${key}=VALUE"`;
}
