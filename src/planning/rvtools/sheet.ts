// One sheet of an export, whose cells are read by column and type, in the spelling of any locale.

import { printable } from '../../model/text/printable.ts';
import { UsageError } from '../../model/text/usage-error.ts';
import { type Column, columnsOf, requiredColumns, type SheetName, titles } from './columns.ts';

export type Cells = readonly unknown[];

export interface Sheet {
  readonly name: SheetName;
  readonly columns: ReadonlyMap<Column, number>;
  readonly rows: readonly Row[];
}

/** People put titles above the header. */
export const maxHeaderRow = 20;
const maxTextLength = 300;
const yes =
  /^(true|yes|y|x|1|wahr|ja|vrai|oui|verdadero|verdadeiro|vero|waar|sant|sand|sann|tosi|prawda|pravda|igaz|doğru|истина)$/;
const no =
  /^(|false|no|n|0|falsch|nein|faux|non|falso|onwaar|falskt?|usann|epätosi|fałsz|nepravda|hamis|yanl[ıi]ş|ложь)$/;
/** RVTools writes whole numbers, so three digits after a dot or comma are thousands. */
const grouped = /^([1-9]\d{0,2}([.,'’\s])(?:\d{2,3}\2)*\d{3})(?:(?!\2)[.,](\d+))?$/;
const plain = /^(\d+)()(?:[.,](\d+))?(e\+?\d+)?$/i;

export function unreadable(text: string, hint = 'Export it from RVTools again.'): UsageError {
  return new UsageError(`${printable(text)}.`, hint);
}

function textOf(cell: unknown): string {
  if (cell instanceof Date) return cell.toJSON() ?? '';
  return String((cell as string | number | boolean | null) ?? '')
    .trim()
    .slice(0, maxTextLength)
    .replaceAll('\u00a0', ' ');
}

export class Row {
  readonly place: string;
  readonly #columns: Sheet['columns'];
  readonly #cells: Cells;

  constructor(place: string, columns: Sheet['columns'], cells: Cells) {
    this.place = place;
    this.#columns = columns;
    this.#cells = cells;
  }

  /** Empty if the sheet lacks the column. */
  text(column: Column): string {
    return textOf(this.#cell(column));
  }

  flag(column: Column): boolean {
    const word = this.text(column).toLowerCase();
    if (yes.test(word) || no.test(word)) return yes.test(word);
    throw this.refusal(column, 'True or False');
  }

  /** Null if the cell is empty. */
  number(column: Column): number | null {
    const [cell, text] = [this.#cell(column), this.text(column)];
    if (text === '') return null;
    const [, whole, , fraction = '0', exponent = ''] = grouped.exec(text) ?? plain.exec(text) ?? [];
    const value =
      typeof cell === 'number'
        ? cell
        : Number(`${whole?.replace(/\D/g, '')}.${fraction}${exponent}`);
    // A small fraction, such as 4.096, comes from a spreadsheet that has misread the separator of thousands.
    if (value >= (Number.isInteger(value) ? 0 : 1000) && value < 2 ** 33) return Math.ceil(value);
    throw this.refusal(column, 'a whole number');
  }

  refusal(column: Column, expected: string): UsageError {
    return unreadable(
      `${this.place}, column ${titles[column][0]}: expected ${expected}, found ${JSON.stringify(this.text(column))}`,
      'Correct the cell, or use the file as RVTools wrote it.',
    );
  }

  #cell(column: Column): unknown {
    const at = this.#columns.get(column);
    return at === undefined ? null : this.#cells[at];
  }
}

/** The index of the row that has the sheet's required columns, or -1. */
export function headerIndex(name: SheetName, table: readonly Cells[]): number {
  return table.slice(0, maxHeaderRow).findIndex((cells) => {
    const columns = columnsOf(name, cells);
    return requiredColumns[name].every((column) => columns.has(column));
  });
}

/** Null if the table lacks a required column. `place` names it in errors. */
export function sheetOf(name: SheetName, table: readonly Cells[], place: string): Sheet | null {
  const at = headerIndex(name, table);
  const header = table[at];
  if (header === undefined) return null;
  const columns = columnsOf(name, header);
  const known = [...columns.values()];
  const rows = table.flatMap((cells, index) => {
    if (index <= at || cells.every((cell) => textOf(cell) === '')) return [];
    // Files that were appended to each other repeat their header.
    if (known.every((one) => textOf(cells[one]) === textOf(header[one]))) return [];
    const row = new Row(`${place}, row ${index + 1}`, columns, cells);
    const isShort = known.some((one) => one >= cells.length);
    if (!isShort && cells.slice(header.length).every((cell) => textOf(cell) === '')) return row;
    throw unreadable(
      `${row.place}: expected ${header.length} fields, found ${cells.length}`,
      'The file is cut off, or a text has a separator or line break without quotes. Correct the row, or export as .xlsx.',
    );
  });
  return { name, columns, rows };
}
