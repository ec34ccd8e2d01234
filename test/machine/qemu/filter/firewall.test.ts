// Which packets a card's firewall passes, on this kernel's nftables.

import { describe, expect, onTestFinished, test } from 'vitest';
import { connectOnLink } from '../../../../src/platform/linux/link-socket.ts';
import { checkPriority } from '../../../../src/qemu/checks/priority.ts';
import { until } from '../support.ts';
import { arp, icmp, icmp6, ip, other, tagged, tcp, udp } from './frames.ts';
import { daemon, give, isRoot, passes, ports, received, run, useSegment } from './segment.ts';

useSegment();

const { a, b, wire } = ports;

const allow = (direction, protocol, portList, more) => ({
  direction,
  action: 'allow',
  protocol,
  ports: portList,
  ...more,
});
const firewall = (rules, defaults) => ({
  firewall: {
    in: 'drop',
    out: 'drop',
    ...defaults,
    rules: rules.map((rule, index) => ({ ...rule, counter: `c${index}` })),
  },
});

const versions = [
  {
    version: 4,
    guest: '192.0.2.10',
    peer: '192.0.2.20',
    stranger: '203.0.113.5',
    ping: icmp(8),
    pong: icmp(0),
    error: icmp(3),
  },
  {
    version: 6,
    guest: '2001:db8::a',
    peer: '2001:db8::20',
    stranger: '2001:db8:f::5',
    ping: icmp6(128),
    pong: icmp6(129),
    error: icmp6(2),
  },
];

