// Runs the programs that a lab is built with: `ip`, `nft`, `nsenter`, and `holdfast` itself.

import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, openSync } from 'node:fs';
import { HoldfastError } from '../model/errors.ts';
import { builtFile } from '../platform/program-files.ts';
import { runTool, type ToolError } from '../platform/tool.ts';

/** The built program, which the daemons run. */
export const holdfast = builtFile('main.js');

/** Resolves with the command's output; rejects with `internal` and its error output if it fails. */
export function run(command: readonly string[], input = ''): Promise<string> {
  const [program = '', ...args] = command;
  return runTool(program, args, { env: process.env, input, timeoutMs: 0 }).catch(
    (cause: ToolError) => {
      throw new HoldfastError('internal', `${command.join(' ')}: ${cause.said}`, { cause });
    },
  );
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
