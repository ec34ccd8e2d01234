// Children that are started with posix_spawn.

import { existsSync } from 'node:fs';
import { text } from 'node:stream/consumers';
import { expect, it } from 'vitest';
import { spawnDetached } from '../../../src/platform/linux/spawn.ts';

it('gives a child its folder, environment and session, and reaps it', async () => {
  const script = 'pwd; echo "$WORD" >&2; cut -d" " -f6 /proc/$$/stat; exit 3';
  const child = spawnDetached(['sh', '-c', script], { cwd: '/usr', env: { WORD: 'grün' } });
  expect(await text(child.output)).toBe(`/usr\ngrün\n${child.pid}\n`);
  expect(await child.exited).toBe('status 3');
  expect(existsSync(`/proc/${child.pid}`)).toBe(false);
});

it('does not pass on the signals that Node ignores', async () => {
  const child = spawnDetached(['grep', '-E', '^Sig(Blk|Ign)', '/proc/self/status']);
  expect(await text(child.output)).toMatch(/^SigBlk:\t0+\nSigIgn:\t0+\n$/);
});

it('kills a child, and refuses what cannot be started', async () => {
  const child = spawnDetached(['sleep', '10']);
  child.kill();
  expect(await child.exited).toBe('signal 9');
  expect(() => spawnDetached(['/no/such/program'])).toThrow('ENOENT');
  expect(() => spawnDetached(['true', 'a\0b'])).toThrow('null byte');
});
