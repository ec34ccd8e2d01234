// The verdict on the host's own firewall, compared with what this kernel does to packets.

import { describe, expect, onTestFinished, test } from 'vitest';
import { checkBridgedTraffic } from '../../../../src/daemon/doctor/bridged-traffic-checks.ts';
import { dropsOf } from '../../../../src/qemu/network/host-firewall/chains.ts';
import {
  firewallFault,
  readBridging,
  readForwardChains,
} from '../../../../src/qemu/network/host-firewall/host-firewall.ts';
import { iptablesChains } from '../../../../src/qemu/network/host-firewall/iptables-rules.ts';
import { listBridges } from '../../../../src/qemu/network/links.ts';
import { until } from '../support.ts';
import { ip, tcp } from './frames.ts';
import { isRoot, passes, ports, run, useSegment } from './segment.ts';

useSegment();

const forward = (policy, rules = '', more = '', family = 'inet') =>
  `table ${family} host { ${more}\nchain forward { type filter hook forward priority 0; policy ${policy};\n${rules}\n}\n}`;

function load(rules) {
  run('nft', rules);
  onTestFinished(() => void run('nft flush ruleset'));
}

/** The IP versions in which the guest cannot open a connection. */
function lostVersions() {
  const ends = { 4: ['192.0.2.10', '192.0.2.20'], 6: ['2001:db8::a', '2001:db8::20'] };
  return [4, 6].filter((one) => !passes(ports.a, ports.wire, ip(...ends[one], tcp(4000, 80, 'S'))));
}

async function judgedVersions(bridging = readBridging()) {
  const [bridge] = await listBridges();
  const fault = firewallFault(bridge, bridging, (await readForwardChains()).chains);
  return fault === null ? [] : [4, 6].filter((one) => one === (fault.ipVersion ?? one));
}

describe.runIf(isRoot && readBridging() !== null)("the host's firewall", () => {
  const zones = (allowed) =>
    forward(
      'accept',
      'ct state { established, related } accept; ct status dnat accept; iifname "lo" accept; jump zones; reject',
      `chain allow { ${allowed}\n}\nchain public { jump allow; reject; }\nchain zones { goto public; }`,
    );

  test.each([
    ['drops by default', forward('drop'), [4, 6]],
    ['drops IPv4', forward('drop', '', '', 'ip'), [4]],
    ['drops IPv6', forward('accept', 'meta nfproto ipv6 counter drop'), [6]],
    [
      'accepts only containers',
      forward('drop', 'iifname "docker*" oifname != "docker0" accept'),
      [4, 6],
    ],
    [
      'accepts only ICMP and replies',
      forward(
        'drop',
        'meta l4proto { icmp, icmpv6 } accept; ct state vmap { established : accept, invalid : drop }',
      ),
      [4, 6],
    ],
    ['rejects in a zone', zones(''), [4, 6]],
    ['accepts in a zone', zones('oifname "br0" accept'), []],
    ["accepts the guests' IPv4 subnet", forward('drop', 'ip saddr 192.0.2.0/24 accept'), [6]],
    ['accepts one port', forward('drop', 'tcp dport 80 limit rate 100/second accept'), []],
    ['accepts bridges by a pattern', forward('drop', 'iifname "br*" accept'), []],
    [
      'accepts all but another interface',
      forward('drop', 'iifname != { "eth0", "eth1" } accept'),
      [],
    ],
    [
      'accepts by a named set',
      forward('drop', 'iifname @inner accept', 'set inner { type ifname; elements = { "br0" }; }'),
      [],
    ],
    [
      'accepts by a named map',
      forward(
        'drop',
        'iifname vmap @inner',
        'map inner { type ifname : verdict; elements = { "br0" : accept }; }',
      ),
      [],
    ],
    [
      'returns before it drops',
      forward('accept', 'jump own', 'chain own { tcp dport 80 return; drop; }'),
      [],
    ],
    ['drops some addresses', forward('accept', 'ip saddr 203.0.113.0/24 drop'), []],
    ['is dormant', forward('drop', '', 'flags dormant;'), []],
  ])('is judged as the kernel acts if it %s', async (_, rules, lost) => {
    load(rules);
    expect([lostVersions(), await judgedVersions()]).toEqual([lost, lost]);
  });

  test('is no fault for the IP versions that it does not see', async () => {
    load(forward('drop'));
    const bridging = { ipVersions: [], seesVlans: false };
    expect(await judgedVersions(bridging)).toEqual([]);
    run('ip link set br0 type bridge nf_call_ip6tables 1');
    onTestFinished(() => void run('ip link set br0 type bridge nf_call_ip6tables 0'));
    expect(await judgedVersions(bridging)).toEqual([6]);
  });

  test("passes the guests' traffic after the command that `doctor` gives", async () => {
    load(forward('drop'));
    const check = () => checkBridgedTraffic({ status: null });
    expect(await check()).toEqual([]);
    run('ip link add name cable up master br0 type veth peer name switch');
    onTestFinished(() => void run('ip link del cable'));
    run('ip link set switch up');
    await until(
      () =>
        /state UP/.test(run('ip link show cable')) &&
        /forwarding/.test(run('bridge link show dev cable')),
    );
    const [finding] = await check();
    expect(finding).toMatchObject({
      status: 'warning',
      text: expect.stringContaining('IPv4 and IPv6'),
    });
    run(finding.fix.split('`')[1]);
    expect([lostVersions(), await check()]).toEqual([[], []]);
  });
});

test.each([
  ['all', ''],
  ['none', '-A DOCKER-USER -i br0 -o br0 -j ACCEPT'],
  ['none', '-A DOCKER-USER -i br+ -m comment --comment "-j DROP" -j ACCEPT'],
  ['some', '-A DOCKER-USER -m physdev --physdev-is-bridged -j ACCEPT'],
  ['some', '-A DOCKER-USER -s 192.0.2.0/24 -j ACCEPT'],
  ['some', '-A DOCKER-USER -m conntrack ! --ctstate NEW -j NFQUEUE --queue-num 1'],
  ['all', '-A DOCKER-USER ! -i br0 -j ACCEPT'],
  ['all', '-A DOCKER-USER -p icmp -m icmp --icmp-type 8 -j ACCEPT'],
])("Docker's rules of iptables drop %s with `%s`", (extent, rule) => {
  const saved = `*filter
:FORWARD DROP [0:0]
:DOCKER-USER - [0:0]
-A FORWARD -j DOCKER-USER
-A FORWARD -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
-A FORWARD -i docker0 ! -o docker0 -j ACCEPT
${rule}
-A DOCKER-USER -j RETURN
COMMIT`;
  const [chain] = iptablesChains(saved, 'iptables', 4);
  expect(dropsOf(chain, { bridge: 'br0', ipVersion: 4 })).toBe(extent);
});
