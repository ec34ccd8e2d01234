// Cells that a table shows rounded, shortened or relative to now, and CSV has in full.

import { roundSize } from '../../model/quantities.ts';
import { namesText } from '../../model/text/names-text.ts';
import type { CsvValue } from '../../report/csv-rows.ts';

export interface DataCell {
  readonly text: string;
  /** What CSV has in place of the text, by the heads of its columns. `*` stands for the head in the table. */
  readonly data: Readonly<Record<string, CsvValue>>;
}

export type Cell = string | number | DataCell;

type Amount = number | null | undefined;

export const dataCell = (text: string, data: DataCell['data']): DataCell => ({ text, data });

export function amountCell(
  amount: Amount,
  unit: string,
  textOf: (amount: number) => string,
): DataCell {
  return dataCell(amount == null ? '-' : textOf(amount), { [`* (${unit})`]: amount ?? null });
}

export const sizeCell = (bytes: Amount, textOf = roundSize): DataCell =>
  amountCell(bytes, 'bytes', textOf);

export const rateCell = (bytesPerSecond: Amount): DataCell =>
  amountCell(bytesPerSecond, 'bytes/s', (rate) => `${roundSize(Math.round(rate))}/s`);

export const percentCell = (percent: Amount): DataCell =>
  amountCell(percent, '%', (value) => `${value}%`);

export const durationCell = (ms: Amount, textOf: (ms: number) => string): DataCell =>
  dataCell(ms == null ? '-' : textOf(ms), { '* (s)': ms == null ? null : Math.round(ms) / 1000 });

/** The table has only the first few names. */
export const listCell = (names: readonly string[], text = namesText(names, 4)): DataCell =>
  dataCell(text || '-', { '*': names.join(',') });

export const namesCell = (items: readonly { readonly name: string }[]): DataCell =>
  listCell(items.map(({ name }) => name));
