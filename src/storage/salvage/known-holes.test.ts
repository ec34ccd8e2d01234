import { expect, it } from 'vitest';
import { KnownHoles } from './known-holes.ts';

it('reads each piece once, although the steps through a hole alternate with looks ahead', async () => {
  const GiB = 2 ** 30;
  const pieces = [100 * GiB, 200 * GiB];
  const fetched = [];
  async function fetch(from: number) {
    const offset = pieces.find((one) => one + 4096 > from);
    fetched.push(offset);
    return { offset, bytes: new Uint8Array(4096) };
  }
  const holes = new KnownHoles();
  for (let at = 0; at <= 100 * GiB; at += GiB) {
    expect(await holes.nextData(at, fetch)).toBe(100 * GiB);
    expect(await holes.nextData(100 * GiB + 4096, fetch)).toBe(200 * GiB);
  }
  expect(fetched).toEqual(pieces);
});
