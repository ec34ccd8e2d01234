import { expect, test } from 'vitest';
import {
  cardChanges,
  cardsOf,
  ruleChanges,
  rulesOf,
  sizesOf,
} from '../../web/src/pages/vms/form-values.ts';

const nics = [
  { name: 'nic0', bridge: 'br0', vlan: 7, mac: '52:48:00:00:00:01', model: 'e1000e', mtu: 9000 },
  { name: 'nic3', user: true, mac: '52:48:00:00:00:02', model: 'virtio' },
] as const;
const spec = {
  after: ['db'],
  separate: 'web',
  affinity: { hosts: ['h1', 'h2'], ranks: { h1: 2, h2: 1 }, failback: true },
};

test('an untouched form changes nothing', () => {
  expect({ ...cardChanges(nics, cardsOf(nics)), ...ruleChanges(spec, rulesOf(spec)) }).toEqual({});
});

test('cards are changed, removed and added, and keep what the form does not show', () => {
  const cards = ['br1', '', 'br2', ''].map((network) => ({ network, vlan: '' }));
  expect(cardChanges(nics, cards)).toEqual({
    nics: { nic0: { bridge: 'br1', model: 'e1000e', mtu: 9000 }, nic3: null },
    addNics: [{ bridge: 'br2' }],
  });
});

test('an emptied rule is removed, and an affinity keeps its failback and the ranks of its hosts', () => {
  expect(ruleChanges(spec, { ...rulesOf(spec), after: ' ', hosts: 'h1,h3' })).toEqual({
    after: null,
    affinity: { hosts: ['h1', 'h3'], required: false, ranks: { h1: 2 }, failback: true },
  });
});

test('disk sizes are a list of GiB', () => {
  expect(sizesOf('0.5, 2,')).toEqual([2 ** 29, 2 ** 31]);
  expect(() => sizesOf('20G')).toThrow('"20G" is not a disk size in GiB.');
});
