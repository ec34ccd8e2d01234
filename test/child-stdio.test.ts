// No child of the daemon may inherit its standard streams. Node clears O_NONBLOCK on a stream that it passes on, and the
// parent shares that flag. A log reader that stalls would then freeze the daemon, which loses its guests.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';

const source = join(import.meta.dirname, '../src');

function inheritsStdio(code: string): boolean {
  if (!code.includes("'node:child_process'")) return false;
  const namesOwnStream = /'inherit'|stdio: \[[^\]]*(\b[012]\b|process\.std)/.test(code);
  const forks = code.match(/\bfork\([^;]*;/g) ?? [];
  return namesOwnStream || forks.some((call) => !call.includes('stdio:'));
}

it.each([
  "spawn('a', { stdio: 'inherit' });",
  "spawn('a', { stdio: ['ignore', 'pipe', 2] });",
  "spawn('a', { stdio: ['ignore', process.stdout] });",
  "fork('a');",
])('recognises %s', (call) => {
  expect(inheritsStdio(`import 'node:child_process'; ${call}`)).toBe(true);
});

it('only interactive commands pass their standard streams to a child', () => {
  const inheriting = readdirSync(source, { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.ts') && !name.endsWith('.test.ts'))
    .filter((name) => inheritsStdio(readFileSync(join(source, name), 'utf8')));
  expect(inheriting.sort()).toEqual([
    'cli/console/screen.ts',
    'cli/demo/service.ts',
    'cli/lab/persistent-commands.ts',
    'installer/answers/dialogs.ts',
  ]);
});
