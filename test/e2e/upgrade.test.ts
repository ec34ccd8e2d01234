// An upgrade installs all packages anew, and a daemon may have to start meanwhile.

import { execFile } from 'node:child_process';
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, expect, it } from 'vitest';

const checkout = fileURLToPath(new URL('../..', import.meta.url));
const folder = mkdtempSync(join(tmpdir(), 'hf-upgrade-'));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

it('the daemon needs no packages but those that were built into it', async () => {
  for (const part of ['bin', 'dist/program'])
    cpSync(join(checkout, part), join(folder, part), { recursive: true });
  const said = await new Promise<string>((resolve) => {
    const run = ['host', 'run', '--config', 'none.yaml'];
    execFile(process.execPath, [join(folder, 'bin/holdfast'), ...run], (_, _out, err) =>
      resolve(err),
    );
  });
  expect(said).toMatch(/none\.yaml cannot be read/);
});
