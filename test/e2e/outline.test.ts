// The built program answers `--help` and completions from an outline of its commands.

import { expect, it } from 'vitest';
import { runCli } from '../../src/cli/program.ts';
import { holdfast, run } from '../../src/lab/program.ts';

it.each([
  '--help',
  '__complete -- vm ',
  '__complete -- vm create --',
  '__complete -- policy create a --class ',
])('the outline answers `%s` as the commands do', async (line) => {
  const args = line.split(' ');
  let expected = '';
  const out = (text: string): void => void (expected += text);
  const closed = new AbortController().signal;
  await runCli(args, {
    out,
    err: out,
    closed,
    errIsTerminal: false,
    env: {},
    style: (_format, text) => text,
  });
  expect((await run([process.execPath, holdfast, ...args])).trim()).toBe(expected.trim());
});
