import { type ChildProcessWithoutNullStreams, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  closeSync,
  mkdirSync,
  openSync,
  readFileSync,
  renameSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, it, vi } from 'vitest';
import { createLog } from '../../../src/platform/log.ts';
import { createRandom } from '../../../src/platform/random.ts';
import { canMount } from '../../support/can-mount.ts';
import { patiently } from '../patience.ts';
import { cleanUp, compiled, temporaryFolder } from './fixture.ts';

type Line = Record<string, unknown>;

const lastOf = (lines: string) => JSON.parse(lines.trim().split('\n').at(-1) as string) as Line;

/** Waits until the file has the message, and returns all that it has. */
function logged(file: string, message: string): Promise<string> {
  return vi.waitFor(() => {
    const lines = readFileSync(file, 'utf8');
    expect(lines).toContain(message);
    return lines;
  }, patiently);
}

it('a log line is JSON with the host, the room and the fields, from its level on', async () => {
  const file = join(await temporaryFolder(), 'logs', 'host.log');
  const log = createLog({ host: 'host-a', level: 'info', file });
  log.debug('not seen');
  log.info('started');
  log.child('storage').child('register').warn('slow', { object: 'o1', ms: 12 });
  await logged(file, 'slow');
  createLog({ host: 'host-a', level: 'error', file }).error('again', { room: 'x\u009b\u202e' });
  const lines = (await logged(file, 'again'))
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as Line);
  expect(lines).toHaveLength(3);
  expect(await logged(file, 'again')).toContain('x\\u009b\\u202e');
  expect(lines[0]).toMatchObject({ level: 'info', host: 'host-a', message: 'started' });
  expect(lines[1]).toMatchObject({ level: 'warn', room: 'storage/register', object: 'o1', ms: 12 });
  expect(Date.parse(String(lines[1]?.['time']))).not.toBeNaN();
  expect(statSync(file).mode & 0o777).toBe(0o600);
});

it('continues in a new file after a rotation, or in the old one if there can be none', async () => {
  const file = join(await temporaryFolder(), 'host.log');
  const log = createLog({ host: 'host-a', level: 'info', file });
  log.info('before');
  renameSync(file, `${file}.1`);
  log.reopen();
  expect(await logged(file, 'reopened')).not.toContain('before');
  expect(await logged(`${file}.1`, 'before')).not.toContain('reopened');
  renameSync(file, `${file}.2`);
  mkdirSync(file);
  log.reopen();
  await logged(`${file}.2`, 'cannot reopen the log: EISDIR');
});

it('a line about another host has the key `host` only once', async () => {
  const file = join(await temporaryFolder(), 'host.log');
  createLog({ host: 'host-a', level: 'info', file }).info('session is up', { host: 'host-b' });
  const line = await logged(file, 'session is up');
  expect(line.match(/"host":/g)).toHaveLength(1);
  expect(lastOf(line)).toMatchObject({ host: 'host-a', peer: 'host-b' });
});

