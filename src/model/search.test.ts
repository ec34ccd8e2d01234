import { expect, it } from 'vitest';
import { matcherOf, term, vmTerms } from './search.ts';

const web = vmTerms({
  id: 'db41c07e9a',
  name: 'Web-1',
  addresses: ['10.0.0.12', 'fd00::5'],
  spec: {
    tags: ['prod'],
    nics: [{ mac: '52:54:00:db:0a:1f' }],
    cloudInit: { ip: { nic0: { address: '192.0.2.7/24' }, nic1: 'dhcp' } },
  },
});

it.each([
  ['web', 'Web-1'],
  ['tag:prod', 'prod'],
  ['db41c0', 'db41c07e9a'],
  ['10.0.0.12', '10.0.0.12'],
  ['10.0.', '10.0.0.12'],
  ['FD00::5', 'fd00::5'],
  ['192.0.2.7', '192.0.2.7'],
  ['52-54-00-DB-0A-1F', '52:54:00:db:0a:1f'],
  ['5254.00db.0a1f', '52:54:00:db:0a:1f'],
  ['0a:1f', '52:54:00:db:0a:1f'],
  [' prod  web ', 'prod Web-1'],
])('finds a VM by "%s"', (text, by) => {
  const match = matcherOf(text)(web);
  expect(match?.terms.map((one) => one.text).join(' ')).toBe(by);
});

it.each(['db', '12', '10.0.0.1', 'web test', '.*', '::::::'])(
  'does not find it by "%s"',
  (text) => {
    expect(matcherOf(text)(web)).toBeNull();
  },
);

it('takes an address as unfinished while the user types', () => {
  expect(matcherOf('10.0.0.1', { isTyping: true })(web)).not.toBeNull();
});

it('ranks a whole name before a tag, a beginning and a part', () => {
  const things = [['db'], ['x', 'db'], ['db-1'], ['mariadb']];
  const ranks = things.map((texts) => matcherOf('db')(texts.map((it) => term('name', it)))?.rank);
  expect(ranks).toEqual([0, 1, 2, 4]);
});

it('finds a VM by what its filter allows', () => {
  const nic = { mac: '52:54:00:00:00:01', addresses: ['10.0.0.64/28'], floating: ['10.0.0.1'] };
  const terms = vmTerms({ id: 'a', name: 'lb', addresses: [], spec: { nics: [nic] } });
  const found = ['10.0.0.70', '10.0.0.1', '10.0.0.80'].map(
    (text) => matcherOf(text)(terms) !== null,
  );
  expect(found).toEqual([true, true, false]);
});
