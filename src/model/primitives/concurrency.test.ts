import { beforeEach, describe, expect, test } from 'vitest';
import { Control } from '../operations/control.ts';
import { backoffMs, withJitter } from './backoff.ts';
import { batched, KeyedMutex, Mutex } from './mutex.ts';
import { mapInPool } from './pool.ts';
import { Semaphore } from './semaphore.ts';

/** Lets every promise reaction run that can. */
const settle = () => new Promise((resolve) => setImmediate(resolve));

let begun: string[];
let ends: Map<string, (error?: Error) => void>;

beforeEach(() => {
  begun = [];
  ends = new Map();
});

/** A piece of work that ends when the test says so. */
const work = (name: string) =>
  new Promise<string>((resolve, reject) => {
    begun.push(name);
    ends.set(name, (error) => (error === undefined ? resolve(name) : reject(error)));
  });

function end(name: string, error?: Error): Promise<unknown> {
  ends.get(name)?.(error);
  return settle();
}

function watch(promise: Promise<unknown>): { outcome?: unknown } {
  const seen: { outcome?: unknown } = {};
  promise.then(
    (value) => (seen.outcome = value ?? 'done'),
    (error: Error) => (seen.outcome = error.message),
  );
  return seen;
}

describe('a semaphore', () => {
  test('admits work in order, up to its permits, also after a failure', async () => {
    const semaphore = new Semaphore(2);
    const [a, b] = ['a', 'b', 'c', 'd'].map((name) => watch(semaphore.run(() => work(name))));
    expect(begun).toEqual([]);
    await settle();
    expect([begun.join(''), semaphore.pending]).toEqual(['ab', 4]);
    await end('b', new Error('broken'));
    expect(begun.join('')).toBe('abc');
    await end('a');
    expect([begun.join(''), semaphore.pending]).toEqual(['abcd', 2]);
    expect([a?.outcome, b?.outcome]).toEqual(['a', 'broken']);
  });

  test('rejects cancelled work that waits, and lets running work keep its permit', async () => {
    const [semaphore, control] = [new Semaphore(1), new Control()];
    const [a, b] = ['a', 'b'].map((name) => watch(semaphore.run(() => work(name), control)));
    void semaphore.run(() => work('c'));
    control.cancel('enough');
    await settle();
    expect([begun, a?.outcome, b?.outcome]).toEqual([['a'], undefined, 'enough']);
    await end('a');
    expect([begun, a?.outcome]).toEqual([['a', 'c'], 'a']);
    await end('c');
    await expect(semaphore.run(() => work('d'), control)).rejects.toThrow('enough');
    expect([begun, semaphore.pending]).toEqual([['a', 'c'], 0]);
  });
});

describe('a mutex', () => {
  test('is free again after work that throws at once', async () => {
    const mutex = new Mutex();
    const broken = mutex.run(() => {
      throw new Error('broken');
    });
    expect(await mutex.run(async () => 'next')).toBe('next');
    await expect(broken).rejects.toThrow('broken');
  });

  test('lets the caller see a result before the next work begins', async () => {
    const [mutex, order] = [new Mutex(), [] as string[]];
    void mutex.run(async () => {}).then(() => order.push('caller'));
    await mutex.run(async () => order.push('next'));
    expect(order).toEqual(['caller', 'next']);
  });

  test('is idle when the earlier work has ended, whatever was queued later', async () => {
    const mutex = new Mutex();
    watch(mutex.run(() => work('a')));
    const idle = watch(mutex.idle());
    void mutex.run(() => work('b'));
    await settle();
    expect(idle.outcome).toBeUndefined();
    await end('a', new Error('broken'));
    expect(idle.outcome).toBe('done');
  });

  test('with keys excludes only the work of the same key', async () => {
    const mutex = new KeyedMutex<string>();
    const run = (name: string) => void mutex.run(name.charAt(0), () => work(name));
    for (const name of ['a1', 'a2', 'b1']) run(name);
    await settle();
    await end('a1');
    run('a3');
    await settle();
    expect(begun).toEqual(['a1', 'b1', 'a2']);
    await end('a2');
    expect(begun.at(-1)).toBe('a3');
  });

  test('batches those who call during a run into one later run', async () => {
    const run = batched(() => work(`run${begun.length}`));
    const first = watch(run());
    await settle();
    const later = [watch(run()), watch(run())];
    await settle();
    expect(begun).toEqual(['run0']);
    await end('run0', new Error('broken'));
    await end('run1');
    expect([first, ...later].map(({ outcome }) => outcome)).toEqual(['broken', 'run1', 'run1']);
  });
});

describe('a pool', () => {
  test('keeps to its limit, and returns the results in the order of the items', async () => {
    const all = mapInPool(['a', 'b', 'c'], 2, work);
    expect(begun).toEqual(['a', 'b']);
    for (const name of 'bca') await end(name);
    expect(await all).toEqual(['a', 'b', 'c']);
    expect(await mapInPool([], 0, work)).toEqual([]);
  });

  test.each([
    [false, undefined],
    [true, 'first'],
  ])('begins nothing after a failure (failFast: %s)', async (failFast, early) => {
    const all = watch(mapInPool(['a', 'b', 'c', 'd'], 3, work, { failFast }));
    await end('b', new Error('first'));
    await end('a');
    expect(all.outcome).toBe(early);
    await end('c', new Error('second'));
    expect([all.outcome, begun.join('')]).toEqual(['first', 'abc']);
  });

  test('begins nothing after a cancellation, and waits for what runs', async () => {
    const cancellation = new Control();
    const all = watch(mapInPool(['a', 'b'], 1, work, { cancellation }));
    cancellation.cancel('enough');
    await settle();
    expect(all.outcome).toBeUndefined();
    await end('a');
    expect([all.outcome, begun]).toEqual(['enough', ['a']]);
  });

  test('reads a stream only as workers become free, and fails with it', async () => {
    let read = '';
    async function* stream(): AsyncGenerator<string> {
      for (const name of 'abc') {
        read += name;
        yield name;
      }
      throw new Error('cut off');
    }
    const all = watch(mapInPool(stream(), 2, work));
    await settle();
    expect(read).toBe('ab');
    for (const name of 'abc') await end(name);
    expect(all.outcome).toBe('cut off');
  });
});

test('a back-off doubles up to its limit, and jitter takes off at most half', () => {
  const delays = [0, 1, 2, 3, 2000].map((tries) => backoffMs({ minMs: 10, maxMs: 50 }, tries));
  expect(delays).toEqual([10, 20, 40, 50, 50]);
  expect([0, 1].map((draw) => withJitter(40, { next: () => draw }))).toEqual([20, 40]);
});
