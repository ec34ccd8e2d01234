import { join } from 'node:path';
import { expect, it } from 'vitest';
import { noteSuperseded } from '../../../src/daemon/installation.ts';
import { hostId } from '../../../src/model/ids.ts';
import { type Member, openMembers, readMembers } from '../../../src/platform/net/members.ts';
import { temporaryFolder } from './fixture.ts';

const name = hostId('host-2');
const first: Member = {
  name,
  kind: 'full',
  issuer: false,
  changedAtMs: 9,
  storageAddress: '10.0.0.2:7440',
  haAddress: '10.0.0.2:7441',
};
const second: Member = { ...first, changedAtMs: 1, installation: 2, haAddress: '10.0.0.3:7441' };

it('the latest installation of a name wins, in whatever order and from whomever entries arrive', async () => {
  const entries: Member[] = [first, { ...first, removed: true }, second];
  for (const order of ['012', '021', '102', '120', '201', '210']) {
    const members = await openMembers(join(await temporaryFolder(), 'members.json'));
    for (const index of order) await members.merge([entries[Number(index)] as Member], name);
    expect(members.all()).toEqual([second]);
    await members.remove(name);
    await members.merge(entries, name);
    expect(members.all()).toEqual([{ ...second, removed: true }]);
  }
});

it('an installation that is no positive whole number is refused', () => {
  for (const installation of [0, 1.5, '2', null]) {
    expect(() => readMembers([{ ...first, installation }])).toThrow('not a valid member entry');
  }
});

it('a host believes a member that it is superseded, but not a removed host', async () => {
  const members = await openMembers(join(await temporaryFolder(), 'members.json'));
  const [member, removed] = [hostId('host-1'), hostId('host-3')];
  await members.merge([
    first,
    { ...first, name: member },
    { ...first, name: removed, removed: true },
  ]);
  expect(noteSuperseded(members, name, removed)).toBe(false);
  expect(members.get(name)).toEqual(first);
  expect(noteSuperseded(members, name, member)).toBe(true);
  expect(members.get(name)?.removed).toBe(true);
  await members.merge([]); // waits for the write in the background
});
