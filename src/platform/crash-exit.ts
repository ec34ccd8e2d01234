// Ends a crashed daemon at once, and writes the cause for the next daemon. Node's own exit waits for the thread pool,
// where a lookup at a silent name server can take a minute. The guests have no disks until this process is gone.

import { writeSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { inspect } from 'node:util';
import { attempt } from 'es-toolkit/util';
import koffi from 'koffi';
import type { Crash } from '../model/monitoring/crashes.ts';
import { printable } from '../model/text/printable.ts';

const libc = koffi.load('libc.so.6');
const endNow = libc.func('void _exit(int status)');
const endAfterSeconds = libc.func('uint32_t alarm(uint32_t seconds)');
const signalLibrary = fileURLToPath(new URL('./fatal-signals.so', import.meta.url));
const maxChars = 200;
const lastLineMs = 100;

export type Ending = Omit<Crash, 'pid'>;

let record: number | null = null;
let recordFatalSignals: ((descriptor: number) => void) | undefined;

/** From now on, the cause of a crash is written to this descriptor as a line of JSON. Null: to none. */
export function recordCrashesIn(descriptor: number | null): void {
  record = descriptor;
  try {
    recordFatalSignals ??= koffi.load(signalLibrary).func('void record_fatal_signals(int)');
    recordFatalSignals(descriptor ?? -1);
  } catch {
    // The program was built without gcc, so a full heap is reported as a signal.
  }
}

/** Applies to the rest of the process, and also to rejections that nobody handles. */
export function exitOnUncaughtError(): void {
  process.on('uncaughtException', (error: unknown) => {
    endAfterSeconds(1); // each of these writes can block
    try {
      writeEnding(endingBy(error));
      process.emit('exit', 1); // writes the log's last lines
      writeSync(2, `${inspect(error)}\n`);
    } finally {
      endNow(1);
    }
  });
}

/** Ends the process with all its threads, as soon as the log has had a moment to be written. */
export function crash(ending: Ending): void {
  setTimeout(() => {
    endAfterSeconds(1);
    writeEnding(ending);
    endNow(1);
  }, lastLineMs);
}

export function endingBy(error: unknown): Ending {
  if (!(error instanceof Error)) return { cause: 'error', message: firstLine(inspect(error)) };
  if ((error as NodeJS.ErrnoException).code === 'ERR_WORKER_OUT_OF_MEMORY')
    return { cause: 'out-of-memory', message: 'the heap of an I/O worker was full' };
  const frames = [...String(error.stack).matchAll(/^ +at (.+)$/gm)].map(([, frame = '']) => frame);
  const frame = frames.find((one) => !/\bnode:|\(<anonymous>\)/.test(one)) ?? frames[0];
  const place = frame?.replace(/(file:)?\/[^()]*\//, '');
  const message = firstLine(`${error.name}: ${error.message}`);
  return { cause: 'error', message, ...(place === undefined ? {} : { place: firstLine(place) }) };
}

const firstLine = (text: string): string =>
  printable(text.split('\n', 1).join()).slice(0, maxChars);

function writeEnding(ending: Ending): void {
  // If this fails, the next daemon reports a crash without this cause.
  attempt(() => record !== null && writeSync(record, `\n${JSON.stringify(ending)}\n`));
}
