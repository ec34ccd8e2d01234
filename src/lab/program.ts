// Runs the programs that a lab is built with: `ip`, `nft`, `nsenter`, and `holdfast` itself.

import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, openSync } from 'node:fs';
import { HoldfastError } from '../model/errors.ts';
import { builtFile } from '../platform/program-files.ts';

/** The built program, which the daemons run. */
export const holdfast = builtFile('main.js');

/** Resolves with the command's output; rejects with `internal` and its error output if it fails. */
export function run(command: readonly string[], input = ''): Promise<string> {
  const [program = '', ...args] = command;
  return new Promise((resolve, reject) => {
    const child = spawn(program, args, { stdio: ['pipe', 'pipe', 'pipe'] });
    let out = '';
    let complaint = '';
    child.stdout.setEncoding('utf8').on('data', (text: string) => (out += text));
    child.stderr.setEncoding('utf8').on('data', (text: string) => (complaint += text));
    child.stdin.on('error', () => undefined);
    child.once('error', (cause) => reject(failed(cause.message, cause)));
    child.once('close', (code, signal) => {
      if (code === 0) return resolve(out);
      reject(failed(complaint.trim() || `it exited with ${signal ?? `status ${code}`}`));
    });
    child.stdin.end(input);
  });

  function failed(why: string, cause?: unknown): HoldfastError {
    return new HoldfastError('internal', `${command.join(' ')}: ${why}`, { cause });
  }
}

/** Starts a daemon that appends to `logFile`. It has a process group of its own: Ctrl-C is for the lab or the demo,
 * which then ends everything in order. */
export function spawnDaemon(
  command: readonly string[],
  logFile: string,
  cwd?: string,
): ChildProcess {
  const [program = '', ...args] = command;
  const log = openSync(logFile, 'a', 0o600);
  const child = spawn(program, args, { cwd, detached: true, stdio: ['ignore', log, log] });
  closeSync(log);
  child.unref();
  return child;
}
