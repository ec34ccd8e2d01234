// Logs and console sockets in a run directory, with servers that stand in for QEMU.

import { once } from 'node:events';
import { appendFileSync, mkdirSync, truncateSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { beforeEach, expect, test } from 'vitest';
import { createGuestConsoles } from '../../../src/qemu/console/consoles.ts';
import { runFiles } from '../../../src/qemu/run-files.ts';
import { cleanUp } from '../../support/clean-up.ts';
import { SilentLog } from '../../support/silent-log.ts';
import { VirtualClock } from '../../support/virtual-ports.ts';
import { tempFolder } from './support.ts';

let runDir, files, clock, consoles;

beforeEach(() => {
  runDir = tempFolder();
  files = runFiles(runDir, 'vm');
  mkdirSync(files.dir);
  clock = new VirtualClock();
  consoles = createGuestConsoles({ runDir, clock, log: new SilentLog() });
});
async function listen(path, onSocket) {
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    cleanUp(() => socket.destroy());
    onSocket(socket.on('error', () => {}));
  });
  cleanUp(() => server.close());
  await once(server.listen(path), 'listening');
  return server;
}

async function tail(lines) {
  const offset = await consoles.tailOffset('vm', 'serial', lines);
  return Buffer.from((await consoles.readLog('vm', 'serial', offset, 2 ** 20)).bytes).toString();
}

test('finds the last lines of a log', async () => {
  expect(await consoles.statLog('vm', 'serial')).toBeNull();
  writeFileSync(files.serialLog, '');
  expect(await tail(5)).toBe('');
  const lines = Array.from({ length: 30_000 }, (_, index) => `line ${index}\n`);
  writeFileSync(files.serialLog, lines.join(''));
  for (const count of [1, 2, 20_000, 40_000]) {
    expect(await tail(count)).toBe(lines.slice(-count).join(''));
  }
  appendFileSync(files.serialLog, 'login: ');
  expect([await tail(0), await tail(2)]).toEqual(['', 'line 29999\nlogin: ']);
});

test('skips the trimmed part of a log', async () => {
  const holeBytes = 5 * 2 ** 30 + 123;
  writeFileSync(files.serialLog, '');
  truncateSync(files.serialLog, holeBytes);
  appendFileSync(files.serialLog, 'kept\0\n');
  expect(await tail(9_999_999)).toBe('kept\0\n');
  expect((await consoles.readLog('vm', 'serial', 1000, 100)).offset).toBe(holeBytes);
  expect((await consoles.readLog('vm', 'serial', holeBytes + 4, 100)).offset).toBe(holeBytes + 4);
});

test('refuses an id that is a path', async () => {
  await expect(consoles.statLog('../vm', 'serial')).rejects.toMatchObject({ code: 'bad-request' });
});

test('sends serial input in order, one connection at a time', async () => {
  let seen = '';
  await listen(files.serialSocket, (socket) => {
    seen += '<';
    socket.on('data', (bytes) => (seen += bytes));
    socket.on('end', () => {
      seen += '>';
      socket.end('echo');
    });
  });
  await Promise.all(['a', 'b', 'c'].map((key) => consoles.writeSerial('vm', Buffer.from(key))));
  expect(seen).toBe('<a><b><c>');
});

test('gives up on input that the guest does not read, and takes the next', async () => {
  let isReading = false;
  const server = await listen(files.serialSocket, (socket) => {
    if (isReading) socket.resume().on('end', () => socket.end());
  });
  const stuck = consoles.writeSerial('vm', Buffer.from('a'));
  await once(server, 'connection');
  clock.advance(5000);
  await expect(stuck).rejects.toMatchObject({ code: 'timeout' });
  isReading = true;
  await expect(consoles.writeSerial('vm', Buffer.from('b'))).resolves.toBeUndefined();
});

test('reads a display in chunks up to its end', async () => {
  const sent = Buffer.alloc(1_000_000, 'pixels!');
  await listen(files.vncSocket, (socket) => socket.end(sent));
  const channel = await consoles.openVnc('vm');
  cleanUp(() => channel.close());
  const chunks = [];
  for (let bytes; (bytes = await channel.read(10_000)) !== null;) chunks.push(bytes);
  expect(Math.max(...chunks.map((bytes) => bytes.length))).toBe(10_000);
  expect(Buffer.concat(chunks).equals(sent)).toBe(true);
});

test('ends a pending read when the channel is closed', async () => {
  await listen(files.vncSocket, () => {});
  const channel = await consoles.openVnc('vm');
  const pending = channel.read(100);
  channel.close();
  expect(await pending).toBeNull();
});
