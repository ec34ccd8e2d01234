// Where the console's output goes. On a terminal the guest's bytes pass through unchanged and the terminal is in raw
// mode; anywhere else they become plain text.

import { spawnSync } from 'node:child_process';
import type { Io } from '../shell/io.ts';
import { drained, writePaced } from './output.ts';
import { PlainText } from './plain-text.ts';

export interface Screen {
  write(bytes: Buffer, isHistory: boolean): Promise<void>;
  /** Shows a message of Holdfast on a line of its own. */
  notice(text: string): void;
  close(): void;
}

export function textScreen(io: Io, signal: AbortSignal): Screen {
  const plain = new PlainText();
  return {
    write: (bytes) => writePaced(io, plain.push(bytes), signal),
    notice(text) {
      io.out(plain.endLine());
      io.err(`[${text}]\n`);
    },
    close: () => io.out(plain.endLine()),
  };
}

/** Undoes the modes that a guest's full-screen program may have left on. */
const resetModes = [
  '\u0018', // cancel an unfinished sequence
  '\u001b[?1047l', // main screen
  '\u001b7\u001b[r\u001b8', // no scroll region
  '\u001b[0m\u001b(B\u000f', // default attributes and character set
  '\u001b[?25h\u001b[?7h\u001b[4l', // visible cursor, line wrap, no insert mode
  '\u001b[?1l\u001b>', // normal cursor keys and keypad
  '\u001b[?1000l\u001b[?1002l\u001b[?1003l\u001b[?1006l', // no mouse reports
  '\u001b[?1004l\u001b[?2004l', // no focus reports, no bracketed paste
].join('');

/** Standard input and output must be terminals. */
export function rawScreen(signal: AbortSignal): Screen {
  const { stdin, stdout } = process;
  const history = new PlainText();
  let isLineOpen = false;
  const endLine = (): string => (isLineOpen ? '\r\n' : '');
  const close = (): void => {
    process.off('exit', close);
    stdout.write(resetModes + endLine());
    stdin.setRawMode(false);
  };
  process.once('exit', close);
  stdin.setRawMode(true);
  // Node's raw mode still turns LF into CR LF, which breaks programs that move the cursor down with LF.
  spawnSync('stty', ['-opost'], { stdio: ['inherit', 'ignore', 'ignore'] });
  return {
    async write(bytes, isHistory) {
      // Old output may hold queries, and the terminal's answers would reach the guest as input.
      const shown = isHistory ? Buffer.from(history.push(bytes).replaceAll('\n', '\r\n')) : bytes;
      if (shown.length > 0) isLineOpen = shown.at(-1) !== 0x0a;
      stdout.write(shown);
      await drained(signal);
    },
    notice(text) {
      stdout.write(`${endLine()}[${text}]\r\n`);
      isLineOpen = false;
    },
    close,
  };
}
