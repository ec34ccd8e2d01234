import { expect, it } from 'vitest';
import { isSameBytes } from './same-bytes.ts';

it('finds a difference in any byte, at any length and alignment', () => {
  for (let length = 0; length < 14; length++) {
    const bytes = Uint8Array.from({ length: length + 1 }, (_, index) => index).subarray(1);
    expect(isSameBytes(bytes, bytes.slice())).toBe(true);
    expect(isSameBytes(bytes, Uint8Array.of(...bytes, 0))).toBe(false);
    for (const index of bytes.keys()) expect(isSameBytes(bytes, bytes.with(index, 99))).toBe(false);
  }
});
