// The series that one host has measured, and their files. Each range is a log in segments named `RANGE-NUMBER.jsonl`,
// with lines `[id, ...row]`. A row is written once, and goes with its segment. A failed write only leaves a gap in the
// charts after the next restart, so it is not retried.

import {
  type LoadRange,
  loadRangeNames,
  loadRanges,
} from '../../../model/monitoring/load-ranges.ts';
import type { HistoryFiles } from '../../../ports/history-files.ts';
import { type Row, Series } from './series.ts';

const segmentsPerRange = 6;

const segmentAt = (range: LoadRange, at: number): number =>
  Math.floor((at * segmentsPerRange) / loadRanges[range].spanMs);

export class LoadArchive {
  readonly #files: HistoryFiles | undefined;
  #series = new Map<string, Series>();
  #unsaved = new Map<LoadRange, string>();
  #isBusy = false;

  constructor(files: HistoryFiles | undefined) {
    this.#files = files;
  }

  rows(id: string, range: LoadRange): readonly Row[] {
    return this.#series.get(id)?.rows(range) ?? [];
  }

  add(id: string, row: Row): void {
    seriesIn(this.#series, id).add('hour', row);
    this.#note(id, 'hour', row);
  }

  /** Reads what earlier daemons have saved. Samples may be added meanwhile. */
  open(now: number): Promise<void> {
    return this.#withFiles(async (files) => {
      const loaded = new Map<string, Series>();
      for (const { name, range } of await segmentsOf(files)) {
        for (const [id, ...row] of (await files.read(name)).split('\n').flatMap(parseLine))
          if (row[0] <= now) seriesIn(loaded, id).add(range, row);
      }
      for (const [id, series] of this.#series)
        for (const row of series.rows('hour')) seriesIn(loaded, id).add('hour', row);
      this.#series = loaded;
    });
  }

  /** Computes the averages that are due, writes the new rows, and drops those that have expired at `settled`. */
  save(now: number, settled = now): Promise<void> {
    for (const [id, series] of this.#series) {
      series.consolidate(now, (range, row) => this.#note(id, range, row), settled);
      if (series.isEmpty()) this.#series.delete(id);
    }
    const unsaved = this.#unsaved;
    this.#unsaved = new Map();
    return this.#withFiles(async (files) => {
      for (const { name, range, number } of await segmentsOf(files))
        if (number < segmentAt(range, settled) - segmentsPerRange) await files.remove(name);
      for (const [range, text] of unsaved)
        await files.append(`${range}-${segmentAt(range, now)}.jsonl`, text);
    });
  }

  /** The newline comes first, so that a torn line does not spoil the next one. */
  #note(id: string, range: LoadRange, row: Row): void {
    if (this.#files === undefined) return;
    this.#unsaved.set(range, `${this.#unsaved.get(range) ?? ''}\n${JSON.stringify([id, ...row])}`);
  }

  /** Nothing queues up behind a device that hangs. */
  async #withFiles(work: (files: HistoryFiles) => Promise<void>): Promise<void> {
    if (this.#files === undefined || this.#isBusy) return;
    this.#isBusy = true;
    try {
      await work(this.#files);
    } finally {
      this.#isBusy = false;
    }
  }
}

function seriesIn(all: Map<string, Series>, id: string): Series {
  return all.getOrInsertComputed(id, () => new Series());
}

/** Those of each range oldest first. */
async function segmentsOf(files: HistoryFiles) {
  const segments = (await files.list()).flatMap((name) => {
    const [, prefix, number] = /^(\w+)-(\d+)\.jsonl$/.exec(name) ?? [];
    const range = loadRangeNames.find((known) => known === prefix);
    return range === undefined ? [] : [{ name, range, number: Number(number) }];
  });
  return segments.sort((a, b) => a.number - b.number);
}

/** Empty if the line is damaged. */
function parseLine(line: string): [string, ...Row][] {
  try {
    const [id, at, samples, ...values] = JSON.parse(line) as [string, ...Row];
    const isValid = [at, samples, ...values.map((value) => value ?? 0)].every(Number.isFinite);
    return isValid ? [[id, at, samples, ...values]] : [];
  } catch {
    return [];
  }
}
