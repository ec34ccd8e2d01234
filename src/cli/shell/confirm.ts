// Asks for confirmation at a terminal before data is destroyed.

import { createInterface } from 'node:readline';
import { Interrupted } from './failure.ts';
import type { Io } from './io.ts';

/** Scripts are never asked. */
export function isInteractive(io: Io): boolean {
  return io.errIsTerminal && process.stdin.isTTY;
}

/** Anything but yes is no, and so is the end of the input. */
export async function confirm(io: Io, question: string): Promise<boolean> {
  io.err(`${question} [y/N] `);
  const lines = createInterface({ input: process.stdin, terminal: false });
  try {
    for await (const line of lines) return /^y(es)?$/i.test(line.trim());
    return false;
  } finally {
    lines.close();
  }
}

/** Asks at a terminal, and throws unless the answer is yes. `what` begins the message, such as "The removal". */
export async function assertConfirmed(
  io: Io,
  question: string,
  what: string,
  hint?: string,
): Promise<void> {
  if (isInteractive(io) && !(await confirm(io, question)))
    throw new Interrupted(`${what} was not confirmed.`, hint);
}
