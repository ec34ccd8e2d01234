// Tables and label-value lists. They have no frames, so that `grep` and `awk` work on them.

import Table from 'cli-table3';
import type { Io } from './io.ts';
import { inline } from './terminal.ts';

type Cell = string | number;

export function columns(
  io: Io,
  head: readonly string[],
  rows: readonly (readonly Cell[])[],
): string {
  const table = new Table({
    chars: frameless,
    style: { head: [], border: [], 'padding-left': 0, 'padding-right': 2 },
    head: head.map((text) => io.style('bold', text)),
  });
  table.push(...rows.map((row) => row.map((cell) => inline(String(cell)))));
  return `${trimmed(table.toString())}\n`;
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

const trimmed = (text: string): string => text.replace(/[ \t]+$/gm, '');

const frameless = {
  top: '',
  'top-mid': '',
  'top-left': '',
  'top-right': '',
  bottom: '',
  'bottom-mid': '',
  'bottom-left': '',
  'bottom-right': '',
  left: '',
  'left-mid': '',
  mid: '',
  'mid-mid': '',
  right: '',
  'right-mid': '',
  middle: '',
};
