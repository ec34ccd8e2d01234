// Runs the command line in this process, and collects what it prints.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { runCli } from '../../../src/cli/program.ts';
import type { Io } from '../../../src/cli/shell/io.ts';

interface Outcome {
  readonly status: number;
  readonly out: string;
  readonly err: string;
}

export async function runCaptured(args: readonly string[], io: Partial<Io> = {}): Promise<Outcome> {
  const said = { out: '', err: '' };
  const status = await runCli(args, {
    out: (text) => (said.out += text),
    err: (text) => (said.err += text),
    closed: new AbortController().signal,
    errIsTerminal: false,
    env: {},
    style: (_format, text) => text,
    ...io,
  });
  return { status, ...said };
}

/** An empty folder that is removed when the test ends. */
export function testFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'hf-cli-'));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}
