// A command's output streams. A reader that goes away (`holdfast vm list | head -1`) is not an error: further output is
// dropped, and `closed` stops commands that would write forever.

import { fstatSync } from 'node:fs';
import { styleText } from 'node:util';
import type { CsvValue } from '../../report/csv-rows.ts';
import type { Cell } from './cells.ts';

type Format = Parameters<typeof styleText>[0];

export interface CsvOutput {
  /** Returns what stands for a table in a command's text. `text` is the table as standard error would show it. */
  token(head: readonly string[], rows: readonly (readonly Cell[])[], text: string): string;
  /** Writes rows at once, such as those of a stream. */
  write(rows: readonly (readonly CsvValue[])[]): void;
}

export interface Io {
  out(text: string): void;
  err(text: string): void;
  /** Aborted when nobody reads standard output any more. */
  readonly closed: AbortSignal;
  readonly errIsTerminal: boolean;
  /** Absent: it is not. */
  readonly outIsTerminal?: boolean;
  /** Absent unless standard output is a terminal that can do it. */
  readonly clearScreen?: () => void;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Present with `--output csv`. */
  readonly csv?: CsvOutput | undefined;
  style(format: Format, text: string): string;
}

const readerGoneCodes = ['EPIPE', 'ECONNRESET'];

export function processIo(): Io {
  const closed = new AbortController();
  const { stdout, stderr, env } = process;
  stdout.on('error', (error: NodeJS.ErrnoException) => {
    if (closed.signal.aborted) return;
    closed.abort();
    if (readerGoneCodes.includes(error.code ?? '')) return;
    stderr.write(`error: Cannot write to standard output: ${error.message}\n`);
    process.once('exit', () => (process.exitCode = 1));
  });
  stderr.on('error', () => undefined);
  const output = fstatSync(1);
  // A command that writes nothing gets no EPIPE, so poll once a second.
  if (output.isFIFO() || output.isSocket()) {
    const poll = async (): Promise<void> => {
      const { hasReader } = await import('./process/pipe-reader.ts');
      if (!hasReader(1)) closed.abort();
      if (closed.signal.aborted) clearInterval(watch);
    };
    const watch = setInterval(() => {
      poll().catch(() => clearInterval(watch)); // an upgrade has just replaced the program's files
    }, 1000);
    watch.unref();
  }
  const color = stdout.isTTY && !env['NO_COLOR'] && env['TERM'] !== 'dumb';
  const canClear = stdout.isTTY && env['TERM'] !== 'dumb';
  return {
    ...(canClear ? { clearScreen: () => void stdout.write('\u001b[H\u001b[J') } : {}),
    out: (text) => void (closed.signal.aborted || stdout.write(text)),
    err: (text) => void stderr.write(text),
    closed: closed.signal,
    errIsTerminal: stderr.isTTY === true,
    outIsTerminal: stdout.isTTY === true,
    env,
    style: (format, text) => (color ? styleText(format, text) : text),
  };
}
