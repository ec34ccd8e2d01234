// The device of the host that removes another one hangs.

import { expect, it, vi } from 'vitest';
import { hostId } from '../../../src/model/ids.ts';
import { openMembers } from '../../../src/platform/net/members.ts';

// The wait for the device takes a hundredth of its time.
vi.mock('node:timers/promises', async (original) => {
  const real = await original<typeof import('node:timers/promises')>();
  const setTimeout: typeof real.setTimeout = (ms = 0, ...rest) =>
    real.setTimeout(ms / 100, ...rest);
  return { ...real, setTimeout };
});

it('refuses the removal, which has no effect even if the write ends later', async () => {
  const device = { text: '', answers: Promise.resolve() };
  const members = await openMembers('members.json', {
    read: async () => null,
    async write(text) {
      await device.answers;
      device.text = text;
    },
  });
  const address = { storageAddress: '127.0.0.1:1', haAddress: '127.0.0.1:2' };
  await members.merge([{ name: hostId('a'), kind: 'full', ...address, issuer: false }]);
  const before = device.text;
  const recovery = Promise.withResolvers<void>();
  device.answers = recovery.promise;
  await expect(members.remove(hostId('a'))).rejects.toMatchObject({ code: 'timeout' });
  recovery.resolve();
  await members.merge([]);
  expect([members.list().length, device.text]).toEqual([1, before]);
});
