// A device that fails a discard may be slow to say so. Why it has failed is not to be found out by asking it once more on the
// event loop, where leases wait.

import koffi from 'koffi';
import { expect, it, vi } from 'vitest';

const blockingCalls = vi.hoisted((): string[] => []);

vi.mock('koffi', async (original) => {
  const { default: real } = await original<{ default: typeof koffi }>();
  const func = (declaration: string) => {
    const call = real.load('libc.so.6').func(declaration);
    const onEventLoop = (...args: unknown[]) => {
      blockingCalls.push(declaration);
      return call(...args);
    };
    return Object.assign(onEventLoop, { async: call.async.bind(call) });
  };
  return { default: { ...real, load: () => ({ func }) } };
});

it('keeps nobody else waiting', async () => {
  const { punchHole } = await import('../../../src/platform/linux/fallocate.ts');
  const outcome = await new Promise((resolve) => punchHole(9999, 0, 4096, resolve));
  expect(outcome).toMatchObject({ code: 'EBADF' });
  expect(blockingCalls).toEqual([]);
});
