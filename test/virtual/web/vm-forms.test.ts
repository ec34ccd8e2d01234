import { expect, test } from 'vitest';
import {
  cardChanges,
  cardsOf,
  ruleChanges,
  rulesOf,
  sizesOf,
} from '../../../web/src/pages/vms/form-values.ts';
import {
  diskChange,
  diskFormOf,
  limitsText,
} from '../../../web/src/pages/vms/hardware/disk-values.ts';
import {
  machineChanges,
  machineOf,
  machineRequest,
} from '../../../web/src/pages/vms/hardware/machine-values.ts';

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

test('a card becomes a trunk, and stops being one', () => {
  const trunk = { ...nics[0], vlans: ['10', '20-29'] };
  const card = (vlans: string) => [{ network: 'br0', vlan: '7', vlans }];
  expect(cardChanges([nics[0]], card('10,20-29')).nics).toMatchObject({
    nic0: { vlans: trunk.vlans },
  });
  expect(cardChanges([trunk], card('10, 20-29'))).toEqual({});
  expect(cardChanges([trunk], card('')).nics).toEqual({
    nic0: { bridge: 'br0', vlan: 7, vlans: null },
  });
});

test('cards are changed, removed and added, and keep what the form does not show', () => {
  const cards = ['br1', '', 'br2', ''].map((network) => ({ network, vlan: '' }));
  expect(cardChanges(nics, cards)).toEqual({
    nics: { nic0: { bridge: 'br1', vlan: null }, nic3: null },
    addNics: [{ bridge: 'br2' }],
  });
});

test('an emptied rule is removed, and a change of an affinity does not name its failback and its ranks', () => {
  expect(ruleChanges(spec, { ...rulesOf(spec), after: ' ', hosts: 'h1,h3' })).toEqual({
    after: null,
    affinity: { hosts: ['h1', 'h3'], required: false },
  });
});

test('disk sizes are a list of GiB', () => {
  expect(sizesOf('0.5, 2,')).toEqual([2 ** 29, 2 ** 31]);
  expect(() => sizesOf('20G')).toThrow('"20G" is not a disk size in GiB.');
});

test('the machine form names only what has changed', () => {
  const topology = { sockets: 2, cores: 1, threads: 1 };
  const uefi = { firmware: 'uefi', secureBoot: true, tags: ['a'], topology } as const;
  const form = machineOf(uefi);
  expect(machineRequest(machineOf({}))).toEqual({});
  expect(machineRequest(form)).toEqual(uefi);
  expect(machineChanges(uefi, { ...form, tags: ' a, a ' })).toEqual({});
  const cleared = { ...machineOf({}), secureBoot: true };
  expect(machineChanges(uefi, cleared)).toEqual({
    firmware: 'bios',
    secureBoot: false,
    tags: [],
    topology: null,
  });
});

test("a disk's limits are set in MiB/s, removed when emptied, and otherwise left alone", () => {
  const limits = { iops: 100, readBandwidth: 1_000_001 };
  const old = diskFormOf({ name: 'disk0', path: '/a', format: 'raw', limits });
  expect(diskChange(old, { ...old, iops: '', writeBandwidth: '1.5' })).toEqual({
    limits: { iops: null, writeBandwidth: 1.5 * 2 ** 20 },
  });
});

test("a disk's limits say which of them come from its policy", () => {
  const policy = { failuresToTolerate: 1, stripes: 1, limits: { iops: 500 } };
  const disk = { name: 'disk0', sizeBytes: 1, policy, limits: { writeIops: 20 } };
  expect(limitsText(disk)).toBe('write 20 IOPS; read 480 IOPS (from its policy)');
});

test('sites take the place of hosts in an affinity, and leave it again', () => {
  const rules = { ...rulesOf(spec), hosts: '', sites: 'east', bySite: true };
  const affinity = { hosts: [], sites: ['east'], required: false };
  expect(ruleChanges(spec, rules)).toEqual({ separateBy: 'site', affinity });
  const changed = { ...spec, separateBy: 'site', affinity } as const;
  expect(ruleChanges(changed, { ...rules, hosts: 'h1', sites: '', bySite: false })).toEqual({
    separateBy: null,
    affinity: { hosts: ['h1'], sites: [], required: false },
  });
});