describe.runIf(isRoot).each(versions)(
  'a firewall, with IPv$version,',
  ({ version, guest, peer, stranger, ping, pong, error }) => {
    const enters = (segment, from = peer, options) =>
      passes(wire, a, ip(from, guest, segment, options));
    const leaves = (segment, to = peer, options) =>
      passes(a, wire, ip(guest, to, segment, options));
    const secondsLeft = () => {
      const sets = JSON.parse(run('nft --json list ruleset')).nftables;
      return sets.find(({ set }) => set?.name === `${a.tap}_in${version}`).set.elem[0].elem.expires;
    };

    test('lets the first matching rule decide, and counts it', async () => {
      const filter = await daemon();
      const rules = [
        allow('in', 'tcp', ['22'], {
          action: 'drop',
          addresses: ['203.0.113.0/24', '2001:db8:f::/48'],
        }),
        allow('in', 'tcp', ['22', '8000-8099', '8050-8100']),
        allow('out', 'udp', ['53'], { addresses: [peer] }),
        allow('in', 112),
        allow('in', undefined, undefined, { addresses: [version === 4 ? '::/0' : '0.0.0.0/0'] }),
      ];
      await give(filter, a, firewall(rules));
      const open = [21, 22, 23, 7999, 8000, 8100, 8101].filter((port) =>
        enters(tcp(4000, port, 'S')),
      );
      expect(open).toEqual([22, 8000, 8100]);
      expect(enters(tcp(4000, 22, 'S'), stranger)).toBe(false);
      expect([enters(udp(4000, 22)), enters(ping), enters([112, Buffer.alloc(20)])]).toEqual([
        false,
        false,
        true,
      ]);
      expect([
        leaves(udp(4000, 53)),
        leaves(udp(4000, 53), stranger),
        leaves(tcp(4000, 53, 'S')),
      ]).toEqual([true, false, false]);
      const counts = await filter.counts();
      expect(
        Object.entries(counts)
          .map(([name, { packets }]) => `${name} ${packets}`)
          .sort(),
      ).toEqual(['c0 1', 'c1 3', 'c2 1', 'c3 1', 'c4 0']);
    });

    test('passes replies, and nothing that only looks like one', async () => {
      await give(await daemon(), a, firewall([], { out: 'allow' }));
      const esp = (spi) => [50, Buffer.alloc(16, spi)];
      const replies = [
        tcp(443, 4000, 'SA'),
        tcp(443, 4000, 'A'),
        tcp(443, 4000, 'PA'),
        udp(53, 4000),
        pong,
        esp(2),
      ];
      expect(replies.filter((one) => enters(one))).toEqual([]);
      for (const request of [tcp(4000, 443, 'S'), udp(4000, 53), ping, esp(1)])
        expect(leaves(request)).toBe(true);
      expect(replies.filter((one) => enters(one))).toEqual(replies);
      expect(replies.filter((one) => enters(one, stranger))).toEqual([]);
      const others = [
        tcp(443, 4000, 'S'),
        tcp(443, 4001, 'A'),
        tcp(53, 4000, 'A'),
        udp(443, 4000),
        udp(54, 4000),
        ping,
      ];
      expect(others.filter((one) => enters(one))).toEqual([]);
    });

    test('remembers a connection for days, until it is closed', async () => {
      await give(await daemon(), a, firewall([allow('in', 'tcp', ['22'])]));
      const exchange = (...steps) => {
        for (const [send, flags] of steps)
          expect(
            send === enters ? enters(tcp(4000, 22, flags)) : leaves(tcp(22, 4000, flags)),
          ).toBe(true);
        return secondsLeft() > 86_400 ? 'days' : 'minutes';
      };
      expect(exchange([enters, 'S'], [leaves, 'SA'], [enters, 'A'])).toBe('minutes');
      expect(exchange([leaves, 'PA'], [enters, 'A'])).toBe('days');
      expect(exchange([enters, 'FA'], [leaves, 'A'], [leaves, 'FPA'], [enters, 'A'])).toBe(
        'minutes',
      );
      expect(exchange([enters, 'PA'], [leaves, 'A'])).toBe('days');
      expect(exchange([leaves, 'R'])).toBe('minutes');
    });

    test('cuts the connections of a removed rule, and keeps the others', async () => {
      const filter = await daemon();
      await give(filter, a, firewall([allow('in', 'tcp', ['22'])], { out: 'allow' }));
      const before = [
        enters(tcp(4000, 22, 'S')),
        enters(tcp(4000, 22, 'PA')),
        leaves(tcp(5000, 443, 'S')),
      ];
      expect(before).not.toContain(false);
      await give(filter, a, firewall([], { out: 'allow' }), { isNew: false });
      leaves(tcp(22, 4000, 'PA'));
      await until(() => !enters(tcp(4000, 22, 'PA')));
      expect(enters(tcp(443, 5000, 'PA'))).toBe(true);
    });

    test.each([
      ['UDP', 'udp', udp(9001, 9001)],
      ['a protocol without ports', 50, [50, Buffer.alloc(16, 1)]],
    ])('judges an exchange of %s anew when its rule is removed', async (_, protocol, packet) => {
      const filter = await daemon();
      const change = (...rules) => give(filter, a, firewall(rules), { isNew: false });
      const exchange = () => [leaves(packet), enters(packet)];
      await change(allow('in', protocol));
      expect([enters(packet), leaves(packet)]).toEqual([true, true]);
      await change(allow('out', protocol));
      expect([enters(packet), ...exchange()]).toEqual([false, true, true]);
      await change();
      expect(exchange()).toEqual([false, false]);
    });

    test('matches exactly the ports and addresses of the longest lists', async () => {
      const address = (n) => (version === 4 ? `198.51.100.${n}` : `2001:db8:7::${n.toString(16)}`);
      // Gaps of no, one and several values, in no order.
      const listed = Array.from({ length: 64 }, (_, n) => 1 + ((n * n * 7 + n) % 251));
      const addresses = listed.map(address);
      await give(
        await daemon(),
        a,
        firewall([allow('in', 'udp', listed.map(String), { addresses })]),
      );
      const all = Array.from({ length: 255 }, (_, n) => n);
      const expected = all.filter((n) => listed.includes(n));
      for (const one of [expected[0], expected.at(-1)]) {
        expect(all.filter((n) => enters(udp(4000, n), address(one)))).toEqual(expected);
        expect(all.filter((n) => enters(udp(4000, one), address(n)))).toEqual(expected);
      }
    });

    test('picks up the connections of a guest that arrives, whoever speaks first, and opens none', async () => {
      const rules = [
        allow('in', 'tcp', ['22']),
        allow('out', 'tcp', ['443'], { action: 'drop', addresses: [stranger] }),
        allow('out', 'tcp', ['443']),
      ];
      await give(await daemon(), a, firewall(rules), { isNew: false });
      const kept = [
        leaves(tcp(22, 4000, 'PA')),
        enters(tcp(4001, 22, 'PA')),
        enters(tcp(443, 5000, 'PA')),
        leaves(tcp(5001, 443, 'PA')),
      ];
      expect(kept).toEqual([true, true, true, true]);
      const refused = [
        leaves(tcp(22, 4000, 'S')),
        leaves(tcp(23, 4000, 'PA')),
        enters(tcp(443, 5000, 'S')),
        enters(tcp(443, 5002, 'SA')),
        enters(tcp(444, 5000, 'PA')),
        enters(tcp(443, 5000, 'PA'), stranger),
        enters(udp(443, 5000)),
      ];
      expect(refused).not.toContain(true);
    });

    test('can cut a connection that it has picked up', async () => {
      const filter = await daemon();
      await give(filter, a, firewall([allow('in', 'tcp', ['22'])], { out: 'allow' }), {
        isNew: false,
      });
      expect([leaves(tcp(22, 4000, 'PA')), enters(tcp(4000, 22, 'A'))]).toEqual([true, true]);
      const blocked = allow('in', undefined, undefined, { action: 'drop', addresses: [peer] });
      await give(filter, a, firewall([blocked], { out: 'allow' }), { isNew: false });
      leaves(tcp(22, 4000, 'A'));
      expect(enters(tcp(4000, 22, 'PA'))).toBe(false);
    });

    test("keeps each card's connections apart", async () => {
      const filter = await daemon();
      await Promise.all([
        give(filter, a, firewall([])),
        give(filter, b, firewall([], { out: 'allow' })),
      ]);
      // b poses as a, and then sends what would be the reply.
      expect(passes(b, wire, ip(guest, peer, udp(4000, 53)))).toBe(true);
      expect([enters(udp(53, 4000)), passes(b, a, ip(peer, guest, udp(53, 4000)))]).toEqual([
        false,
        false,
      ]);
    });

    test('passes errors and later fragments, and no tagged frame', async () => {
      await give(await daemon(), a, firewall([allow('in', 'udp', ['53'])]));
      expect([enters(error, stranger), leaves(error)]).toEqual([true, false]);
      const fragments = [
        enters(udp(1, 53), peer, { fragment: 0 }),
        enters(udp(1, 54), peer, { fragment: 0 }),
        enters(udp(0, 0), peer, { fragment: 9 }),
      ];
      expect(fragments).toEqual([true, false, true]);
      expect(passes(wire, a, tagged(0, ip(peer, guest, udp(1, 53))))).toBe(false);
    });
  },
);

