// A daemon that has no file descriptor left for the pipes of a guard: the start fails, the daemon goes on.

import { spawn } from 'node:child_process';
import { expect, test } from 'vitest';
import { compiled } from '../platform/fixture.ts';

const script = `
  const { openSync } = await import('node:fs');
  const { startGuard } = await import(process.argv[1]);
  const start = { guardPath: '/bin/false', socket: 's', vm: 'v', name: 'n', epoch: 1, deadlineMs: 1, log: 'l', cwd: '/', command: ['x'] };
  console.log('begin');
  try { for (;;) openSync('/dev/null'); } catch {}
  let said = 'nothing';
  try { await startGuard(start); } catch (error) { said = error.code + ' ' + error.message; }
  await new Promise((resolve) => setTimeout(resolve, 300));
  console.log('lives on: ' + said);
  process.exit(0);
`;

test('a guard that can not be started for want of descriptors does not end the daemon', async () => {
  const module = await compiled('qemu/guest/guard-client.ts');
  const node = [process.execPath, '--input-type=module', '-e', script, module];
  const child = spawn('sh', ['-c', 'ulimit -n 100; exec "$@"', 'sh', ...node]);
  let said = '';
  child.stdout.on('data', (bytes) => (said += String(bytes)));
  child.stderr.on('data', (bytes) => (said += String(bytes)));
  const code = await new Promise((resolve) => child.once('close', resolve));
  expect(said).toContain('lives on: guest-failed');
  expect(code).toBe(0);
});
