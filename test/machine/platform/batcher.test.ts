import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it, vi } from 'vitest';
import { CallBatcher } from '../../../src/platform/disk/batcher.ts';
import { CallLimiter } from '../../../src/platform/linux/call-limiter.ts';
import { cleanUp, temporaryFolder } from './fixture.ts';

it('starts the first eight calls of a turn at once, and the others together at its end', async ({
  skip,
}) => {
  const file = await open(join(await temporaryFolder(), 'file'), 'w+');
  cleanUp(() => file.close());
  const limiter = new CallLimiter(4);
  const batches = vi.spyOn(limiter, 'run');
  const batcher = new CallBatcher('write', file, limiter);
  const write = (offset: number) =>
    new Promise<boolean>((resolve) => batcher.add(offset, new Uint8Array([offset]), resolve));
  const offsets = Array.from({ length: 30 }, (_, index) => index);

  for (const turn of [1, 2]) {
    const written = offsets.map(write);
    const early = batches.mock.calls.length;
    const outcomes = await Promise.all(written);
    skip(!outcomes.includes(true), 'this machine has no io_submit');
    expect(outcomes).not.toContain(false);
    expect([early, batches.mock.calls.length]).toEqual([2 * turn - 1, 2 * turn]);
  }
  expect([...(await file.readFile())]).toEqual(offsets);
});
