// Searches every state of a model with Spin.

import { execFile } from 'node:child_process';
import { copyFileSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';

/** Returns the verifier's report. */
export async function search(
  model: string,
  flags: readonly string[],
  signal: AbortSignal,
): Promise<string> {
  const cwd = mkdtempSync(join(tmpdir(), 'spin-'));
  const run = (program: string, ...args: string[]) =>
    promisify(execFile)(program, args, { cwd, signal });
  try {
    copyFileSync(model, join(cwd, 'model.pml'));
    await run('spin', ...flags.map((flag) => `-D${flag}`), '-a', 'model.pml');
    await run('gcc', '-O1', '-w', '-DSAFETY', '-DCOLLAPSE', '-DMEMLIM=3000', '-o', 'pan', 'pan.c');
    return (await run('./pan', '-E', '-m1000000', '-w24')).stdout;
  } finally {
    rmSync(cwd, { recursive: true, force: true });
  }
}
