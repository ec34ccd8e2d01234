import { expect, it } from 'vitest';
import { releaseBuffer, retainBuffer, takeBuffer } from '../../../src/ports/buffers.ts';

it('reuses a buffer only after its last release, through any view, and poisons it', () => {
  const bytes = takeBuffer(4096).fill(1);
  retainBuffer(bytes.subarray(100, 200));
  releaseBuffer(bytes);
  expect(takeBuffer(4096).buffer === bytes.buffer).toBe(false);
  expect(bytes.every((byte) => byte === 1)).toBe(true);
  releaseBuffer(bytes.subarray(1));
  expect(bytes.includes(1)).toBe(false);
  expect(() => retainBuffer(bytes)).toThrow('after its last release');
  expect(takeBuffer(4000).buffer === bytes.buffer).toBe(true);
});

it('gives each length exactly, also at the edges of its size classes', () => {
  const lengths = [0, 1, 5120, 5121, 2 ** 20 + 1024, 2 ** 20 + 1025, 2 ** 23];
  expect(lengths.map((length) => takeBuffer(length).length)).toEqual(lengths);
});

it('ignores bytes that are not its own, and buffers that have gone to another thread', () => {
  const own = new Uint8Array(4096).fill(1);
  releaseBuffer(own);
  expect(own[0]).toBe(1);
  const bytes = takeBuffer(8192);
  structuredClone(bytes, { transfer: [bytes.buffer as ArrayBuffer] });
  releaseBuffer(bytes);
  expect(takeBuffer(8192).length).toBe(8192);
});
