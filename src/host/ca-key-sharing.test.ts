import { expect, it } from 'vitest';
import { hostId } from '../model/ids.ts';
import { CaKeySharing } from './ca-key-sharing.ts';
import type { Base } from './modules.ts';

/** A host's site is the first letter of its name. */
async function added(names: string, holders: string, away = '') {
  const members = names.split(' ').map((name) => ({ name, kind: 'full', site: name[0] }));
  const storage = {
    serve() {},
    isConnected: (host: string) => host !== away,
    ask: async () => null,
  };
  const options = {
    members: { list: () => members },
    caKey: { holders: () => holders.split(' ').map(hostId) },
  };
  const base = { options, networks: { storage } } as unknown as Base;
  return (await new CaKeySharing(base, {} as never, () => {}).share([])).added;
}

it('gives the key to three hosts, and to one more if those are at one site', async () => {
  expect(await added('a1 a2 a3 b1 c1', 'a1')).toEqual(['b1', 'c1']);
  expect(await added('a1 a2 a3 a4 b1 c1', 'a1 a2 a3')).toEqual(['b1']);
  expect(await added('a1 a2 a3 b1 c1', 'a1 a2 b1')).toEqual([]);
  expect(await added('a1 a2 a3 a4', 'a1 a2 a3')).toEqual([]);
  await expect(added('a1 a2 a3 a4 b1', 'a1 a2 a3', 'b1')).rejects.toThrow('outside site a');
});
