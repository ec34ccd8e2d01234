// Tables and label-value lists. They have no frames, so that `grep` and `awk` work on them.

import { stripVTControlCharacters } from 'node:util';
import stringWidth from 'string-width';
import type { Io } from './io.ts';
import { inline } from './terminal.ts';

type Cell = string | number;

export function columns(
  io: Io,
  head: readonly string[],
  rows: readonly (readonly Cell[])[],
): string {
  const lines = [
    head.map((text) => io.style('bold', text)),
    ...rows.map((row) => row.map((cell) => inline(String(cell)))),
  ].filter((line) => line.length > 0);
  const widths: number[] = [];
  for (const line of lines) {
    line.forEach((cell, at) => {
      widths[at] = Math.max(widths[at] ?? 0, widthOf(cell));
    });
  }
  const padded = (cell: string, at: number) =>
    cell + ' '.repeat((widths[at] ?? 0) + 2 - widthOf(cell));
  return `${lines.map((line) => line.map(padded).join('').trimEnd()).join('\n')}\n`;
}

/** Labels and values, one pair a line. */
export function pairs(io: Io, rows: readonly (readonly [string, Cell])[]): string {
  const width = Math.max(...rows.map(([label]) => label.length)) + 2;
  return rows
    .map(
      ([label, value]) =>
        `${io.style('bold', inline(label).padEnd(width))}${inline(String(value))}\n`,
    )
    .join('');
}

/** The library compiles a pattern of all emoji, which ASCII can do without. */
function widthOf(text: string): number {
  const bare = text.includes('\u001b') ? stripVTControlCharacters(text) : text;
  return /^[ -~]*$/.test(bare) ? bare.length : stringWidth(bare);
}
