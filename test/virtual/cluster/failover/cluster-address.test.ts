// The cluster address. In every test the segment checks that no two hosts hold it at once.

import { expect, it } from 'vitest';
import { readClusterAddress } from '../../../../src/model/cluster-address.ts';
import { AddressSegment } from '../../../support/address-segment.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { firstOf, isLongRun } from '../../../support/effort.ts';

const [address, other] = ['192.0.2.100/24', '192.0.2.101/24'];

async function started(hosts = 3, seed = 1) {
  const cluster = new Cluster({ hosts, seed, writeIntervalMs: 2000 });
  const segment = new AddressSegment(cluster);
  await cluster.start();
  const at = (number: number) => cluster.machine(`host-${number}`).manager;
  async function held(withinMs: number, except = '', wanted = address) {
    await cluster.until(() => (segment.holder(wanted) ?? except) !== except, withinMs);
    await cluster.run(100);
    return cluster.machine(segment.holder(wanted) as string);
  }
  async function set(wanted = address, by = 1) {
    await cluster.wait(at(by).address.set(wanted));
    return held(3000, '', wanted);
  }
  return { cluster, segment, at, held, set };
}

it('is set, changed and removed, and is no VM', async () => {
  const { cluster, segment, at, set } = await started();
  const { name } = await set();
  expect(at(2).status()).toMatchObject({ clusterAddress: { address, holder: name }, warnings: [] });
  expect(at(2).vms()).toEqual([]);
  expect(() => at(2).vm('cluster:address')).toThrow('not a VM');
  await set(other, 3);
  await cluster.wait(at(2).address.remove());
  await set(other, 2);
  await cluster.wait(at(2).address.remove());
  await cluster.run(5000);
  expect(segment.holder(other)).toBeUndefined();
  expect(cluster.ledger.namespaces()).toEqual([]);
  expect(cluster.machine('host-3').host?.settings.all('addressClaim').size).toBe(0);
  await set();
});

it('refuses addresses that cannot work', async () => {
  const { cluster, at } = await started();
  for (const [text, why] of Object.entries({
    '192.0.2.100': 'with a prefix length',
    '192.0.2.100/32': 'no room',
    '192.0.2.255/24': 'first or last',
    'fe80::5/64': 'link-local',
    '192.0.2.2/24': 'address of the host host-2',
    '192.0.2.100/25': 'no working interface',
  })) {
    await expect(cluster.wait(at(1).address.set(text))).rejects.toThrow(why);
  }
  expect(cluster.ledger.namespaces()).toEqual([]);
  expect(readClusterAddress('2001:DB8:0:0:1:0:0:0A/64').ip).toBe('2001:db8::1:0:0:a');
});

it.each(['cutPower', 'freezeDaemon', 'killDaemon'] as const)(
  'moves when the lease ends, after %s',
  async (fault) => {
    const { cluster, held, set } = await started();
    const holder = await set();
    await cluster.run(1000); // until the guard has a renewed deadline
    holder.virtual[fault]();
    expect((await held(4500, holder.name)).events).toContainEqual(
      expect.objectContaining({ type: 'address.taken' }),
    );
  },
);

it('is handed over for maintenance and shutdown, but the last able host keeps it', async () => {
  const { cluster, segment, at, held, set } = await started();
  expect((await set()).name).toBe('host-1');
  await cluster.wait(at(1).maintenance.set('host-1', { on: true }));
  expect((await held(2000, 'host-1')).name).toBe('host-2');
  cluster.machine('host-2').virtual.shutDown();
  expect((await held(2000, 'host-2')).name).toBe('host-3');
  segment.unplugged.add('host-3');
  expect((await held(8000, 'host-3')).name).toBe('host-1');
  await cluster.run(10_000);
  expect(segment.tenures).toHaveLength(4);
  segment.unplugged.add('host-1');
  await cluster.run(5000);
  expect(
    at(1)
      .status()
      .warnings.map(({ code }) => code),
  ).toContain('address-down');
});

it('follows a drill of its host', async () => {
  const { cluster, at, held, set } = await started();
  await cluster.runWeb({ disks: [{ sizeBytes: 4 * MiB }] });
  const { name } = await set();
  await cluster.wait(at(2).drills.start({ kind: 'host', name, guests: ['web'] }, null));
  expect((await held(8000, name)).name).not.toBe(name);
});

it('is set while a host is down, and tolerates a failure once that is back', async () => {
  const { cluster, held, set } = await started();
  cluster.machine('host-3').crash();
  await cluster.run(5000);
  const holder = await set();
  await cluster.machine('host-3').boot();
  await cluster.run(20_000);
  holder.crash();
  expect((await held(4500, holder.name)).name).not.toBe(holder.name);
});

it.each(firstOf(1, [0, 5000]))(
  'gets one record if both sides set it %i ms after a partition',
  async (afterMs) => {
    const { cluster, at, held, set } = await started(7);
    const names = cluster.machines.map(({ name }) => name);
    cluster.world.partition('both', [names.slice(0, 4), names.slice(4)]);
    await cluster.run(afterMs);
    const results = await cluster.wait(
      Promise.allSettled([1, 7].map((by) => at(by).address.set(address))),
    );
    expect(results[1]?.status).toBe('rejected');
    await set();
    cluster.world.heal('both');
    await cluster.run(10_000);
    await held(1000);
    expect(cluster.ledger.namespaces()).toHaveLength(1);
  },
);

