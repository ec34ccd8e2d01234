import { expect, it } from 'vitest';
import { GroupFlush } from './group-flush.ts';

it('shares a flush only among requests whose writes it covers', () => {
  const inFlight: (() => void)[] = [];
  const flushes = new GroupFlush((done) => inFlight.push(done));
  const answered: string[] = [];
  const request = (name: string) => flushes.request(() => answered.push(name));
  request('first');
  request('nothing new');
  flushes.wrote();
  request('after a write');
  flushes.wrote();
  request('after another');
  expect(inFlight).toHaveLength(1);
  inFlight.shift()?.();
  expect(answered.splice(0)).toEqual(['first', 'nothing new']);
  inFlight.shift()?.();
  expect(answered).toEqual(['after a write', 'after another']);
  expect(inFlight).toEqual([]);
});
