// Asks for confirmation at a terminal before data is destroyed.

import { createInterface } from 'node:readline';
import { type IrreversibleCommand, lossText } from '../../model/irreversible.ts';
import { Interrupted } from './failure.ts';
import type { Io } from './io.ts';
import { inline } from './terminal.ts';

/** Scripts are never asked. */
export function isInteractive(io: Io): boolean {
  return io.errIsTerminal && process.stdin.isTTY;
}

/** Anything but yes is no, and so is the end of the input. */
export async function confirm(io: Io, question: string): Promise<boolean> {
  io.err(`${question} [y/N] `);
  using lines = createInterface({ input: process.stdin, terminal: false });
  for await (const line of lines) return /^y(es)?$/i.test(line.trim());
  return false;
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

/** Asks at a terminal before a command of the table `irreversible`, and says what it loses. `action` is such as "Remove host
 * h3". A function is called only at a terminal, so scripts send no further requests; with null, nothing would be lost. */
export async function confirmLoss(
  io: Io,
  command: IrreversibleCommand,
  action: string | (() => Promise<string | null>),
): Promise<void> {
  if (!isInteractive(io)) return;
  const text = typeof action === 'string' ? action : await action();
  if (text === null) return;
  const question = `${inline(text)}? ${lossText(command)}`;
  await assertConfirmed(io, question, `\`${command}\``, 'Nothing was changed.');
}
