// Which ports of a bridge count as its uplinks, for kinds of links that not every kernel has.

import { expect, test } from 'vitest';
import { GuestNetworks } from '../../../src/qemu/network/guest-networks.ts';
import { Uplinks } from '../../../src/qemu/network/uplinks.ts';

const link = (name, kind, more = {}) => ({
  name,
  kind,
  isUp: true,
  isOperational: true,
  isForwarding: true,
  master: 'br0',
  lower: null,
  ...more,
});
const dead = { isOperational: false, isForwarding: false };
const br0 = link('br0', 'bridge', { master: null });
const tap = link('hf0', 'tun');
const causeOf = (ports, uplinks = new Uplinks()) =>
  uplinks.judge([br0, tap, ...ports], new Set()).get('br0').cause;

const bond = (...legs) => [
  link('bond0', 'bond'),
  ...legs.map((state, index) => link(`eno${index}`, null, { master: 'bond0', ...state })),
];
const over = (kind, state) => [
  link('upper', kind, { lower: 'eno1' }),
  link('eno1', null, { master: null, ...state }),
];
const vlanOnBridge = (state) => [
  link('br1.20', 'vlan', { lower: 'br1' }),
  link('br1', 'bridge', { master: null }),
  link('eno1', null, { master: 'br1', ...state }),
];

test.each([
  ['only taps and dummies', [link('vnet0', 'tun', dead), link('d0', 'dummy', dead)]],
  ['a container that is stopping', [link('veth1a2b', 'veth', dead)]],
  ['a veth as its uplink', [link('eth1', 'veth')]],
  ['one of two uplinks blocked', [link('eno1', null), link('eno2', null, { isForwarding: false })]],
  ['a bond with one leg', bond({}, dead)],
  ['a VXLAN on a working link', over('vxlan', {})],
  ['a VXLAN that is routed', [link('vx0', 'vxlan')]],
  ['a VLAN of a working bridge', vlanOnBridge({})],
])('a bridge with %s has no fault', (_, ports) => {
  expect(causeOf(ports)).toBeNull();
});

test.each([
  ['a dead uplink and a container', [link('eno1', null, dead), link('web', 'veth')]],
  ['a dead veth as its uplink', [link('eth1', 'veth', dead), link('veth1a2b', 'veth')]],
  ['an uplink that STP blocks', [link('eno1', null, { isForwarding: false })]],
  ['a bond that has not noticed its dead legs', bond(dead, dead)],
  ['a bond without legs', bond()],
  ['a VLAN on a dead link', over('vlan', dead)],
  ['a VXLAN on a dead link', over('vxlan', dead)],
  ['a VLAN of a bridge without a carrier', vlanOnBridge(dead)],
  ['only a tunnel that runs over itself', [link('vx0', 'vxlan', { lower: 'br0' })]],
])('a bridge with %s has no uplink', (_, ports) => {
  expect(causeOf(ports)).toBe('no-uplink');
});

const outside = { master: null };
test.each([
  ['its bridge', [link('bond0', 'bond')], 1],
  ['a VLAN', [link('v', 'vlan', { lower: 'bond0' }), link('bond0', 'bond', outside)], 1],
  [
    'a VLAN of another bridge',
    [
      link('v', 'vlan', { lower: 'br1' }),
      link('br1', 'bridge', outside),
      link('bond0', 'bond', { master: 'br1' }),
    ],
    1,
  ],
  ['a tunnel', [link('v', 'vxlan', { lower: 'bond0' }), link('bond0', 'bond', outside)], 0],
])('a guest with a bond below %s is announced for each new path', (_, uppers, times) => {
  const linksWith = (...legs) =>
    new Map([br0, ...uppers, ...bond(...legs).slice(1)].map((one) => [one.name, one]));
  const active = (activeAfterFailures) => ({ activeAfterFailures });
  const watch = { links: linksWith(active(0), {}), bridges: [] };
  const networks = new GuestNetworks(watch, { now: () => 0 });
  const announcements = (...legs) => {
    const announced = [];
    const guests = ['br0', 'br9'].map((bridge) => ({
      taps: [{ name: 'hf0', bridge }],
      devices: { announceIfRunning: async () => announced.push(bridge) },
    }));
    watch.links = linksWith(...legs);
    networks.check(guests);
    networks.check(guests);
    expect(announced).not.toContain('br9');
    return announced.length;
  };
  expect(announcements(active(0), dead)).toBe(0);
  expect(announcements(dead, active(1))).toBe(times);
  expect(announcements(active(1), {})).toBe(times);
  // The bond has left its port and returned to it between two looks.
  expect(announcements(active(2), {})).toBe(times);
  expect(announcements(active(2), {})).toBe(0);
});

test('a bridge that is switched off is down', () => {
  const health = new Uplinks().judge([{ ...br0, isUp: false }], new Set());
  expect(health.get('br0').cause).toBe('down');
});

test.each([
  [['br0'], 'no-uplink'],
  [[], null],
])('an unplugged uplink is missed beyond its bridge if guests use %j', (used, cause) => {
  const uplinks = new Uplinks();
  expect(causeOf([link('enx0', null)], uplinks)).toBeNull();
  expect(causeOf([link('web', 'veth')], uplinks)).toBe('no-uplink');
  uplinks.judge([], new Set(used));
  expect(causeOf([], uplinks)).toBe(cause);
});
