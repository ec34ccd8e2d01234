// The files of a host's network, and the reading of the kernel's. The suites `package` and `kvm` change real networks.

import { execFileSync } from 'node:child_process';
import { appendFileSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, truncateSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { checkNetworkFiles } from '../../../src/daemon/doctor/network-checks.ts';
import { hostNetwork, lacks, withPresentNames } from '../../../src/daemon/network/host-network.ts';
import { currentLink, readKept, writeChange } from '../../../src/daemon/network/kept-layout.ts';
import { liveNetworkOf } from '../../../src/daemon/network/live-layout.ts';
import { managersOf } from '../../../src/daemon/network/managers.ts';
import { networkdFiles } from '../../../src/daemon/network/networkd-files.ts';
import { serversIn } from '../../../src/daemon/network/resolver.ts';
import { switchCommands } from '../../../src/daemon/network/switch-script.ts';
import { trialScripts } from '../../../src/daemon/network/trial.ts';

const mac = 'aa:00:00:00:00:01';
const layout = {
  eno1: { type: 'port', mac },
  bond0: { type: 'bond', ports: ['eno1'], mode: 'active-backup' },
  br0: { type: 'bridge', uplink: 'bond0', vlans: ['20-22'] },
  own: { type: 'vlan', on: 'br0', id: 10, addresses: ['192.0.2.11/24'], gateways: ['192.0.2.1'] },
};
const withMtu = (mtu: number) => ({ ...layout, own: { ...layout.own, mtu } });

it.each([
  [
    'an edited file',
    (folder) => appendFileSync(join(folder, 'files/05-holdfast-br0.network'), 'x'),
  ],
  ['a lost file', (folder) => rmSync(join(folder, 'files/05-holdfast-eno1.network'))],
  ['a short layout', (folder) => truncateSync(join(folder, 'layout.json'), 40)],
])('knows of %s, and still that ifupdown was replaced', async (_, damage) => {
  const root = mkdtempSync(join(tmpdir(), 'holdfast-test-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  mkdirSync(join(root, 'etc'));
  await writeChange(root, 'one', layout, ['ifupdown']);
  expect(await readKept(root)).toEqual({ id: null, layout: {}, replaces: [] });
  symlinkSync('one', join(root, currentLink));
  await writeChange(root, 'two', {}, []);
  expect(await readKept(root)).toEqual({ id: 'one', layout, replaces: ['ifupdown'] });
  expect(await checkNetworkFiles(root)).toEqual([]);
  damage(join(root, currentLink));
  expect(await readKept(root)).toEqual({ id: 'one', layout: null, replaces: ['ifupdown'] });
  expect(await checkNetworkFiles(root)).toMatchObject([{ status: 'warning' }]);
});

it("changes only the uplink's file for a new VLAN, so that nothing else is set up again", () => {
  const before = networkdFiles(layout);
  const after = networkdFiles({ ...layout, br0: { ...layout.br0, vlans: ['20-23'] } });
  expect(
    [...after].filter(([name, text]) => before.get(name) !== text).map(([name]) => name),
  ).toEqual(['05-holdfast-bond0.network']);
  expect(before.get('05-holdfast-eno1.network')).toContain(`[Match]\nPermanentMACAddress=${mac}\n`);
});

it('raises an MTU from the port inwards, and lowers it the other way', () => {
  const order = (from, to) =>
    switchCommands({ from, to, files: '', rebuilt: [], spared: [], isHarmless: false }).flatMap(
      (line) => /dev (\w+) mtu/.exec(line)?.[1] ?? [],
    );
  expect(order(layout, withMtu(9000))).toEqual(['eno1', 'bond0', 'br0', 'own']);
  expect(order(withMtu(9000), layout)).toEqual(['own', 'br0', 'bond0', 'eno1']);
});

it('writes scripts that a shell can read', () => {
  const takeover = { found: layout, stops: ['ifupdown', 'NetworkManager'], byHand: [] };
  const scripts = trialScripts({
    id: 'a',
    kept: {},
    wanted: withMtu(9000),
    takeover,
    spared: ['br9'],
    isHarmless: false,
    limitMs: 1,
  });
  for (const input of Object.values(scripts))
    expect(() => execFileSync('sh', ['-n'], { input })).not.toThrow();
});

it('follows a port that Linux has renamed, also to the name of one that is gone', () => {
  const kept = {
    ...layout,
    eno2: { type: 'port', mac: 'aa:00:00:00:00:02' },
    bond0: { ...layout.bond0, ports: ['eno1', 'eno2'] },
  };
  const now = withPresentNames(kept, { links: [{ name: 'eno2', mac }] });
  expect(now).toMatchObject({ eno2: { mac }, bond0: { ports: ['eno2', 'eno2-gone'] } });
});

it("reads the kernel's network without the cluster address, and says what a layout lacks or cannot express", () => {
  const link = (ifname: string, kind?: string, data = {}, more = {}) => ({
    ...{ ifname, link_type: 'ether', flags: ['UP', 'LOWER_UP'], mtu: 1500, ...more },
    linkinfo: { info_kind: kind, info_data: data },
  });
  const address = (local: string, more = {}) => ({
    family: 'inet',
    local,
    prefixlen: 24,
    scope: 'global',
    ...more,
  });
  const addresses = [
    address('192.0.2.11'),
    address('192.0.2.10', { dynamic: true, valid_life_time: 2 }),
  ];
  const live = liveNetworkOf({
    links: [
      link('eno1', undefined, {}, { master: 'bond0' }),
      link('eno2'),
      link('bond0', 'bond', { mode: 'balance-rr' }, { master: 'br0' }),
      link('br0', 'bridge', { vlan_filtering: 1, stp_state: 1 }),
      link('own', 'vlan', { id: 10 }, { link: 'br0', addr_info: addresses }),
    ],
    ports: [{ name: 'eno1', mac }],
    routes: [
      { dst: 'default', dev: 'own', gateway: '192.0.2.3', metric: 900 },
      { dst: 'default', dev: 'own', gateway: '192.0.2.1', metric: 50 },
      { dst: '192.0.2.0/24', dev: 'own', protocol: 'kernel' },
      { dst: 'default', dev: 'own', gateway: '192.0.2.2', table: '7' },
    ],
    vlans: [
      {
        ifname: 'bond0',
        vlans: [{ vlan: 1, flags: ['PVID'] }, { vlan: 10 }, { vlan: 20, vlanEnd: 21 }],
      },
    ],
  });
  expect(live.layout['own']).toEqual({ ...layout.own, mtu: 1500 });
  expect(live.links.flatMap(({ extras }) => extras)).toEqual([
    'the mode balance-rr',
    'STP',
    'the route to default via 192.0.2.3',
    'the route to default via 192.0.2.2 in table 7',
  ]);
  expect([...lacks(layout, live)]).toEqual([
    'bond0 has the settings (another mode), and not (active-backup)',
    'br0 lacks VLAN 22',
  ]);
  const managers = managersOf(live, {}, new Map([['br0', 'ifupdown']]));
  expect(Object.fromEntries(managers)).toEqual({
    br0: 'ifupdown',
    bond0: 'ifupdown',
    eno1: 'ifupdown',
    own: 'hand',
  });
});

it("writes a bond's settings, reads them back, and builds the bond anew to change them", () => {
  const bond0 = { ...layout.bond0, primary: 'eno1', upDelayMs: 30_000, downDelayMs: 200 };
  const wanted = { eno1: layout.eno1, bond0 };
  const files = networkdFiles(wanted);
  expect(files.get('05-holdfast-bond0.netdev')).toContain('UpDelaySec=30s\nDownDelaySec=0.2s\n');
  expect(files.get('05-holdfast-eno1.network')).toContain('Bond=bond0\nPrimarySlave=yes\n');
  const common = { link_type: 'ether', flags: ['UP', 'LOWER_UP'], mtu: 1500 };
  const kernel = (data, ports = ['eno1']) =>
    liveNetworkOf({
      links: [
        ...ports.map((ifname) => ({ ...common, ifname, master: 'bond0' })),
        { ...common, ifname: 'bond0', linkinfo: { info_kind: 'bond', info_data: data } },
      ],
      ...{ ports: [], routes: [], vlans: [] },
    });
  const data = { mode: 'active-backup', miimon: 100, updelay: 30_000, downdelay: 200 };
  expect(kernel({ ...data, primary: 'eno1' }).layout['bond0']).toEqual({ ...bond0, mtu: 1500 });
  expect([...lacks(wanted, kernel(data, []))]).toEqual([]);
  expect([...lacks(wanted, kernel({ ...data, mode: '802.3ad', ad_lacp_rate: 'slow' }))]).toEqual([
    expect.stringMatching(
      /^bond0 has the settings \(802.3ad, .*rate slow\), and not .*primary eno1/,
    ),
  ]);
  const change = { from: layout, files: '', rebuilt: [], spared: [], isHarmless: false };
  const deletes = (bond) =>
    switchCommands({ ...change, to: { ...layout, bond0: bond } }).some((it) => /delete/.test(it));
  expect([deletes(bond0), deletes({ ...layout.bond0, upDelayMs: 5000 })]).toEqual([true, false]);
});

it('leaves the network of a machine alone whose service it is not', async () => {
  expect(await hostNetwork().inspect()).toMatchObject({
    problem: expect.stringContaining('systemd service'),
    kept: {},
  });
});

it('reads the name servers of systemd-resolved', () => {
  const output =
    'Global:\nLink 2 (eno1):\nLink 3 (br0): 192.0.2.1#dns.example\n        2001:db8::1\nLink 4 (br1): 10.0.0.1\n';
  expect(Object.fromEntries(serversIn(output))).toEqual({
    br0: ['192.0.2.1', '2001:db8::1'],
    br1: ['10.0.0.1'],
  });
});
