import { expect, it } from 'vitest';
import { componentId, hostId, storeId } from '../../model/ids.ts';
import type { Component } from '../../model/record.ts';
import { pieceBytes } from '../block/piece-map.ts';
import { bitmapsStart, partialBytes } from '../mirror/partial/partial-copy.ts';
import { Overlay } from './overlay.ts';

const [block, sizeBytes] = [4096, 2 ** 20];
const place = { host: hostId('h1'), store: storeId('s1') };
const base = { ...place, id: componentId('base'), sizeBytes };
const partial = {
  ...{ ...place, id: componentId('partial'), sizeBytes: partialBytes(sizeBytes) },
  ...{ stripe: 0, stripes: 1, stripeBytes: 2 ** 20 },
  partial: { base: base.id, salt: 'salt', dataBytes: sizeBytes },
};

/** The base is all ones. The two answer in pieces of different sizes. */
async function read(stored: Uint8Array, badOf: Record<string, number[]>) {
  const overlay = new Overlay(base, partial, async ({ id }: Component, offset, limit) => {
    const end = Math.min(limit, offset + (id === base.id ? 5 : 7) * block);
    const bytes = id === base.id ? new Uint8Array(end - offset).fill(1) : stored.slice(offset, end);
    const bad = (badOf[id] ?? []).filter((at) => at >= offset && at < end);
    for (const at of bad) bytes.fill(0, at - offset, at - offset + block);
    return { offset, bytes, bad, unverifiedBytes: 0 };
  });
  const all = { bytes: new Uint8Array(sizeBytes), bad: [] as number[], unverifiedBytes: 0 };
  for (let at = 0; at < sizeBytes;) {
    const piece = await overlay.piece(at, sizeBytes);
    all.bytes.set(piece.bytes, piece.offset);
    all.bad.push(...piece.bad);
    all.unverifiedBytes += piece.unverifiedBytes;
    at = piece.offset + piece.bytes.length;
  }
  return all;
}

it('heals only those bad blocks of the base that the partial replica replaces wholly', async () => {
  const stored = new Uint8Array(partial.sizeBytes).fill(2, 0, block + 512);
  stored[bitmapsStart(sizeBytes)] = 0b10;
  const zeroed = pieceBytes();
  const { bytes, bad } = await read(stored, { base: [0, block, zeroed], partial: [3 * block] });
  expect(bad).toEqual([block, 3 * block]);
  const at = [0, block, 2 * block, 3 * block, zeroed - 1, zeroed, 2 * zeroed - 1, 2 * zeroed];
  expect(at.map((offset) => bytes[offset])).toEqual([2, 0, 1, 0, 1, 0, 0, 1]);
});

it('counts the base as unverified where it is unknown what was zeroed', async () => {
  const stored = new Uint8Array(partial.sizeBytes);
  const { bad, unverifiedBytes } = await read(stored, { partial: [bitmapsStart(sizeBytes)] });
  expect([bad, unverifiedBytes]).toEqual([[], sizeBytes]);
});

it('passes over a hole that ends within a zeroed piece', async () => {
  const overlay = new Overlay(base, partial, async (_component, offset, limit) => {
    const isBitmap = offset >= bitmapsStart(sizeBytes);
    const bytes = new Uint8Array(isBitmap ? limit - offset : 0).fill(1, 0, 1);
    return { offset: limit - bytes.length, bytes, bad: [], unverifiedBytes: 0 };
  });
  const { offset, bytes } = await overlay.piece(0, block);
  expect([offset, bytes.length]).toEqual([block, 0]);
});

it('keeps a base from bare files unverified, although its pieces name no blocks', async () => {
  const overlay = new Overlay(base, partial, async ({ id }: Component, offset, limit) => {
    const bytes = new Uint8Array(limit - offset).fill(id === base.id ? 1 : 0);
    return { offset, bytes, bad: [], unverifiedBytes: id === base.id ? bytes.length : 0 };
  });
  expect((await overlay.piece(0, 2 * block)).unverifiedBytes).toBe(2 * block);
});
