// A command that serves or follows ends when its reader is gone, though it has nothing to write.

import { closeSync } from 'node:fs';
import koffi from 'koffi';
import { expect, it } from 'vitest';
import { hasReader } from '../../../src/cli/shell/process/pipe-reader.ts';

const libc = koffi.load('libc.so.6');
const pipe = libc.func('int pipe(void *ends)');
const socketpair = libc.func('int socketpair(int domain, int type, int protocol, void *ends)');

it.each([
  ['a pipe, as of a shell', (ends: Buffer) => pipe(ends)],
  ['a socket, as of a program in Node', (ends: Buffer) => socketpair(1, 1, 0, ends)],
])('sees that nobody reads %s any more', (_, make) => {
  const ends = Buffer.alloc(8);
  expect(make(ends)).toBe(0);
  const [reading, writing] = [ends.readInt32LE(0), ends.readInt32LE(4)];
  expect(hasReader(writing)).toBe(true);
  closeSync(reading);
  expect(hasReader(writing)).toBe(false);
  closeSync(writing);
});
