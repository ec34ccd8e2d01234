// What the web UI says about a VM's PCI and USB devices.

import { expect, test } from 'vitest';
import { requestsOf } from '../../../src/model/passthrough/requests.ts';
import {
  costTexts,
  immobility,
  requestChanges,
  requestRows,
} from '../../../web/src/pages/pools/request-words.ts';

const vmWith = (spec: object, more: object = {}) =>
  ({ id: 'id', name: 'web', host: 'h1', power: 'running', pending: [], spec, ...more }) as never;
const member = (host: string, state = 'free', more = {}) => ({
  host,
  state,
  reachesOutside: false,
  ...more,
});
const pools = [
  {
    name: 'gpu',
    bus: 'pci',
    devices: [
      member('h1', 'used', { usedBy: { vm: 'id' } }),
      member('h1'),
      member('h2', 'used'),
      member('h3', 'missing'),
    ],
  },
  { name: 'nic', bus: 'pci', devices: [member('h3', 'free', { reachesOutside: true })] },
] as never;
const costs = (...pci: string[]) => costTexts(requestsOf({ pci }), pools, vmWith({})).join(' ');

test('names the hosts that have all required devices', () => {
  expect(costs()).toBe('');
  expect(costs('gpu')).toMatch(/only: h1.* h2\. Too few of them are free now on h2\.$/);
  expect(costs('gpu', 'gpu')).toMatch(/Only h1 .* cannot fail over\.$/);
  expect(costs('gpu', 'nic')).toContain('cannot start');
  expect(costs('gone')).toContain('cannot start');
  expect(costs('nic')).toContain('It runs on h1, which lacks them');
  expect(costs('nic:optional')).toMatch(/killed, not paused.*without these devices/);
  expect(costs('gpu')).not.toContain('killed');
});

test('goes by the running guest, not by a pending change', () => {
  const pending = (active: unknown) => ({ pending: [{ field: 'pci', active }] });
  const got = { bus: 'pci', pool: 'gpu', address: '0000:01:00.0', isPresent: true };
  const gaining = vmWith({ pci: ['gpu'] }, pending(null));
  const losing = vmWith({}, { ...pending(['gpu']), passedDevices: [got] });
  expect(immobility(gaining, 'migrated')).toBeNull();
  expect(immobility(losing, 'migrated')).toContain('a PCI device from pool gpu');
  expect(immobility(vmWith({ usb: ['key:optional'] }), 'saved')).toContain('Remove its USB');
  expect([gaining, losing].flatMap(requestRows)).toMatchObject([
    { state: 'pending' },
    { state: 'leaving' },
  ]);
});

test('tells a pulled device from one that the guest never got', () => {
  const [required, optional] = requestsOf({ usb: ['key', 'key:optional'] });
  const passedDevices = [
    { ...required, address: '1-1', isPresent: false },
    { ...optional, address: null, isPresent: false },
  ];
  const rows = requestRows(vmWith({ usb: ['key:optional', 'key'] }, { passedDevices }));
  expect(rows.map(({ state }) => state)).toEqual(['lacking', 'pulled']);
});

test('sends only the list that has changed', () => {
  const before = requestsOf({ pci: ['gpu:optional'], usb: ['key'] });
  expect(requestChanges(before, before.slice(0, 1))).toEqual({ usb: [] });
});
