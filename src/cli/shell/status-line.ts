// The one line on standard error that a terminal redraws. Not with `log-update`, which would add 36 ms of CPU time to each
// command that waits for something.

import type { Io } from './io.ts';
import { eraseToEnd, inline, lineStart } from './terminal.ts';

type Output = { readonly io: Io; readonly json: boolean };

const barWidth = 24;

/** Replaces the line. Does nothing without a terminal, or with JSON output. */
export function redraw({ io, json }: Output, text: string): void {
  if (json || !io.errIsTerminal) return;
  // A line that wraps cannot be redrawn.
  io.err(lineStart + inline(text).slice(0, (process.stderr.columns || 80) - 1) + eraseToEnd);
}

export const eraseLine = (output: Output): void => redraw(output, '');

/** `part` is from 0 to 1. */
export const barOf = (part: number): string =>
  `[${'#'.repeat(Math.round(part * barWidth)).padEnd(barWidth, '.')}]`;
