// The device of the host that removes another one hangs.

import { join } from 'node:path';
import { afterEach, expect, it, vi } from 'vitest';
import { hostId } from '../../../src/model/ids.ts';
import { openMembers } from '../../../src/platform/net/members.ts';
import { temporaryFolder } from './fixture.ts';

const { hangs } = vi.hoisted(() => ({ hangs: { isSo: false } }));

vi.mock('../../../src/platform/disk/durable-file.ts', async (original) => {
  const real = await original<typeof import('../../../src/platform/disk/durable-file.ts')>();
  const writeFileDurably: typeof real.writeFileDurably = (...file) =>
    hangs.isSo ? new Promise(() => {}) : real.writeFileDurably(...file);
  return { ...real, writeFileDurably };
});

// The wait for the device takes a hundredth of its time.
const waits = vi.hoisted((): number[] => []);
vi.mock('node:timers/promises', async (original) => {
  const real = await original<typeof import('node:timers/promises')>();
  const setTimeout: typeof real.setTimeout = (ms = 0, ...rest) => {
    waits.push(ms);
    return real.setTimeout(ms / 100, ...rest);
  };
  return { ...real, setTimeout };
});

afterEach(() => {
  hangs.isSo = false;
});

it('the removal takes effect after 10 s, although it is not saved', async () => {
  const members = await openMembers(join(await temporaryFolder(), 'members.json'));
  const address = { storageAddress: '127.0.0.1:1', haAddress: '127.0.0.1:2' };
  await members.merge([{ name: hostId('a'), kind: 'full', ...address, issuer: false }]);
  hangs.isSo = true;
  await members.remove(hostId('a'));
  expect(members.list()).toEqual([]);
  expect(waits).toEqual([10_000]);
});
