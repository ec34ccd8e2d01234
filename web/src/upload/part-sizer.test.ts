import { expect, it } from 'vitest';
import { PartSizer } from './part-sizer.ts';

const MiB = 2 ** 20;

it('leaves out zeros, and sends large parts only over a fast network', () => {
  const bytes = new Uint8Array(3.25 * MiB).fill(1).fill(0, MiB, 3 * MiB);
  const sizer = new PartSizer();
  const parts = () =>
    [...sizer.split({ offset: 8 * MiB, bytes })]
      .filter((part) => part.bytes.length > 0)
      .map((part) => `${part.offset / MiB}+${part.bytes.length / MiB}`);
  sizer.sent(MiB, 10);
  expect(parts()).toEqual(['8+1', '11+0.25']);
  sizer.sent(MiB, 20_000);
  expect(parts()).toEqual(['8+0.5', '8.5+0.5', '11+0.25']);
});
