// The daemon's nftables table stays in force, and is the only one that it touches.

import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { KernelTable } from '../../../../src/qemu/network/filter/kernel-table.ts';
import { OwnedTables } from '../../../../src/qemu/network/filter/owned-tables.ts';
import { SilentLog } from '../../../support/silent-log.ts';
import { until } from '../support.ts';
import { ip, tcp, udp } from './frames.ts';
import { daemon, give, isRoot, passes, ports, run, useSegment } from './segment.ts';

useSegment();

const { a, b, wire } = ports;
const [own, peer] = ['192.0.2.10', '192.0.2.20'];
const ssh = { direction: 'in', action: 'allow', protocol: 'tcp', ports: ['22'], counter: 'a' };
const rules = {
  filter: 'ip',
  addresses: [own, '2001:db8::/64'],
  firewall: { in: 'drop', out: 'allow', rules: [ssh] },
};

const enters = (segment, port = a) => passes(wire, port, ip(peer, own, segment));
const leaves = (segment, from = own) => passes(a, wire, ip(from, peer, segment));
/** A lost table is closed, then in force. So the packet that must pass goes last. */
const isInForce = () =>
  !enters(tcp(1, 23, 'S')) && !leaves(udp(1, 2), '192.0.2.11') && enters(tcp(1, 22, 'S'));
const withoutOwned = (listing) => listing.replace(/^table \w+ holdfast_owned_[^]*?^}\n/gm, '');
const ruleset = () => withoutOwned(run('nft --stateless --terse list ruleset'));
const tableName = () => /table (bridge holdfast_\w+)/.exec(ruleset())[1];

/** About as many rules as a VM may have, each with lists. */
const many = Array.from({ length: 380 }, (_, n) => ({
  ...ssh,
  ports: ['22', String(1000 + n)],
  addresses: [peer, `10.0.${n >> 8}.${n & 255}`, 'fd::1', 'fd::3'],
  counter: n.toString(16),
}));
const large = { firewall: { ...rules.firewall, rules: many } };
const isLargeInForce = () => !enters(tcp(1, 23, 'S'), b) && enters(tcp(1, 1379, 'S'), b);

/** Calls `before` ahead of each transaction that changes the table. */
function onChange(before) {
  const { change } = KernelTable.prototype;
  const spy = vi.spyOn(KernelTable.prototype, 'change').mockImplementation(async function (
    ...args
  ) {
    before(...args);
    return change.apply(this, args);
  });
  onTestFinished(() => spy.mockRestore());
}

describe.runIf(isRoot)('a card with many rules', () => {
  test('needs no more sets than one with few, and lets a later card go first', async () => {
    const filter = await daemon();
    const order = [];
    let small;
    onChange(() => (small ??= give(filter, a, rules).then(() => order.push('small'))));
    await give(filter, b, large).then(() => order.push('large'));
    expect([order, isInForce(), isLargeInForce()]).toEqual([['small', 'large'], true, true]);
    // nft prints an anonymous set in braces.
    const ofCards = ruleset()
      .match(/chain (rules_|hf)[^]*?\n\t}/g)
      .join('');
    expect(ofCards).not.toMatch(/{[^\n]*,/);
  });

  test('lets a card with some of the same rules leave while it is being loaded', async () => {
    const filter = await daemon();
    await give(filter, a, { firewall: { ...rules.firewall, rules: many.slice(0, 3) } });
    let leaving;
    onChange((before) => {
      const hasCounters = [...before.values()].some(({ rules = [] }) =>
        rules.join().includes('"rule_17b"'),
      );
      if (hasCounters) leaving ??= give(filter, a, null);
    });
    await give(filter, b, large);
    await expect(leaving).resolves.toBeUndefined();
    expect([enters(tcp(1, 23, 'S')), isLargeInForce()]).toEqual([true, true]);
  });

  test('gets the later of two changes, although the earlier takes longer to write', async () => {
    const filter = await daemon();
    await Promise.all([give(filter, a, large), give(filter, a, null)]);
    expect(enters(tcp(1, 23, 'S'))).toBe(true);
  });

  test('is restored after its neighbour, and stays closed alone while it cannot be', async () => {
    const filter = await daemon();
    await Promise.all([give(filter, b, large), give(filter, a, rules)]);
    const seen = [];
    onChange((_, after) => {
      if (!after.has(`counter rule_${many.at(-1).counter} `)) return;
      seen.push([isInForce(), enters(tcp(1, 22, 'S'), b)]);
      if (seen.length <= 2) throw new Error('no memory');
    });
    run('nft flush ruleset');
    await until(isLargeInForce);
    expect(seen.length).toBeGreaterThan(2);
    expect(seen).toEqual(seen.map(() => [true, false]));
  });
});

