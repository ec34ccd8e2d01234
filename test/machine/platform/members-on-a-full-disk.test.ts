// The device with `members.json` takes no writes, for as long as nothing changes: full to the last byte, or dead.
import fs, { readFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { expect, it, vi } from 'vitest';
import type { HostConfig } from '../../../src/daemon/config.ts';
import { correctOwnEntry } from '../../../src/daemon/own-entry.ts';
import { hostId } from '../../../src/model/ids.ts';
import { openMembers } from '../../../src/platform/net/members.ts';
import { patiently } from '../patience.ts';
import { cleanUp, member, temporaryFolder } from './fixture.ts';

async function membersOnFullDisk() {
  vi.useFakeTimers({ toFake: ['setTimeout'] });
  cleanUp(() => vi.useRealTimers());
  const path = join(await temporaryFolder(), 'members.json');
  const members = await openMembers(path);
  await members.merge([member('host-1', '10.0.0.1'), member('host-2', '10.0.0.2')]);
  const spy = vi.spyOn(fs.promises, 'open').mockImplementation(async () => {
    throw Object.assign(new Error('ENOSPC: no space left on device'), { code: 'ENOSPC' });
  });
  syncBuiltinESMExports();
  const free = () => {
    spy.mockRestore();
    syncBuiltinESMExports();
  };
  cleanUp(free);
  const untilRefused = async () => {
    while (spy.mock.calls.length === 0 || vi.getTimerCount() === 0) await new Promise(setImmediate);
  };
  return { members, path, free, untilRefused };
}

it('a host that joined elsewhere is known all the same, and written when there is room', async () => {
  const { members, path, free, untilRefused } = await membersOnFullDisk();
  const told = [member('host-1', '10.0.0.1'), member('host-4', '10.0.0.4')];
  members.mergeInBackground(told, hostId('host-1'));
  expect(members.list().map(({ name }) => name)).toContain('host-4');
  await untilRefused();
  free();
  vi.advanceTimersByTime(10_000);
  await members.merge([]); // after what is written now
  vi.useRealTimers();
  await expect.poll(() => readFileSync(path, 'utf8'), patiently).toContain('host-4');
});

it('a daemon starts that was given ca.key, or a site', async () => {
  const { members, untilRefused } = await membersOnFullDisk();
  const addresses = { storage: { address: '10.0.0.2:7440' }, ha: { address: '10.0.0.2:7441' } };
  const config = { name: 'host-2', site: null, tls: { caKey: 'ca.key' }, ...addresses };
  correctOwnEntry(config as HostConfig, members); // `runOnce` ends with what it throws
  await untilRefused();
  expect(members.get(hostId('host-2'))?.issuer).toBe(true);
});
