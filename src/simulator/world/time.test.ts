import { expect, it } from 'vitest';
import { VirtualTime } from './time.ts';

it('ends a run in which a timer sets itself for ever without a delay', () => {
  const time = new VirtualTime(() => {});
  const again = (): void => void time.after(0, again);
  time.after(7, again);
  expect(() => time.advance(10)).toThrow('an endless loop of events keeps the time at 7 ms');
});
