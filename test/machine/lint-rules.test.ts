// The rule `no-message-matching`, run by oxlint with the project's configuration.

import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';

const forbidden = [
  "error.message.includes('no bridge');",
  "(error?.hint ?? '').trim().startsWith('Stop');",
  '/certificate/.test(message);',
  "reason.replace('the VM', 'the image');",
  "wait.text.includes('cannot be fenced');",
  "String(error).endsWith('cancelled');",
  "reason === 'it is powered off';",
  'error.message !== imported;',
  "switch (error.message) { case 'it was cancelled': }",
  "{ const { message: said } = error; said.includes('Pruning'); }",
  '{ const lead = /^VM \\S+: /; why.replace(lead, ""); }',
];

const allowed = [
  "error.details?.kind === 'missing-bridge';",
  "wait.reason === 'capacity';",
  "message.replace(/\\.$/, '');",
  "message.split('\\n');",
  "message.replaceAll(secret, '[redacted]');",
  "stderr.includes('No space left');",
  "text.startsWith('exec:');",
  "message.includes('grow NBD'); // oxlint-disable-line holdfast/no-message-matching -- QEMU's",
];

it('reports code that matches on messages', () => {
  const root = mkdtempSync(join(tmpdir(), 'holdfast-lint-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const write = (file: string, text: string): void => {
    mkdirSync(dirname(join(root, file)), { recursive: true });
    writeFileSync(join(root, file), text);
  };
  const config = JSON.parse(readFileSync('.oxlintrc.json', 'utf8')) as object;
  write('.oxlintrc.json', JSON.stringify({ ...config, options: { typeAware: false } }));
  cpSync('scripts/lint-rules.mjs', join(root, 'scripts/lint-rules.mjs'));
  const lines = ["import { imported } from './other.ts';", ...forbidden, ...allowed];
  const checked = ['src/manager/a.ts', 'web/src/b.tsx'];
  for (const file of checked) write(file, lines.join('\n'));

  const oxlint = [resolve('node_modules/oxlint/bin/oxlint'), '--format=unix', 'src', 'web'];
  const { stdout } = spawnSync(process.execPath, oxlint, { cwd: root, encoding: 'utf8' });
  const reported = [...stdout.matchAll(/^(.+?):(\d+):.*no-message-matching/gm)].map(
    ([, file, line]) => `${file}: ${lines[Number(line) - 1]}`,
  );
  const expected = checked.flatMap((file) => forbidden.map((line) => `${file}: ${line}`));
  expect(reported.sort()).toEqual(expected.sort());
});
