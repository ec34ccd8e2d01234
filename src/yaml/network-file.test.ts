import { expect, it } from 'vitest';
import { fileOf, layoutIn } from '../model/network/network-file.ts';
import { networkFileText, readNetworkFile } from './network-file.ts';

const valid = `interfaces:
  bond0:
    type: bond
    ports: [eno1, eno2]
  br0:
    type: bridge
    uplink: bond0
    vlans: [20, 100-199, "21"]
    gateways: 192.0.2.1
    mtu: 1500
  storage:
    type: vlan
    on: bond0
    id: 30
    mtu: 9000
hosts:
  h1:
    br0: {addresses: [192.0.2.11/24, "2001:DB8:0::11/64"]}
    storage: {addresses: 10.0.30.11/24}
  h2:
    br0: {addresses: 192.0.2.12/24}
    bond0: {ports: [left], mode: 802.3ad}
    left: {mac: 52-54-00-AB-00-01}
    storage: {type: none}
`;

it("joins the common part and a host's own", () => {
  const { file } = readNetworkFile(valid, 'n.yaml');
  const br0 = {
    type: 'bridge',
    uplink: 'bond0',
    vlans: ['20-21', '100-199'],
    gateways: ['192.0.2.1'],
    mtu: 1500,
  };
  expect(layoutIn(file, 'h1')['br0']).toEqual({
    ...br0,
    addresses: ['192.0.2.11/24', '2001:db8::11/64'],
  });
  expect(layoutIn(file, 'h2')).toEqual({
    left: { type: 'port', mac: '52:54:00:ab:00:01' },
    bond0: { type: 'bond', ports: ['left'], mode: '802.3ad' },
    br0: { ...br0, addresses: ['192.0.2.12/24'] },
  });
});

it('lets all hosts have the same link-local address, as on the port to their BMCs', () => {
  const text = valid.replace('  br0:\n', '  idrac: {addresses: 169.254.1.2/24}\n  br0:\n');
  const { file } = readNetworkFile(text, null);
  expect(layoutIn(file, 'h2')['idrac']).toMatchObject({ addresses: ['169.254.1.2/24'] });
});

it('reads what it has written', () => {
  const layoutsOf = (text: string) => {
    const { file } = readNetworkFile(text, null);
    return new Map(['h1', 'h2'].map((host) => [host, layoutIn(file, host)]));
  };
  const written = networkFileText(fileOf(layoutsOf(valid)));
  expect(written).toContain('vlans: [20-21, 100-199]');
  expect(layoutsOf(written).get('h1')['storage']).toEqual(layoutsOf(valid).get('h1')['storage']);
  expect(networkFileText(fileOf(layoutsOf(written)))).toBe(written);
});

it.each([
  [
    '    type: bond\n',
    '',
    '3: interfaces.bond0.ports: only a bond has this key, and bond0 lacks `type: bond`',
  ],
  ['    id: 30\n', '', '12: interfaces.storage.type: a vlan needs the key id'],
  ['uplink:', 'uplnk:', '7: interfaces.br0.uplnk: unknown key'],
  ['eno1, eno2', 'eno1, eno1', '4: interfaces.bond0.ports: has eno1 twice'],
  ['uplink: bond0', 'uplink: eno1', '7: interfaces.br0.uplink: eno1 belongs to bond0 already'],
  ['uplink: bond0', 'uplink: br0', '7: interfaces.br0.uplink: leads round in a circle'],
  [
    'uplink: bond0',
    'uplink: constructor',
    '7: interfaces.br0.uplink: there is no interface constructor',
  ],
  ['  br0:\n', '  hfbr0:\n', '5: interfaces.hfbr0: must have 1 to 15 letters'],
  ['100-199', '199-100', '8: interfaces.br0.vlans: 199-100 is no VLAN'],
  ['id: 30', 'id: 4095', '14: interfaces.storage.id: expected a VLAN from 2 to 4094'],
  ['id: 30', 'id: 20', '13: interfaces.storage.on: would take VLAN 20 away from the bridge br0'],
  ['on: bond0', 'on: br0', '10: interfaces.br0.mtu: is 1500, but that of storage is 9000'],
  [
    '192.0.2.12/24',
    '192.0.2.12',
    '21: hosts.h2.br0.addresses: 192.0.2.12 is no address with a prefix length',
  ],
  ['192.0.2.12/24', '192.0.2.11/24', '21: hosts.h2.br0.addresses: h1 has 192.0.2.11 too'],
  [
    '192.0.2.12/24',
    '192.0.2.255/24',
    '21: hosts.h2.br0.addresses: 192.0.2.255/24 is the first or last',
  ],
  [
    '10.0.30.11/24',
    '192.0.2.21/25',
    '19: hosts.h1.storage.addresses: 192.0.2.21/25 overlaps a subnet of br0',
  ],
  [
    'gateways: 192.0.2.1',
    'gateways: 192.0.3.1',
    '9: interfaces.br0.gateways: 192.0.3.1 is in no subnet of br0',
  ],
  [
    'gateways: 192.0.2.1',
    'dns: "1.1.1.1\\nDHCP=yes"',
    '9: interfaces.br0.dns: 1.1.1.1\\u000aDHCP=yes is no IP address',
  ],
  [
    'mode: 802.3ad',
    'primary: eno1',
    '22: hosts.h2.bond0.primary: eno1 is no port of bond0, which has left',
  ],
  ['802.3ad', '802.3ad, primary: left', '22: hosts.h2.bond0.primary: only an active-backup bond'],
  [
    'mode: 802.3ad',
    'lacpRate: fast',
    '22: hosts.h2.bond0.lacpRate: only a bond with `mode: 802.3ad`',
  ],
  [
    'mode: 802.3ad',
    'upDelayMs: 30',
    '22: hosts.h2.bond0.upDelayMs: expected milliseconds in steps of 100',
  ],
  [
    'mode: 802.3ad',
    'downDelayMs: 10100',
    '22: hosts.h2.bond0.downDelayMs: expected a whole number from 0 to 10000',
  ],
  ['mode: 802.3ad', 'dhcp: true', '22: hosts.h2.bond0.dhcp: bond0 belongs to br0'],
])('names the line if %j becomes %j', (right, wrong, message) => {
  expect(() => readNetworkFile(valid.replace(right, wrong), 'n.yaml')).toThrow(`n.yaml:${message}`);
});
