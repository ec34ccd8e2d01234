// The device of the host that removes another one hangs.

import { join } from 'node:path';
import { afterEach, expect, it, vi } from 'vitest';
import { hostId } from '../../src/model/ids.ts';
import { openMembers } from '../../src/platform/net/members.ts';
import { temporaryFolder } from './fixture.ts';

const { hangs } = vi.hoisted(() => ({ hangs: { isSo: false } }));

vi.mock('../../src/platform/disk/durable-file.ts', async (original) => {
  const real = await original<typeof import('../../src/platform/disk/durable-file.ts')>();
  const writeFileDurably: typeof real.writeFileDurably = (...file) =>
    hangs.isSo ? new Promise(() => {}) : real.writeFileDurably(...file);
  return { ...real, writeFileDurably };
});

afterEach(() => {
  hangs.isSo = false;
});

it('the removal counts all the same, and soon', async () => {
  const members = await openMembers(join(await temporaryFolder(), 'members.json'));
  const address = { storageAddress: '127.0.0.1:1', haAddress: '127.0.0.1:2' };
  await members.merge([{ name: hostId('a'), kind: 'full', ...address, issuer: false }]);
  hangs.isSo = true;
  await members.remove(hostId('a'));
  expect(members.list()).toEqual([]);
}, 20_000);
