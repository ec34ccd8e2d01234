// The seal of a small JSON file: a sequence number and a checksum, which also covers a label that says whose file it is.
// A sealed file has a copy beside it, written second, so that either one restores the other.
//
// The seal is a last line of spaces and tabs, one for each bit. To a JSON parser that is white space: a release without
// seals reads the file, drops the seal when it rewrites the file, and never sends it to another host. A field would
// survive such a rewrite, and then be wrong.

import { crc32 } from './crc32.ts';
import { isJson } from './is-json.ts';

const sequenceBits = 48;
const checksumBits = 32;
const sealLength = sequenceBits + checksumBits + 1;

export const copyOf = (path: string): string => `${path}.copy`;

const blanksOf = (value: number, bits: number): string =>
  value.toString(2).padStart(bits, '0').replaceAll('0', ' ').replaceAll('1', '\t');

export function seal(content: string, label: string, sequence: number): string {
  const checksum = crc32(new TextEncoder().encode(`${label}\n${sequence}\n${content}`));
  return `${content}${blanksOf(sequence, sequenceBits)}${blanksOf(checksum, checksumBits)}\n`;
}

export type Reading =
  | { readonly kind: 'sealed' | 'unsealed'; readonly content: string; readonly sequence: number }
  | { readonly kind: 'missing' | 'damaged'; readonly content: null; readonly sequence: 0 };

/** `text` is null if there is no file. A file with another label is `damaged`. */
export function unseal(text: string | null, label: string): Reading {
  if (text === null) return { kind: 'missing', content: null, sequence: 0 };
  const content = text.slice(0, -sealLength);
  const blanks = text.slice(content.length, content.length + sequenceBits);
  const sequence = Number(`0b${blanks.replaceAll(' ', '0').replaceAll('\t', '1')}`);
  if (seal(content, label, sequence) === text) return { kind: 'sealed', content, sequence };
  if (/\S\n?$/.test(text) && isJson(text)) return { kind: 'unsealed', content: text, sequence: 0 };
  return { kind: 'damaged', content: null, sequence: 0 };
}

export interface FileDamage {
  readonly path: string;
  readonly how: 'missing' | 'damaged' | 'outdated';
  /** The file that has the right content; null if there is none. */
  readonly goodPath: string | null;
}

export interface Verdict {
  /** Null if neither file is good, or neither exists. */
  readonly content: string | null;
  /** The next write must have a higher one. */
  readonly sequence: number;
  readonly damage: FileDamage | null;
  /** Both files should be written again with `content`. */
  readonly needsWrite: boolean;
}

/** Decides between a file and its copy. Unless `needsSeal`, a file without a seal counts as the newer one. */
export function judge(path: string, file: Reading, copy: Reading, needsSeal: boolean): Verdict {
  const sequence = Math.max(file.sequence, copy.sequence);
  const verdict = (content: string | null, damage: FileDamage | null): Verdict => ({
    content,
    sequence,
    damage,
    needsWrite: content !== null && (damage !== null || file.kind !== 'sealed' || isBehind),
  });
  // A crash between the two writes leaves the copy behind, so that is no damage.
  const isBehind = copy.sequence < file.sequence || copy.content !== file.content;
  const howOf = ({ kind }: Reading): FileDamage['how'] =>
    kind === 'sealed' ? 'outdated' : kind === 'missing' ? 'missing' : 'damaged';
  if (file.kind === 'unsealed' && !needsSeal) return verdict(file.content, null);
  if (file.kind === 'sealed' && file.sequence >= copy.sequence) {
    const damage = { path: copyOf(path), how: howOf(copy), goodPath: path };
    return verdict(file.content, copy.kind === 'sealed' ? null : damage);
  }
  if (copy.kind === 'sealed')
    return verdict(copy.content, { path, how: howOf(file), goodPath: copyOf(path) });
  if (file.kind === 'missing' && copy.kind === 'missing') return verdict(null, null);
  return verdict(null, { path, how: howOf(file), goodPath: null });
}