it('makes no second record on a majority that knows only the claim of the first', async () => {
  const { cluster, at } = await started(7);
  const names = cluster.machines.map(({ name }) => name);
  const { settings } = cluster.machine('host-1').host as NonNullable<
    Cluster['machines'][0]['host']
  >;
  await cluster.wait(settings.set('addressClaim', { since: 0 }, 'f'.repeat(32)));
  cluster.world.partition('both', [names.slice(0, 3), names.slice(3)]);
  await cluster.run(5000);
  await expect(cluster.wait(at(7).address.set(address))).rejects.toThrow('through another host');
});

it('is set anew after most of its voters were lost and removed', async () => {
  const { cluster, set } = await started(5);
  await set();
  const lost = cluster.ledger.namespaces().flatMap(({ voters }) => voters.slice(0, 2));
  for (const { host } of lost) cluster.machine(host).crash();
  await cluster.run(10_000);
  const by = 1 + cluster.machines.findIndex(({ host }) => host !== null);
  const { manager } = cluster.machine(`host-${by}`);
  await expect(cluster.wait(manager.address.remove())).rejects.toThrow('voters');
  for (const { host } of lost) await cluster.wait(manager.removeHost(host, { force: true }));
  await cluster.wait(manager.address.remove());
  await set(address, by);
});

const seeds = Array.from(
  { length: Number(process.env['ADDRESS_SEEDS'] ?? (isLongRun ? 2 : 1)) },
  (_, at) => at + 1,
);

it.each(seeds)('has one holder under random faults and requests, seed %i', async (seed) => {
  const { cluster, segment, held, at } = await started(3 + (seed % 4), seed);
  const { world, machines } = cluster;
  const random = world.random.stream('address faults');
  const pick = <T>(all: readonly T[]) => all[Math.floor(random.next() * all.length)] as T;
  const names = machines.map(({ name }) => name);
  const awake = () => machines.filter(({ virtual }) => !virtual.isFrozen).map(({ host }) => host);
  const set = () => pick(awake())?.manager.address.set(pick([address, other]));
  const repair = () => {
    world.heal('both');
    for (const { virtual } of machines) {
      virtual.powerOn();
      virtual.startDaemon();
      virtual.thawDaemon();
    }
  };
  for (let step = 0; step < 30; step++) {
    const name = segment.holder(address) ?? segment.holder(other) ?? pick(names);
    const { virtual } = cluster.machine(name);
    const cut = 1 + names.indexOf(pick(names.slice(0, -1)));
    const actions: (() => unknown)[] = [
      () => Promise.all([set(), set()]),
      set,
      () => pick(awake())?.manager.address.remove(),
      () => pick(awake())?.settings.set('timingProfile', { name: pick(['fast', 'default']) }),
      () => virtual[pick(['cutPower', 'killDaemon', 'restartDaemon'] as const)](),
      () => virtual.freezeDaemon(),
      () => world.isolate(pick(['storage', 'ha', 'both'] as const), name),
      () => world.block('storage', pick(names.filter((one) => one !== name)), name),
      () =>
        world.partition(pick(['storage', 'both'] as const), [
          names.slice(0, cut),
          names.slice(cut),
        ]),
      repair,
      repair,
      repair,
    ];
    segment.releaseMs = pick([5, 2500]);
    Promise.resolve(pick(step === 0 ? actions.slice(0, 2) : actions)()).catch(() => {});
    await cluster.run(pick([5, 300, 3500, 6000]));
  }
  repair();
  await cluster.run(75_000);
  await cluster.wait(at(1).address.set(address));
  await held(8000);
  expect(cluster.ledger.namespaces()).toHaveLength(1);
});

it('gets a new certificate after a rotation of the CA, and only then', async () => {
  const cluster = new Cluster({ hosts: 3 });
  new AddressSegment(cluster);
  let [ca, issued] = ['old', 0];
  for (const { virtual } of cluster.machines) {
    const [port, attach] = [virtual.floatingAddress!, virtual.config.attach.bind(virtual.config)];
    virtual.config.attach = (...given) => ({
      ...attach(...given),
      caKey: { holders: () => ['host-2'] },
    });
    virtual.floatingAddress = (...given) => ({
      ...port(...given),
      certify: async () => ({ certificate: ca, key: `${(issued += 1)}` }),
      isCurrent: async ({ certificate }) => certificate === ca,
    });
  }
  await cluster.start();
  const { manager, host } = cluster.machine('host-1');
  await cluster.wait(manager.address.set(address));
  await cluster.wait(manager.address.renewCertificates());
  ca = 'new';
  await cluster.wait(manager.address.renewCertificates());
  const stored = host?.settings.get('addressCertificate', '192.0.2.100');
  expect(stored).toEqual({ certificate: 'new', key: '2' });
});