describe.runIf(isRoot)("the daemon's table", () => {
  test.each([
    'flush ruleset',
    'flush table TABLE',
    'flush chain TABLE postrouting',
    'flush map TABLE from_guest',
    'add table TABLE { flags dormant; }',
    'insert rule TABLE prerouting accept',
  ])('lets nothing through after `%s`, is restored, and connections go on', async (command) => {
    await give(await daemon(), a, rules);
    leaves(tcp(5000, 443, 'S'));
    run('nft', command.replace('TABLE', tableName()));
    expect([enters(tcp(1, 23, 'S')), leaves(udp(1, 2), '192.0.2.11')]).toEqual([false, false]);
    expect([isInForce() && leaves(udp(1, 2)), enters(tcp(1, 23, 'S'), b)]).toEqual([false, true]);
    // The transaction that replaces a dormant table wakes it for an instant, before the ports are closed.
    await until(() => isInForce() && enters(tcp(443, 5000, 'PA')));
  });

  test("can be saved with the host's rules, and an old copy is replaced", async () => {
    const filter = await daemon();
    await give(filter, a, { ...rules, firewall: { ...rules.firewall, rules: [] } });
    leaves(tcp(5000, 443, 'PA'));
    passes(a, wire, ip('2001:db8::1', '2001:db8::2', tcp(5000, 443, 'A')));
    const saved = `flush ruleset\n${run('nft list ruleset')}`;
    await give(filter, a, rules, { isNew: false });
    // The owned table changes its name with its ports, and else twice a minute.
    await give(filter, b, rules);
    await give(filter, b, null);
    run('nft', saved);
    await until(isInForce);
    await give(filter, a, null);
    run('nft', saved);
    await until(() => ruleset() === '');
  });

  test('stays closed in a flush after the owner of its backstop has died', async () => {
    await give(await daemon(), a, rules);
    const owned = () => /holdfast_owned_\w+/.exec(run('nft list tables'))?.[0];
    const first = owned();
    process.kill(Number(run(`pgrep -P ${process.pid} -x nft`)), 'SIGKILL');
    await until(() => ![first, undefined].includes(owned()));
    run('nft flush ruleset');
    expect(enters(tcp(1, 23, 'S'))).toBe(false);
  });

  test('replaces the owner of a backstop before its history grows large', async () => {
    const tables = new OwnedTables(['bridge'], new SilentLog());
    onTestFinished(() => tables.set(null));
    const owners = new Set();
    for (let count = 0; count < 15; count += 1) {
      await tables.set((table) => [`add chain bridge ${table} c${' '.repeat(50_000)}`]);
      owners.add(run(`pgrep -P ${process.pid} -x nft`));
    }
    expect([owners.size, run('nft list tables').match(/_owned_/g).length]).toEqual([2, 1]);
  });

  test("leaves no mark on a frame for the host's own rules", async () => {
    await give(await daemon(), a, rules);
    for (const hook of ['prerouting', 'postrouting'])
      run(
        'nft',
        `table bridge host { chain ${hook} { type filter hook ${hook} priority -300; meta mark != 0 drop; }; }`,
      );
    // The second of each takes the fast path.
    const both = () => [leaves(tcp(5000, 443, 'PA')), enters(tcp(1, 22, 'PA'))];
    expect([...both(), ...both()]).toEqual([true, true, true, true]);
  });

  test('leaves other tables alone, is not reloaded for them, and goes with its last guest', async () => {
    run(
      'nft',
      'table inet host { chain input { type filter hook input priority 0; policy drop; }; }',
    );
    const before = ruleset();
    const filter = await daemon();
    await give(filter, a, rules);
    const withOne = ruleset();
    enters(tcp(1, 22, 'S'));
    run('nft', 'add table ip docker; delete table ip docker');
    await give(filter, b, {
      firewall: { in: 'drop', out: 'drop', rules: [{ ...ssh, counter: 'b' }] },
    });
    await give(filter, b, null);
    expect(ruleset()).toBe(withOne);
    expect(await filter.counts()).toEqual({ a: { packets: 1, bytes: 40 } });
    await give(filter, a, null);
    expect(run('nft --stateless --terse list ruleset')).toBe(before);
  });

  test('is taken over by the next daemon, with its connections and counters', async () => {
    const first = await daemon();
    await first.set('hfgonen', [{ tap: 'hfgonen0', mac: b.mac, rules }]);
    await give(first, a, rules);
    expect([leaves(udp(5000, 53)), isInForce()]).toEqual([true, true]);
    await first.close();
    const second = await daemon((filter) => give(filter, a, rules, { isNew: false }));
    expect([enters(udp(53, 5000)), enters(tcp(443, 5000, 'A')), isInForce()]).toEqual([
      true,
      false,
      true,
    ]);
    expect(await second.counts()).toMatchObject({ a: { packets: 2 } });
    expect(ruleset()).not.toContain('hfgonen0');
  });

  test('closes a port whose rules the next daemon does not know', async () => {
    const first = await daemon();
    await Promise.all([give(first, a, rules), give(first, b, rules)]);
    await first.close();
    const second = await daemon((filter) => give(filter, a, rules, { isNew: false }));
    expect([
      isInForce(),
      enters(tcp(1, 22, 'S'), b),
      passes(b, wire, ip(own, peer, udp(1, 2))),
    ]).toEqual([true, false, false]);
    await give(second, b, null);
    expect(enters(tcp(1, 23, 'S'), b)).toBe(true);
  });

  test('opens a port whose rules were removed just before the last daemon died', async () => {
    const first = await daemon();
    await Promise.all([give(first, a, rules), give(first, b, rules)]);
    await first.close();
    await daemon((filter) => Promise.all([give(filter, a, rules), give(filter, b, null)]));
    expect([isInForce(), enters(tcp(1, 23, 'S'), b)]).toEqual([true, true]);
  });

  test.each([
    ['text that would be a command', { ports: ['22 accept; flush ruleset'] }, /invalid value/],
    ['a value that only nft refuses', { ports: ['99999'] }, /nft failed/],
  ])("refuses %s, keeps the guest's rules, and loads the others", async (_, fields, error) => {
    const filter = await daemon();
    await give(filter, a, rules);
    const bad = { ...rules, firewall: { ...rules.firewall, rules: [{ ...ssh, ...fields }] } };
    await Promise.all([
      expect(give(filter, a, bad)).rejects.toThrow(error),
      give(filter, b, rules),
    ]);
    expect([isInForce(), enters(tcp(1, 23, 'S'), b)]).toEqual([true, false]);
  });
});