it.runIf(canMount)(
  'lines for a full disk do not wait in memory, and are told as missing',
  async () => {
    const disk = await temporaryFolder();
    spawnSync('mount', ['-t', 'tmpfs', '-o', 'size=32m', 'tmpfs', disk]);
    cleanUp(() => spawnSync('umount', ['--lazy', disk]));
    const file = join(disk, 'host.log');
    const others = join(disk, 'others');
    const child = await chatterbox({
      file,
      before: `log.info('started'); await written();
        try { fs.writeFileSync('${others}', Buffer.alloc(2 ** 26)); } catch {}`,
      after: `await written(); fs.rmSync('${others}'); log.info('there is room');`,
    });
    expect(await once(child, 'exit')).toEqual([0, null]);
    const lines = readFileSync(file, 'utf8');
    const whole = lines.match(/x{100}"\}\n/g) ?? [];
    expect(whole.length).toBeLessThan(30);
    expect(lastOf(lines)).toMatchObject({
      message: 'there is room',
      linesDropped: 20_000 - whole.length,
    });
  },
);

/** A process that logs 20,000 lines, to the file or else to a pipe, and does what it is told before and after. */
async function chatterbox(told: {
  readonly file?: string;
  readonly before?: string;
  readonly after: string;
  /** Its standard output is a terminal, which the pipes are the keyboard and the screen of. */
  readonly hasTerminal?: boolean;
}): Promise<ChildProcessWithoutNullStreams> {
  const module = await compiled('platform/log.ts');
  const folder = dirname(module);
  symlinkSync(resolve(import.meta.dirname, '../../../node_modules'), join(folder, 'node_modules'));
  const program = join(folder, 'chatterbox.js');
  const text = `import fs from 'node:fs';
    import { setTimeout as pause } from 'node:timers/promises';
    import { createLog, leaveProcess } from './log.js';
    async function written() {
      while (process.getActiveResourcesInfo().includes('FSReqCallback')) await pause(10);
    }
    const log = createLog({ host: 'host-a', level: 'info', file: ${JSON.stringify(told.file ?? null)} });
    ${told.before ?? ''}
    for (let line = 0; line < 20_000; line += 1) log.info('x'.repeat(100));
    ${told.after}`;
  writeFileSync(program, text);
  const child =
    told.hasTerminal === true
      ? spawn('script', [
          '--quiet',
          '--command',
          `exec '${process.execPath}' ${program}`,
          '/dev/null',
        ])
      : spawn(process.execPath, [program]);
  cleanUp(() => child.kill('SIGKILL'));
  return child;
}

it('a standard output that nobody reads stops nobody, and what is missing is told', async () => {
  const child = await chatterbox({
    after: `process.stderr.write('goes on');
      while (process.stdout.writableLength > 0) await pause(10);
      log.info('read again');`,
  });
  const [said] = await once(child.stderr, 'data');
  expect(String(said)).toBe('goes on');
  const lines = await text(child.stdout);
  const linesDropped = 20_001 - lines.trim().split('\n').length;
  expect(lastOf(lines)).toMatchObject({ message: 'read again', linesDropped });
});

it('nor does a terminal that shows nothing any more', async () => {
  const sign = join(await temporaryFolder(), 'sign');
  const child = await chatterbox({
    hasTerminal: true,
    after: `await pause(10); fs.writeFileSync('${sign}', 'goes on');
      await written(); log.info('shown again');`,
  });
  await logged(sign, 'goes on');
  const lines = await text(child.stdout);
  const linesDropped = 20_001 - lines.trim().split('\n').length;
  expect(lastOf(lines)).toMatchObject({ message: 'shown again', linesDropped });
});

it('nor does a file that hangs, which does not keep the process either', async () => {
  // A named pipe that is open and never read.
  const file = join(await temporaryFolder(), 'host.log');
  spawnSync('mkfifo', [file]);
  const reader = openSync(file, 'r+');
  cleanUp(() => closeSync(reader));
  const child = await chatterbox({ file, after: 'await pause(10); leaveProcess();' });
  expect(await once(child, 'exit')).toEqual([0, null]);
});

it('whoever does not read the last lines of a daemon does not keep it', async () => {
  const child = await chatterbox({ after: 'leaveProcess();' });
  expect(await once(child, 'exit')).toEqual([0, null]);
});

it('what led to an error that ends the process is in the file', async () => {
  const file = join(await temporaryFolder(), 'host.log');
  const child = await chatterbox({
    file,
    after: `await written(); log.info('first'); log.info('second'); throw new Error('the end');`,
  });
  expect(await once(child, 'exit')).toEqual([1, null]);
  expect(readFileSync(file, 'utf8')).toContain('second');
});

it('random numbers are in [0, 1) and identities differ', () => {
  const random = createRandom();
  for (let round = 0; round < 1000; round += 1) {
    const value = random.stream('x').next();
    expect(value).toBeGreaterThanOrEqual(0);
    expect(value).toBeLessThan(1);
  }
  expect(random.id()).toMatch(/^[0-9a-f]{32}$/);
  expect(random.id()).not.toBe(random.id());
});
