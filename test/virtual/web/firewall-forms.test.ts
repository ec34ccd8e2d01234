import { expect, test } from 'vitest';
import type { FirewallRule } from '../../../src/model/network/firewall.ts';
import { parseRule } from '../../../src/model/network/rule-text.ts';
import {
  groupChoices,
  securityChange,
  securityFormOf,
  securityRequest,
} from '../../../web/src/pages/firewall/card/security-values.ts';
import {
  filterEffects,
  firewallEffect,
} from '../../../web/src/pages/firewall/card/security-words.ts';
import { contradict, coveringRule } from '../../../web/src/pages/firewall/group/rule-cover.ts';
import {
  moved,
  ruleFormOf,
  ruleOf,
  ruleWords,
} from '../../../web/src/pages/firewall/group/rule-values.ts';
import { cardChanges, cardRequests } from '../../../web/src/pages/vms/form-values.ts';

const rule = (line: string) => parseRule(line) as FirewallRule;
const security = {
  filter: 'ip',
  addresses: ['192.0.2.5', '2001:db8::/64'],
  floating: ['192.0.2.1'],
  allow: ['router'],
  firewall: { groups: ['web', 'base'], in: 'drop', out: 'allow' },
} as const;
const card = { name: 'nic0', bridge: 'br0', mac: '52:48:00:00:00:01', model: 'virtio' } as const;

test.each([
  ['in allow tcp 80,8000-8099 # <b>', 'Allow incoming TCP 80, 8000-8099 from anywhere'],
  ['out drop udp to 10.0.0.0/8,::1', 'Drop all outgoing UDP to 10.0.0.0/8, ::1'],
  ['in allow proto=112', 'Allow incoming protocol 112 from anywhere'],
  ['in drop', 'Drop all incoming traffic from anywhere'],
])('the rule %s passes through its form unchanged', (line, words) => {
  expect(ruleOf(ruleFormOf(rule(line)))).toEqual(rule(line));
  expect(ruleWords(rule(line))).toBe(words);
});

test('a rule loses its ports with a protocol that has none, and moves as a whole', () => {
  const form = ruleFormOf(rule('in allow tcp 22'));
  expect(ruleOf({ ...form, protocol: 'icmp' })).toEqual(rule('in allow icmp'));
  expect([moved([1, 2, 3], 0, 1), moved([1, 2, 3], 2, 0)]).toEqual([
    [2, 1, 3],
    [3, 1, 2],
  ]);
});

test.each([
  ['in drop tcp 1-1024', 'in allow tcp 22,80-90 from 10.0.0.1', 0],
  ['in drop from 10.0.0.0/8', 'in allow icmp from 10.1.0.0/16', 0],
  ['in drop tcp 1-1024', 'in allow tcp 1000-2000', null],
  ['in drop tcp 22', 'in allow tcp', null],
  ['in drop from 0.0.0.0/0', 'in allow tcp 22', null],
  ['out drop', 'in allow tcp 22', null],
])('after "%s", "%s" is covered by %s', (first, second, cover) => {
  expect(coveringRule([rule(first), rule(second)], 1)).toBe(cover);
});

test.each([
  ['in drop tcp 1-1024', 'in allow tcp 1000-2000', true],
  ['in drop from 10.1.0.0/16', 'in allow tcp 22 from 10.0.0.0/8', true],
  ['in drop tcp 22', 'in allow tcp 23-25', false],
  ['in drop tcp', 'in allow udp', false],
  ['in allow', 'in allow tcp', false],
])('the order of "%s" and "%s" matters: %s', (one, other, matters) => {
  expect(contradict(rule(one), rule(other))).toBe(matters);
  expect(contradict(rule(other), rule(one))).toBe(matters);
});

test('the move of a card to another bridge does not name its filter and firewall', () => {
  const to = [{ network: 'br1', vlan: '7' }];
  expect(cardChanges([{ ...card, ...security }], to).nics).toEqual({
    nic0: { bridge: 'br1', vlan: 7 },
  });
});

test("a change of a card's security names only what differs", () => {
  const form = securityFormOf(security);
  const changeTo = (part: object) =>
    securityChange(security, securityRequest({ ...form, ...part }));
  expect(changeTo({})).toEqual({});
  expect(changeTo({ addresses: '', hasFirewall: false })).toEqual({
    addresses: [],
    firewall: null,
  });
  expect(changeTo({ filter: '' })).toEqual({ filter: null });
});

test("new cards get the project's filter, and the first one the address from cloud-init", () => {
  const cards = ['', 'br0', 'br1', '(user)'].map((network) => ({ network, vlan: '' }));
  expect(cardRequests(cards, { required: 'ip', staticAddress: '192.0.2.5' }).nics).toEqual([
    { bridge: 'br0', filter: 'ip', addresses: ['192.0.2.5'] },
    { bridge: 'br1', filter: 'ip', addresses: [] },
    { user: true },
  ]);
});

test("an orphan keeps its name, and the cluster's group of that name is chosen by its id", () => {
  const vm = { id: 'v', spec: { nics: [security] } };
  const group = { id: 'new', name: 'web', project: null, rules: [], vms: [] };
  const orphan = { vm: 'v', name: 'a', id: 'old', group: 'web', cards: ['nic0'], rules: [] };
  expect(groupChoices([group], [orphan, { ...orphan, vm: 'other' }], vm)).toMatchObject([
    { key: 'new', state: 'current' },
    { key: 'web', state: 'orphaned' },
  ]);
});

test('a filter that cuts the guest off is a risk', () => {
  const risks = (...given: Parameters<typeof filterEffects>) =>
    filterEffects(...given).flatMap(({ text, isRisky }) => (isRisky ? text : []));
  expect(risks(security, ['192.0.2.1', '2001:db8::9'])).toEqual([]);
  expect(risks(security, ['192.0.2.6'])).toEqual([expect.stringContaining('192.0.2.6')]);
  expect(risks({ filter: 'ip', floating: ['00:00:5e:00:01:01'] })).toHaveLength(1);
});

test.each([
  [['out allow'], 'drop', /^All incoming connections are blocked, also SSH/],
  [['in drop', 'in allow tcp 22'], 'allow', /^All incoming connections are blocked, also SSH/],
  [['in allow'], 'drop', /^All incoming connections are allowed\.$/],
  [['in drop udp'], 'allow', /are allowed, except all UDP from anywhere\.$/],
  [
    ['in drop from 10.0.0.1', 'in allow tcp 22'],
    'drop',
    /blocked, except TCP 22 from anywhere\. Earlier rules drop all traffic from 10\.0\.0\.1\.$/,
  ],
] as const)('the rules %j with the default %s are put into words', (lines, verdict, words) => {
  const groups = [{ key: 'web', rules: lines.map(rule) }];
  const firewall = { groups: ['web'], in: verdict, out: 'allow' } as const;
  expect(firewallEffect(firewall, 'in', groups).text).toMatch(words);
});
