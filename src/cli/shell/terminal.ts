// Keeps names, labels and messages from controlling the terminal. All output of a command passes through `guarded`,
// which escapes every control character but newline and tab. The command's own sequences, such as colours, travel as
// tokens with a random part, which data cannot forge. Only the raw console and screenshots bypass this.

import { printable, printableLines } from '../../model/text/printable.ts';
import type { Io } from './io.ts';

const csi = '\u001b[';
/** A token has the shape of a colour sequence, so that tables give it no width. `Math.random` will do, because it is
 * seeded anew in each process, and no token leaves it. */
const tokenStart = Array.from(
  { length: 4 },
  () => `${1000 + Math.floor(9000 * Math.random())};`,
).join('');
const tokens = new RegExp(`(\u001b\\[${tokenStart}\\d+m)`);
const sequences = new Map<string, string>();

/** Returns the token that `guarded` prints as `sequence`. Never pass it data. */
function control(sequence: string): string {
  if (sequence === '') return '';
  for (const [token, known] of sequences) if (known === sequence) return token;
  const token = `${csi}${tokenStart}${sequences.size}m`;
  sequences.set(token, sequence);
  return token;
}

export const lineStart = control('\r');
export const eraseToEnd = control(`${csi}K`);

export function guarded(io: Io): Io {
  const shown = (text: string): string =>
    mapParts(text, printableLines, (token) => sequences.get(token) ?? '');
  return {
    ...io,
    out: (text) => io.out(shown(text)),
    err: (text) => io.err(shown(text)),
    style(format, text) {
      const [open = '', close = ''] = io.style(format, '\0').split('\0');
      return control(open) + text + control(close);
    },
  };
}

/** For a table cell or another value that must not start a line of its own. Keeps styles. */
export function inline(text: string): string {
  return mapParts(text, printable, (token) => token);
}

function mapParts(
  text: string,
  ofData: (part: string) => string,
  ofToken: (part: string) => string,
): string {
  if (/^[ -~]*$/.test(text)) return text;
  return text
    .split(tokens)
    .map((part, index) => (index % 2 === 0 ? ofData(part) : ofToken(part)))
    .join('');
}