describe.runIf(isRoot)('a firewall that drops everything', () => {
  test('lets the guest find its address and its neighbours', async () => {
    await give(await daemon(), a, firewall([]));
    const both = [
      arp(a.mac, '192.0.2.10', '192.0.2.1'),
      ip('fe80::a', 'ff02::1', icmp6(135)),
      ip('fe80::a', 'ff02::1', icmp6(136)),
    ];
    const out = [
      ...both,
      other(0x8035),
      ip('0.0.0.0', '255.255.255.255', udp(68, 67)),
      ip('fe80::a', 'ff02::1:2', udp(546, 547)),
      ip('::', 'ff02::16', icmp6(143), { hops: 1 }),
    ];
    const into = [
      ...both,
      ip('192.0.2.1', '192.0.2.10', udp(67, 68)),
      ip('fe80::1', 'fe80::a', udp(547, 546)),
      ip('fe80::1', 'ff02::1', icmp6(134)),
    ];
    expect(out.filter((one) => !passes(a, wire, one))).toEqual([]);
    expect(into.filter((one) => !passes(wire, a, one))).toEqual([]);
    expect([passes(a, wire, other(0x8863)), passes(a, wire, into.at(-1))]).toEqual([false, false]);
  });

  test('passes a service check, and no other connection from the host', async () => {
    await give(await daemon(), a, firewall([]));
    run('ip address add 192.0.2.1/24 dev br0');
    onTestFinished(() => void run('ip address flush dev br0'));
    run(`ip neighbour add 192.0.2.10 lladdr ${a.mac} dev br0`);
    const knocks = async (priority) => {
      received(a);
      await connectOnLink(
        { device: 'br0', address: '192.0.2.10' },
        80,
        AbortSignal.abort(),
        priority,
      ).catch(() => {});
      return received(a).some((one) => one.readUInt16BE(12) === 0x0800 && one[23] === 6);
    };
    expect([await knocks(), await knocks(checkPriority.value)]).toEqual([false, true]);
  });
});
