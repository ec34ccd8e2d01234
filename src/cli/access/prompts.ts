// Reads passwords from a file, from standard input, or at the terminal without echo. No option takes one as its value,
// because other users can read a command line.

import { createInterface } from 'node:readline';
import { Writable } from 'node:stream';
import { Option } from '@commander-js/extra-typings';
import { isInteractive } from '../shell/confirm.ts';
import { Interrupted, UsageError } from '../shell/failure.ts';
import { readInput } from '../shell/input.ts';
import type { Io } from '../shell/io.ts';

export function passwordFileOption() {
  return new Option(
    '--password-file <file>',
    'read the password from this file, or from standard input with - (default: ask)',
  );
}

/** `label` is the prompt, such as `Password`. */
export async function readPassword(io: Io, label: string, file?: string): Promise<string> {
  if (file !== undefined) return (await readInput('The password file', file)).replace(/\r?\n$/, '');
  if (isInteractive(io)) return ask(io, label, { isHidden: true });
  throw new UsageError('There is no terminal to ask for the password.', 'Give --password-file.');
}

export async function readNewPassword(io: Io, file?: string): Promise<string> {
  const password = await readPassword(io, 'New password', file);
  if (file !== undefined || password === (await readPassword(io, 'Repeat it'))) return password;
  throw new UsageError('The passwords differ.', '');
}

export async function ask(io: Io, label: string, { isHidden = false } = {}): Promise<string> {
  // In terminal mode, readline turns the terminal's echo off and echoes to `output` instead.
  const output = new Writable({ write: (_bytes, _encoding, done) => done() });
  const lines = createInterface({ input: process.stdin, output, terminal: isHidden });
  io.err(`${label}: `);
  try {
    for await (const line of lines) return line;
    throw new Interrupted('Cancelled.');
  } finally {
    lines.close();
    if (isHidden) io.err('\n');
  }
}
