import { join } from 'node:path';
import { expect, it } from 'vitest';
import type { HostConfig } from '../../../src/daemon/config.ts';
import { correctOwnEntry } from '../../../src/daemon/own-entry.ts';
import { hostId } from '../../../src/model/ids.ts';
import { type Member, openMembers } from '../../../src/platform/net/members.ts';
import { cleanUp, member, temporaryFolder } from './fixture.ts';

async function someMembers() {
  const members = await openMembers(join(await temporaryFolder(), 'members.json'));
  cleanUp(() => members.merge([])); // what is heard is written later
  return members;
}

async function hostAmong() {
  const members = await someMembers();
  await members.merge([member('host-2', '10.0.0.2')]);
  return (storage: string, ha: string, site: string | null = null) => {
    const addresses = { storage: { address: storage }, ha: { address: ha } };
    const tls = { caKey: null };
    const config = { name: 'host-2', file: 'config.yaml', site, tls, ...addresses } as HostConfig;
    correctOwnEntry(config, members);
    const { storageAddress, haAddress, site: told } = members.get(config.name) as Member;
    return [storageAddress, haAddress, told];
  };
}

it('a host tells the others its new addresses', async () => {
  const start = await hostAmong();
  const [storage, ha] = ['10.0.9.2:7440', '10.0.9.2:7441'];
  expect(start(storage, '10.0.0.2:7441')).toEqual([storage, '10.0.0.2:7441', undefined]);
  expect(start(storage, ha, 'b')).toEqual([storage, ha, 'b']);
  expect(start(storage, ha)).toEqual([storage, ha, undefined]);
});

it('a host that listens everywhere is known where it was', async () => {
  const start = await hostAmong();
  expect(start('0.0.0.0:7440', '[::]:9')).toEqual(['10.0.0.2:7440', '10.0.0.2:9', undefined]);
});

it('a host that was given the key of the authority is named to who wants a token', async () => {
  const members = await someMembers();
  await members.merge([member('host-2', '10.0.0.2')]);
  const addresses = { storage: { address: '10.0.0.2:7440' }, ha: { address: '10.0.0.2:7441' } };
  for (const caKey of ['ca.key', null]) {
    const config = { name: 'host-2', site: null, tls: { caKey }, ...addresses };
    correctOwnEntry(config as HostConfig, members);
    expect(members.get(hostId('host-2'))?.issuer).toBe(caKey !== null);
  }
});

it('a host whose system disk was put back from an old image corrects what others know of it', async () => {
  const config = {
    name: 'host-2',
    file: 'config.yaml',
    site: null,
    tls: { caKey: null },
    storage: { address: '10.0.0.2:7440' },
    ha: { address: '10.0.0.2:7441' },
  } as HostConfig;
  const [own, other] = [await someMembers(), await someMembers()];
  await own.merge([member('host-2', '10.0.0.2')]);
  await other.merge([
    { ...member('host-2', '10.0.0.2'), haAddress: '10.0.9.2:7441', changedAtMs: 7 },
  ]);
  correctOwnEntry(config, own);
  expect(own.mergeInBackground(other.all(), hostId('host-1'))).toBe(true);
  expect(correctOwnEntry(config, own)).toBe(true);
  other.mergeInBackground(own.all(), config.name);
  expect([own, other].map((one) => one.get(config.name)?.haAddress)).toEqual([
    '10.0.0.2:7441',
    '10.0.0.2:7441',
  ]);
  expect(correctOwnEntry(config, own)).toBe(false);
});
