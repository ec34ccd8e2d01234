// How a command fails: one line says what happened, and a second gives a hint if there is one. The exit status tells
// scripts the kind of failure.

import { ApiError } from '../../api/client/client.ts';
import { errorData, HoldfastError } from '../../model/errors.ts';
import { UsageError } from '../../model/text/usage-error.ts';
import type { ErrorReply } from '../../schema/common.ts';
import { InvalidFile } from '../../yaml/problems.ts';
import { isStructured, type OutputFormat, recordText } from './formats.ts';
import type { Io } from './io.ts';

export const exitStatus = { done: 0, failed: 1, wrongUsage: 2 } as const;

/** Error codes that only the CLI reports. A failed system call has its errno name as the code, such as `ENOENT`. */
export const cliErrorCodes = {
  'wrong-usage': 'The command line, or a file that it names, is invalid.',
  interrupted: 'The command was interrupted by a signal, or a confirmation was declined.',
} as const;

export { UsageError };

/** Files are invalid. Each line of the message is one mistake. */
export class FileError extends UsageError {
  readonly lines: readonly string[];
  constructor(lines: readonly string[], hint: string) {
    super(lines.join('\n'), hint);
    this.lines = lines;
  }
}

/** The cluster refuses a request for several reasons. Each line of the message is one. */
export class Refusals extends HoldfastError {
  readonly lines: readonly string[];
  constructor(lines: readonly string[]) {
    super('conflict', lines.join('\n'), { hint: '' });
    this.lines = lines;
  }
}

/** The user stopped the command before it was done. */
export class Interrupted extends Error {
  readonly hint: string;
  constructor(message: string, hint = '') {
    super(message);
    this.hint = hint;
  }
}

/** The command failed and has already printed why. */
export class AlreadyReported extends Error {}

export function describeError(error: unknown): ErrorReply {
  if (error instanceof UsageError) {
    return { code: 'wrong-usage', message: error.message, todo: error.hint };
  }
  if (error instanceof ApiError) return error.reply;
  if (error instanceof HoldfastError) return errorData(error);
  if (error instanceof Interrupted) {
    return { code: 'interrupted', message: error.message, todo: error.hint };
  }
  const system = error as NodeJS.ErrnoException;
  if (system instanceof Error && typeof system.code === 'string') {
    return { code: system.code, message: system.message, todo: '' };
  }
  const message = error instanceof Error ? error.message : String(error);
  const todo =
    'This is a bug in Holdfast, unless the host runs a release before 0.8.0. Then use the program of that release.';
  return { code: 'internal', message, todo };
}

export function printFailure(io: Io, error: unknown, format: OutputFormat): number {
  if (error instanceof AlreadyReported) return exitStatus.failed;
  const reply = describeError(error);
  const lines =
    error instanceof FileError || error instanceof InvalidFile || error instanceof Refusals
      ? error.lines
      : undefined;
  io.err(isStructured(format) ? recordText(format, { error: reply }) : errorText(reply, lines));
  return error instanceof UsageError ? exitStatus.wrongUsage : exitStatus.failed;
}

/** For a command that acts on several VMs: not every message names its VM. */
export function printVmFailure(io: Io, vm: string, error: unknown, format: OutputFormat): void {
  const reply = describeError(error);
  if (isStructured(format)) io.err(recordText(format, { error: reply, vm }));
  else io.err(errorText({ ...reply, message: `${vm}: ${reply.message}` }));
}

function errorText(
  { message, todo: hint }: ErrorReply,
  lines: readonly string[] = [message],
): string {
  const errors = lines.map((line) => `error: ${oneLine(line)}\n`).join('');
  return `${errors}${hint === '' ? '' : `${oneLine(hint)}\n`}`;
}

function oneLine(text: string): string {
  return text.trim().replace(/\s*\n\s*/g, ' ');
}
