// Edits of the settings while hosts die, stall or lose each other.

import { expect, it } from 'vitest';
import { createHa } from '../../../../src/ha/ha.ts';
import type { Peer } from '../../../../src/peer/peer.ts';
import { Cluster } from '../../../support/cluster.ts';

async function threeHosts() {
  const peers = new Map<string, readonly Peer[]>();
  const cluster = await Cluster.started({
    hosts: 3,
    parts: ({ name }) => ({
      createHa: (context) => {
        peers.set(name, (context as unknown as { networks: { peers: Peer[] } }).networks.peers);
        return createHa(context);
      },
    }),
  });
  const at = (number: number) => cluster.machine(`host-${number}`).host!;
  const words = (via: number) => at(via).settings.get('devicePool', 'gpu')?.description ?? '';
  /** Adds a word to what it has read. */
  const append = (via: number, word: string, meanwhile?: Promise<unknown>) =>
    at(via).settings.edit(async (set) => {
      const description = words(via) + word;
      await meanwhile;
      return set('devicePool', { bus: 'pci', description }, 'gpu');
    });
  const after = (ms: number) => new Promise<void>((done) => cluster.world.time.after(ms, done));
  const losses = () =>
    [1, 2, 3]
      .flatMap((one) => at(one).manager.events())
      .filter(({ type }) => type === 'settings.changeLost');
  return { cluster, peers, at, words, append, after, losses };
}

const codeOf = (work: Promise<unknown>) =>
  work.then(
    () => 'ok',
    ({ code }) => code,
  );

it('keeps all edits with one network down, and when two hosts reach each other only through a third', async () => {
  const { cluster, words, append, after, losses } = await threeHosts();
  const race = () =>
    cluster.wait(Promise.all([1, 2, 3].map((via) => append(via, `${via}`, after(50)))));
  cluster.world.isolate('ha', 'host-1');
  await race();
  cluster.world.heal('both');
  cluster.world.block('both', 'host-1', 'host-2');
  cluster.world.block('both', 'host-2', 'host-1');
  await cluster.run(10_000);
  await race();
  expect([words(3).split('').sort().join(''), losses()]).toEqual(['112233', []]);
});

it('goes on when a host dies in its turn, and refuses an edit that has hung', async () => {
  const { cluster, words, append, after } = await threeHosts();
  void append(1, 'a', new Promise(() => {}));
  await cluster.run(100);
  cluster.machine('host-1').crash();
  await cluster.wait(append(2, 'b'));
  const hung = codeOf(append(3, 'c', after(36_000)));
  await cluster.run(2000);
  await cluster.wait(append(2, 'd'));
  expect([await cluster.wait(hung), words(3)]).toEqual(['outcome-unknown', 'bd']);
});

it('lets a write that has stalled after its last check lose, and does not call it a success', async () => {
  const { cluster, at, after } = await threeHosts();
  const counters: number[] = [];
  const write = (via: number, ms: number) =>
    at(via).settings.edit((_, fenced) =>
      fenced(1, (counter) => {
        counters.push(counter);
        return after(ms);
      }),
    );
  const stalled = codeOf(write(3, 15_000));
  await cluster.run(100);
  cluster.machine('host-3').virtual.freezeDaemon();
  await cluster.wait(write(2, 1));
  cluster.machine('host-3').virtual.thawDaemon();
  expect([await cluster.wait(stalled), counters]).toEqual(['outcome-unknown', [1, 2]]);
});

it('names each change that a partition has lost, without its values, and none that was only replaced', async () => {
  const { cluster, at, append, losses } = await threeHosts();
  await cluster.wait(append(1, 'a'));
  cluster.world.isolate('both', 'host-1');
  for (const via of [1, 3]) {
    const { settings, manager } = at(via);
    const repository = { id: 'r', path: '/backups', key: `secret-${via}` };
    await cluster.wait(settings.change('backupRepository', () => repository, 'nas'));
    await cluster.wait(manager.policies.create('gold', { failuresToTolerate: 1, stripes: via }));
    await cluster.wait(manager.ha.setTimingProfile('default'));
  }
  for (const via of [2, 3, 2]) await cluster.wait(append(via, 'b'));
  cluster.world.heal('both');
  await cluster.run(8000);
  const hosts = { lostVia: 'host-1', keptVia: 'host-3' };
  expect(new Set(losses().map(({ details }) => details))).toEqual(
    new Set([
      { kind: 'backupRepository', name: 'nas', fields: ['key'], ...hosts },
      { kind: 'policy', name: 'gold', fields: ['stripes'], ...hosts },
    ]),
  );
  expect(JSON.stringify(losses())).not.toContain('secret');
});

it('neither overwrites nor misreports what is written without a turn', async () => {
  const { cluster, at, words, append, after, losses } = await threeHosts();
  await cluster.wait(append(1, 'a'));
  cluster.world.isolate('both', 'host-1');
  await cluster.run(8000);
  const overtaken = codeOf(append(2, 'b', after(8000)));
  await cluster.run(3000);
  await cluster.wait(at(3).settings.set('devicePool', { bus: 'pci', description: 'ac' }, 'gpu'));
  expect(await cluster.wait(overtaken)).toBe('conflict');
  await cluster.wait(append(2, 'b'));
  cluster.world.heal('both');
  await cluster.run(8000);
  expect([words(1), losses()]).toEqual(['acb', []]);
});

it('disarms and shuts down during a flood of edits, and lets another host edit next', async () => {
  const { cluster, at, words, append, after } = await threeHosts();
  void append(1, 'a', after(20_000));
  const flood = Promise.all([1, 2, 3].map(() => append(1, 'a')));
  await cluster.run(100);
  const other = append(2, 'b');
  await cluster.wait(at(1).manager.ha.disarm({}));
  await cluster.wait(at(1).manager.shutdown.cluster({}));
  expect([
    at(3).manager.ha.status().armed,
    at(3).settings.get('shutdown') !== null,
    words(3),
  ]).toEqual([false, true, '']);
  await cluster.wait(Promise.all([flood, other]));
  expect(words(3)).toBe('abaaa');
});
