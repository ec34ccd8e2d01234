// Tables and label-value lists. They have no frames, so that `grep` and `awk` work on them.

import { stripVTControlCharacters } from 'node:util';
import stringWidth from 'string-width';
import type { Cell } from './cells.ts';
import type { Io } from './io.ts';
import { inline } from './terminal.ts';

export function columns(
  io: Io,
  head: readonly string[],
  rows: readonly (readonly Cell[])[],
): string {
  const lines = [
    head.map((text) => io.style('bold', text)),
    ...rows.map((row) =>
      row.map((cell) => inline(String(typeof cell === 'object' ? cell.text : cell))),
    ),
  ].filter((line) => line.length > 0);
  const widths: number[] = [];
  for (const line of lines) {
    line.forEach((cell, at) => {
      widths[at] = Math.max(widths[at] ?? 0, widthOf(cell));
    });
  }
  const padded = (cell: string, at: number) =>
    cell + ' '.repeat((widths[at] ?? 0) + 2 - widthOf(cell));
  const text = `${lines.map((line) => line.map(padded).join('').trimEnd()).join('\n')}\n`;
  return io.csv === undefined || head.length === 0 ? text : io.csv.token(head, rows, text);
}

/** A table whose heads are the keys of its rows. There must be at least one item. */
export function tableOf<Item>(
  io: Io,
  items: readonly Item[],
  rowOf: (item: Item) => Readonly<Record<string, Cell>>,
): string {
  const rows = items.map(rowOf);
  return columns(io, Object.keys(rows[0] ?? {}), rows.map(Object.values));
}

/** A list has a line for each entry, and its label on the first. A pair without a value is left out. */
export type Pair = readonly [
  label: string,
  value: string | number | readonly string[] | null | undefined,
];

/** Labels and values, one pair a line. */
export function pairs(io: Io, given: readonly Pair[]): string {
  const rows = given.flatMap(([label, value]) =>
    [value ?? []].flat().map((one, index) => [index === 0 ? label : '', String(one)] as const),
  );
  const width = Math.max(...rows.map(([label]) => label.length)) + 2;
  return rows
    .map(([label, value]) => `${io.style('bold', inline(label).padEnd(width))}${inline(value)}\n`)
    .join('');
}

/** Each text on a line of its own. False stands for a line that does not apply. */
export function textLines(texts: readonly (string | false)[]): string {
  return texts.map((text) => (text === false ? '' : `${inline(text)}\n`)).join('');
}

/** The notes follow the table after an empty line. */
export function withNotes(table: string, notes: readonly string[]): string {
  return notes.length === 0 ? table : `${table}\n${textLines(notes)}`;
}

/** The library compiles a pattern of all emoji, which ASCII can do without. */
function widthOf(text: string): number {
  const bare = text.includes('\u001b') ? stripVTControlCharacters(text) : text;
  return /^[ -~]*$/.test(bare) ? bare.length : stringWidth(bare);
}

/** Sets the parts that are not empty apart by blank lines. */
export const paragraphs = (parts: readonly string[]): string =>
  parts.filter((part) => part !== '').join('\n');
