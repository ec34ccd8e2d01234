// The parts of a report, apart from how they are drawn.

import type { Word } from './words.ts';

export type Cell = string | Word;

export interface Point {
  readonly label: string;
  /** The number of a host, or the milliseconds of a plot over time. */
  readonly x: number;
  /** Null: not measured. */
  readonly value: number | null;
  /** Why it stands out, such as `finding 2`. */
  readonly mark?: string | undefined;
  /** It is there for comparison. */
  readonly isReference?: boolean;
}

export interface Plot {
  readonly title: string;
  readonly isOverTime?: true;
  readonly points: readonly Point[];
  readonly format: (value: number) => string;
}

export interface Section {
  readonly title: string;
  /** Sentences, with commands in backticks. */
  readonly notes?: readonly string[];
  readonly plots?: readonly Plot[];
  /** Keyed by the heads of the columns. */
  readonly rows: readonly Readonly<Record<string, Cell>>[];
}

/** In place of what is unknown. */
export const blank = '-';

export const shown = (value: number | null | undefined, format: Plot['format'] = String): string =>
  value === null || value === undefined ? blank : format(value);

export const countText = (count: number): string =>
  String(Math.round(count)).replace(/\B(?=(\d{3})+$)/g, ',');

/** The table of a section, without the columns that are blank throughout. */
export function tableOf({ rows }: Section): { head: string[]; cells: Cell[][] } {
  const head = Object.keys(rows[0] ?? {}).filter((key) => rows.some((row) => row[key] !== blank));
  return { head, cells: rows.map((row) => head.map((key) => row[key] ?? blank)) };
}
