import { expect, it } from 'vitest';
import { CallLimiter } from '../../../src/platform/linux/call-limiter.ts';

it('begins as many calls as may run at once, in their order', () => {
  const line = new CallLimiter(2);
  const begun: number[] = [];
  const ends: (() => void)[] = [];
  for (const call of [1, 2, 3, 4])
    line.run((ended) => {
      begun.push(call);
      ends.push(ended);
    });
  expect(begun).toEqual([1, 2]);
  ends[1]?.();
  expect(begun).toEqual([1, 2, 3]);
});

it('begins any number of calls that end at once', () => {
  const line = new CallLimiter(1);
  let release = () => {};
  line.run((ended) => (release = ended));
  let begun = 0;
  for (let call = 0; call < 50_000; call += 1)
    line.run((ended) => {
      begun += 1;
      ended();
    });
  release();
  expect(begun).toBe(50_000);
});
