// The web UI's requests to a host that sheds load.

import { afterEach, expect, it, vi } from 'vitest';
import { call } from '../../../web/src/api/client.ts';

afterEach(() => void vi.useRealTimers().unstubAllGlobals());

/** Starts a VM on a host that refuses the first attempts with status 429. */
async function startAfter(refusals: number, headers: Record<string, string>) {
  vi.useFakeTimers({ toFake: ['setTimeout', 'performance'] });
  let attempts = 0;
  const refusal = { code: 'rate-limited', message: 'Too many.', todo: '' };
  vi.stubGlobal('fetch', async () =>
    ++attempts > refusals
      ? Response.json({ name: 'web' })
      : Response.json(refusal, { status: 429, headers }),
  );
  const reply = call('POST /v1/vms/:vm/start', { vm: 'web', body: {} }).catch((error) => error);
  await vi.advanceTimersByTimeAsync(120_000);
  return { reply: await reply, attempts };
}

it('repeats a request that was shed', async () => {
  expect(await startAfter(2, { 'retry-after': '1' })).toEqual({
    reply: { name: 'web' },
    attempts: 3,
  });
});

it('gives up after a minute', async () => {
  const { reply, attempts } = await startAfter(Infinity, { 'retry-after': '25' });
  expect([reply.code, attempts]).toEqual(['rate-limited', 3]);
});

it('does not repeat one that another limit has refused', async () => {
  expect(await startAfter(1, {})).toMatchObject({ reply: { status: 429 }, attempts: 1 });
});
