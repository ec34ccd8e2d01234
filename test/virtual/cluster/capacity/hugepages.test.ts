// VMs whose memory comes from their hosts' pools of huge pages. Each host also has 8 GiB of ordinary memory.

import { afterEach, expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { type Cluster, GiB } from '../../../support/cluster.ts';
import { disks, MiB, offer, threeHosts } from '../vm/support.ts';

let cluster: Cluster;
afterEach(() => cluster.assertSafe());

const manager = () => cluster.machine('host-3').manager;
const start = (name: string, on?: string) =>
  cluster.wait(manager().startVm(name, on ? { on: hostId(on) } : {}));
const create = (name: string, gibibytes: number, more: object = {}) =>
  cluster.wait(
    manager().createVm({ name, memoryBytes: gibibytes * GiB, disks, hugepages: true, ...more }),
  );
const change = (name: string, wanted: object) => cluster.wait(manager().changeVm(name, wanted));
const migrate = (name: string, to: string) =>
  cluster.wait(manager().migrations.start(name, { to: hostId(to) }));

async function withPools(...gibibytes: number[]): Promise<void> {
  cluster = await threeHosts(gibibytes.map((size) => ({ hugepageBytes: size * GiB })));
}

async function run(name: string, gibibytes: number, on: string, more: object = {}): Promise<void> {
  await create(name, gibibytes, more);
  await start(name, on);
  await cluster.run(1000);
}

it('never gives two simultaneous starts the same pages', async () => {
  await withPools(2, 2);
  const names = ['a', 'b', 'c'];
  for (const name of names) await create(name, 2);
  await cluster.run(500);
  const starts = names.map((name, index) =>
    cluster.machine(`host-${index + 1}`).manager.startVm(name, {}),
  );
  const results = await cluster.wait(Promise.allSettled(starts));
  expect(results.filter(({ status }) => status === 'rejected')).toMatchObject([
    { reason: { code: 'no-capacity', message: expect.stringContaining('huge pages') } },
  ]);
  expect(names.flatMap((name) => cluster.running(name)).sort()).toEqual(['host-1', 'host-2']);
});

it('counts the pool and the ordinary memory apart', async () => {
  await withPools(4);
  await run('plain', 8, 'host-1', { hugepages: false });
  await create('small', 1, { hugepages: false });
  await expect(start('small', 'host-1')).rejects.toThrow('1GiB of memory, and this host has 0 B');
  await run('db', 4, 'host-1');
  await create('other', 1);
  await expect(start('other', 'host-1')).rejects.toThrow('1GiB of huge pages');
  await expect(start('other', 'host-2')).rejects.toThrow('1GiB of huge pages');
});

it('fails over to the hosts that have pages, and waits with a reason until a pool grows', async () => {
  await withPools(6, 3, 1);
  await run('a', 3, 'host-1');
  await run('b', 2, 'host-1');
  await run('c', 1, 'host-1');
  cluster.machine('host-1').crash();
  await cluster.run(15_000);
  expect(['a', 'b', 'c'].map((it) => cluster.running(it))).toEqual([['host-2'], [], ['host-3']]);
  const { findings } = await cluster.wait(manager().why.vm('b'));
  expect(findings.find(({ reason }) => reason === 'capacity')).toMatchObject({
    text: expect.stringContaining('it needs 2 GiB of free huge pages, and the most is 0 B'),
    details: expect.arrayContaining(['host-2 has 0 B of free huge pages.']),
  });
  offer(cluster, 'host-3', { hugepageBytes: 3 * GiB });
  await cluster.until(() => cluster.running('b').join() === 'host-3', 5000);
});

it('restarts in the guest that was prestarted on a host with pages', async () => {
  await withPools(2, 2);
  await run('db', 2, 'host-1');
  await cluster.run(3000);
  cluster.world.isolate('both', 'host-1');
  const target = cluster.machine('host-2').virtual;
  await cluster.until(() => target.incoming.size > 0, 5000, 10);
  const [prestarted] = target.incoming.keys();
  await cluster.until(() => cluster.running('db').includes('host-2'), 15_000);
  expect(target.guest('db')).toBe(prestarted);
});

it('restarts a waiting VM that no longer asks for pages', async () => {
  await withPools(2);
  await run('db', 2, 'host-1');
  cluster.machine('host-1').crash();
  await cluster.run(15_000);
  expect(cluster.running('db')).toEqual([]);
  await change('db', { hugepages: false });
  await cluster.until(() => cluster.running('db').length === 1, 10_000);
});

it('migrates with the pages that the guest was started with, and frees those of its source', async () => {
  await withPools(2, 2, 1);
  await run('db', 2, 'host-1');
  expect(await change('db', { hugepages: false })).toMatchObject({
    pending: [{ field: 'hugepages', active: true }],
  });
  await expect(migrate('db', 'host-3')).rejects.toThrow(
    'host-3 has 1 GiB of free huge pages, and it needs 2 GiB',
  );
  await migrate('db', 'host-2');
  await create('next', 2);
  await expect(start('next', 'host-2')).rejects.toThrow('huge pages');
  await cluster.until(() => manager().vm('db').host === 'host-2', 120_000);
  await cluster.run(2000);
  await start('next');
  expect([cluster.running('next'), cluster.boots('db')]).toEqual([['host-1'], 1]);
});

it('keeps the pages of a guest through a restart of its daemon', async () => {
  await withPools(2);
  await run('db', 2, 'host-1');
  await create('next', 2);
  cluster.machine('host-1').killDaemon();
  await cluster.machine('host-1').boot();
  await cluster.run(5000);
  await expect(start('next', 'host-1')).rejects.toThrow('huge pages');
});

it('resumes from saved memory only where the pages are', async () => {
  await withPools(1, 1);
  await run('db', 0.125, 'host-1');
  await cluster.wait(manager().suspendVm('db', null));
  await cluster.until(() => manager().vm('db').suspended !== undefined, 60_000);
  await cluster.run(2000);
  await change('db', { hugepages: false });
  await expect(start('db', 'host-3')).rejects.toThrow('huge pages');
  await start('db', 'host-2');
  expect([cluster.running('db'), cluster.boots('db')]).toEqual([['host-2'], 1]);
});

it('keeps a reserve of pages under admission control', async () => {
  await withPools(2, 2);
  await cluster.wait(manager().capacity.admission.set({ action: 'refuse' }));
  await run('a', 2, 'host-1');
  await create('b', 2);
  await expect(start('b')).rejects.toThrow(/would break the reserve.*2GiB of free huge pages/);
  await run('plain', 2, 'host-2', { hugepages: false });
});

it('refuses a size that huge pages cannot have, and a change that no host could run', async () => {
  await withPools(2);
  await expect(create('a', 1, { maxMemoryBytes: 2 * GiB })).rejects.toThrow('maximum of memory');
  await expect(create('a', 1, { memoryBytes: 97 * MiB })).rejects.toThrow('multiple of 2MiB');
  await create('a', 4, { hugepages: false });
  await expect(change('a', { hugepages: true })).rejects.toThrow('4GiB of huge pages');
  await change('a', { hugepages: true, memoryBytes: 2 * GiB });
  await expect(change('a', { maxMemoryBytes: 4 * GiB })).rejects.toThrow('maximum of memory');
});

it('is kept from hosts that do not know huge pages by its need', async () => {
  await withPools(2);
  await create('db', 1);
  expect(cluster.ledger.namespaces()).toMatchObject([{ needs: ['hugepages'] }]);
});

it('refuses to take the pages from a VM that no host could hold without them', async () => {
  await withPools(16, 16);
  await run('db', 12, 'host-1');
  await expect(change('db', { hugepages: false })).rejects.toThrow('No host can run VM db');
});

const advice = async (name: string) =>
  (await cluster.wait(manager().why.vm(name))).findings[0]?.actions.map(
    (it) => it.command ?? it.text,
  );

it('names both remedies for a lack of pages, and that saved memory still needs them', async () => {
  await withPools(1);
  await create('idle', 0.125);
  await run('db', 0.125, 'host-1');
  await cluster.wait(manager().suspendVm('db', null));
  await cluster.until(() => manager().vm('db').suspended !== undefined, 60_000);
  offer(cluster, 'host-1', { hugepageBytes: 0 });
  await cluster.run(3000);
  const enlarge = expect.stringContaining('vm.nr_hugepages');
  expect(await advice('idle')).toEqual([enlarge, 'holdfast vm set idle --hugepages no']);
  await change('db', { hugepages: false });
  expect(await advice('db')).toEqual([enlarge, 'holdfast vm stop db --force']);
  await expect(start('db')).rejects.toThrow('128MiB of free huge pages');
});

it('does not end a guest for a snapshot whose pages no host has any more', async () => {
  await withPools(1);
  await create('db', 1);
  await cluster.wait(manager().snapshots.create('db', { name: 'huge' }, null));
  await cluster.run(5000);
  await change('db', { hugepages: false });
  await start('db', 'host-1');
  offer(cluster, 'host-1', { hugepageBytes: 0 });
  await cluster.run(3000);
  await expect(cluster.wait(manager().snapshots.revert('db', 'huge', false, null))).rejects.toThrow(
    'of huge pages',
  );
  expect([cluster.running('db'), cluster.boots('db')]).toEqual([['host-1'], 1]);
});
