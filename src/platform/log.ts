// The `Log` port: JSON lines, to a file or to standard output. Logging never blocks the host, whether a device hangs, a
// terminal stalls or a reader stops reading. Lines are buffered in memory up to a limit. Lines beyond it are dropped,
// as are lines that fail to write, and the next line written carries their count.

import { close, fstatSync, mkdirSync, open, openSync, write, writeSync } from 'node:fs';
import { dirname } from 'node:path';
import { promisify } from 'node:util';
import koffi from 'koffi';
import { type DestinationStream, type Logger, pino, stdTimeFunctions } from 'pino';
import { printableLines } from '../model/text/printable.ts';
import type { Log, LogFields } from '../ports/log.ts';

export const logLevels = ['debug', 'info', 'warn', 'error'] as const;
export type LogLevel = (typeof logLevels)[number];

const maxWaitingBytes = 1024 * 1024;
const lastLinesMs = 1000;
const endNow = koffi.load('libc.so.6').func('void _exit(int status)');

export interface ReopenableLog extends Log {
  /** Continues in the file that has the log's name now, after a rotation. If that fails, it says so in the old one. */
  reopen(): void;
}

export function createLog(options: {
  readonly host: string;
  readonly level: LogLevel;
  /** File to append to, made with mode 0600; null for standard output. */
  readonly file: string | null;
}): ReopenableLog {
  const { output, problem } = openOutput(options.file);
  const root = pino(
    {
      level: options.level,
      base: { host: options.host },
      timestamp: stdTimeFunctions.isoTime,
      messageKey: 'message',
      formatters: { level: (label) => ({ level: label }) },
      // JSON leaves C1 and bidirectional controls as they are, and logs are read at terminals.
      hooks: { streamWrite: printableLines },
      mixin: () => (output.dropped === 0 ? {} : { linesDropped: output.dropped }),
    },
    output,
  );
  const log = room(root, null);
  if (problem !== null) log.error(`logging to standard output until the next start: ${problem}`);
  return {
    ...log,
    reopen() {
      const { file } = options;
      if (file === null || !(output instanceof FileOutput)) return;
      open(file, 'a', 0o600, (error, descriptor) => {
        if (error !== null) return log.error(`cannot reopen the log: ${error.message}`);
        output.continueIn(descriptor);
        log.info('reopened the log');
      });
    },
  };
}

/** Exits the process of a stopped daemon within a second. Nothing may delay it further: not a reader that leaves the
 * last lines unread, not an unkillable child, and not a thread blocked on storage, which `process.exit` would wait for.
 * Until this process is gone the next daemon cannot start, and the guests have no disks. */
export function leaveProcess(): void {
  setTimeout(() => endNow(Number(process.exitCode ?? 0)), lastLinesMs).unref();
}

/** A file system that is full or read-only must not keep the daemon from starting. A wrong path does. */
function openOutput(file: string | null) {
  try {
    return { output: outputTo(file), problem: null };
  } catch (error) {
    const { code = '', message } = error as NodeJS.ErrnoException;
    if (!['ENOSPC', 'EDQUOT', 'EROFS', 'EIO'].includes(code)) throw error;
    return { output: outputTo(null), problem: message };
  }
}

function outputTo(file: string | null): FileOutput | PipedOutput {
  if (file === null) {
    const stat = fstatSync(1);
    return stat.isFIFO() || stat.isSocket() ? new PipedOutput() : new FileOutput(1);
  }
  mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
  return new FileOutput(openSync(file, 'a', 0o600));
}

interface Line {
  readonly bytes: Buffer;
  /** How many dropped lines it reports. */
  readonly dropped: number;
}

const writeTo = promisify(write);
const newline = Buffer.from('\n');

/** A file or a terminal. `process.stdout` would write to these on the thread of the event loop, and wait for them. Here
 * one thread of the pool does. */
class FileOutput implements DestinationStream {
  /** Dropped lines that no line reports yet. */
  dropped = 0;
  #file: number;
  /** The file for the next batch of lines. A write to the present one may be under way. */
  #nextFile: number | null = null;
  #waiting: Line[] = [];
  /** Of the lines that wait or are being written. */
  #heldBytes = 0;
  /** The last line was cut off, because the device was full. */
  #isTorn = false;

  constructor(file: number) {
    this.#file = file;
  }

  continueIn(file: number): void {
    if (this.#nextFile !== null) close(this.#nextFile, ignore);
    this.#nextFile = file;
    if (this.#heldBytes === 0) this.#switchFile();
  }

  #switchFile(): void {
    if (this.#nextFile === null) return;
    close(this.#file, ignore);
    this.#file = this.#nextFile;
    this.#nextFile = null;
  }

  write(line: string): void {
    if (this.#heldBytes > maxWaitingBytes) {
      this.dropped += 1;
      return;
    }
    const isIdle = this.#heldBytes === 0;
    const bytes = Buffer.from(line);
    this.#waiting.push({ bytes, dropped: this.dropped });
    this.#heldBytes += bytes.length;
    this.dropped = 0;
    if (isIdle) void this.#writeWaiting();
  }

  async #writeWaiting(): Promise<void> {
    process.on('exit', this.#writeLast);
    while (this.#waiting.length > 0) {
      const lines = this.#waiting;
      this.#waiting = [];
      let written = await this.#append(joined(lines));
      this.#switchFile();
      for (const { bytes, dropped } of lines) {
        this.#heldBytes -= bytes.length;
        written -= bytes.length;
        if (written < 0) this.dropped += dropped + 1;
      }
    }
    process.off('exit', this.#writeLast);
  }

  /** Returns how many of the bytes the file has taken. */
  async #append(bytes: Buffer): Promise<number> {
    let written = 0;
    try {
      if (this.#isTorn) await writeTo(this.#file, newline);
      this.#isTorn = false;
      while (written < bytes.length)
        written += (await writeTo(this.#file, bytes.subarray(written))).bytesWritten;
    } catch {
      this.#isTorn ||= written > 0 && bytes[written - 1] !== newline[0];
    }
    return written;
  }

  /** A daemon that ends by an error has logged what led to it. */
  readonly #writeLast = (): void => {
    try {
      writeSync(this.#file, joined(this.#waiting));
    } catch {
      // There is nowhere left to report this.
    }
  };
}

const joined = (lines: readonly Line[]): Buffer => Buffer.concat(lines.map(({ bytes }) => bytes));

const ignore = (): void => {};

class PipedOutput implements DestinationStream {
  /** Lines dropped since the last one that was written. */
  dropped = 0;

  constructor() {
    process.stdout.off('error', ignore).on('error', ignore);
  }

  write(line: string): void {
    if (process.stdout.writableLength > maxWaitingBytes) {
      this.dropped += 1;
    } else {
      process.stdout.write(line);
      this.dropped = 0;
    }
  }
}

/** Each line has the key `host` for the host that writes it, so a field of that name becomes `peer`. */
function keysOf(fields: LogFields = {}): LogFields {
  if (!('host' in fields)) return fields;
  const { host: peer, ...others } = fields;
  return { ...others, peer };
}

function room(root: Logger, name: string | null): Log {
  const logger = name === null ? root : root.child({ room: name });
  return {
    debug: (message, fields) => logger.debug(keysOf(fields), message),
    info: (message, fields) => logger.info(keysOf(fields), message),
    warn: (message, fields) => logger.warn(keysOf(fields), message),
    error: (message, fields) => logger.error(keysOf(fields), message),
    child: (inner) => room(root, name === null ? inner : `${name}/${inner}`),
  };
}
