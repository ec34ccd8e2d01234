// How a command fails: one line says what happened, and one line what to do. The exit status says which kind of failure
// it was, so that scripts need not read the text.

import { ApiError } from '../../api/client/client.ts';
import type { ErrorReply } from '../../api/schema/vm.ts';
import { errorCatalogue, HoldfastError } from '../../model/errors.ts';
import type { Io } from './io.ts';

export const exitStatus = { done: 0, failed: 1, wrongUsage: 2 } as const;

/** The command line, or a file that it names, is not what it should be. */
export class UsageError extends Error {
  readonly todo: string;
  constructor(message: string, todo = 'Run the command with --help to see what it takes.') {
    super(message);
    this.name = 'UsageError';
    this.todo = todo;
  }
}

/** Somebody asked the command to stop before its work was done. */
export class Interrupted extends Error {
  readonly todo: string;
  constructor(message: string, todo = 'Nothing is left to be done.') {
    super(message);
    this.todo = todo;
  }
}

/** The command ran and its work failed; everything about it has been said already. */
export class AlreadySaid extends Error {}

export function describe(error: unknown): ErrorReply {
  if (error instanceof UsageError) {
    return { code: 'wrong-usage', message: error.message, todo: error.todo };
  }
  if (error instanceof ApiError || error instanceof HoldfastError) {
    return { code: error.code, message: error.message, todo: error.todo };
  }
  if (error instanceof Interrupted) {
    return { code: 'interrupted', message: error.message, todo: error.todo };
  }
  const system = error as NodeJS.ErrnoException;
  if (system instanceof Error && typeof system.code === 'string') {
    const todo = 'Look at the named file or folder.';
    return { code: system.code, message: system.message, todo };
  }
  const message = error instanceof Error ? error.message : String(error);
  return { code: 'internal', message, todo: errorCatalogue.internal.todo };
}

export function printFailure(io: Io, error: unknown, json: boolean): number {
  if (error instanceof AlreadySaid) return exitStatus.failed;
  const reply = describe(error);
  if (json) {
    io.err(`${JSON.stringify({ error: reply })}\n`);
  } else {
    const hint = reply.todo === '' ? '' : `${oneLine(reply.todo)}\n`;
    io.err(`error: ${oneLine(reply.message)}\n${hint}`);
  }
  return error instanceof UsageError ? exitStatus.wrongUsage : exitStatus.failed;
}

/** Messages quote names and files' content, which must not control the terminal. */
function oneLine(text: string): string {
  const escaped = (character: string): string =>
    `\\x${character.charCodeAt(0).toString(16).padStart(2, '0')}`;
  return text
    .trim()
    .replace(/\s*\n\s*/g, ' ')
    .replace(/\p{Cc}/gu, escaped);
}
