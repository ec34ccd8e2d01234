import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { it } from 'vitest';
import { createJoinCode } from '../../../src/daemon/join/invitation.ts';
import { examplesOf } from '../../support/manual-examples.ts';
import { runCaptured, testFolder } from '../cli/run-cli.ts';

it('operating/installer.md', async () => {
  const page = 'operating/installer.md';
  const text = readFileSync(join(import.meta.dirname, '../../../docs', page), 'utf8');
  const file = join(testFolder(), 'answers.yaml');
  writeFileSync(
    file,
    (/```yaml\n([^`]+)/.exec(text)?.[1] ?? '')
      .replace('CODE', createJoinCode())
      .replace('HASH', () => `$6$salt$${'a'.repeat(86)}`)
      .replace('KEY', `AAAAC3NzaC1lZDI1NTE5AAAAI${'A'.repeat(43)}`),
  );
  const runner = async (args: readonly string[]) => {
    const { status, out, err } = await runCaptured(args);
    return { status, printed: out + err };
  };
  await examplesOf(page, runner, { paths: { 'answers.yaml': file } }).rest();
});
