// Required anti-affinity and together groups in users' starts and in failovers.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { clusterWith, start } from './support.ts';

const rival = { separate: 'x', separateRequired: true };

it('rivals that are started at once through different hosts get a host each', async () => {
  const prefers = { affinity: { hosts: ['host-1'] } };
  const cluster = await clusterWith({
    a: { ...rival, ...prefers },
    b: { ...rival, ...prefers },
    c: { separate: ['w', 'x'], ...prefers },
  });
  const starts = ['a', 'b', 'c'].map((name, index) =>
    cluster.machine(`host-${index + 1}`).manager.startVm(name, {}),
  );
  const hosts = (await cluster.wait(Promise.all(starts))).map(({ host }) => host);
  expect(new Set(hosts).size).toBe(3);
});

it('a VM waits for a host without a rival, also for a rule that was set while the rival ran', async () => {
  const cluster = await clusterWith({ a: {}, b: rival, c: { separate: 'x' } });
  const { manager } = cluster.machine('host-2');
  await start(cluster, 'a', 'host-1');
  await start(cluster, 'b', 'host-2');
  await start(cluster, 'c', 'host-3');
  await cluster.wait(manager.changeVm('a', rival));
  cluster.machine('host-3').crash();
  await cluster.until(() => manager.vm('c').note?.includes('apart') === true, 15_000);
  expect(manager.vm('c').note).toMatch(/apart from a on host-1 .*apart from b on host-2/);
  await expect(cluster.wait(manager.startVm('c', {}))).rejects.toMatchObject({
    code: 'rule-violation',
  });
  await cluster.wait(manager.changeVm('a', { separate: null }));
  await cluster.until(() => cluster.running('c').length > 0, 2000);
  expect(cluster.running('c')).toEqual(['host-1']);
});

it('the members of a group join each other, within the rules of all, and fail over as one', async () => {
  const cluster = await clusterWith({
    app: { together: 'g', after: ['db'], affinity: { hosts: ['host-1'] } },
    db: { together: 'g', ...rival },
    off: { together: 'g', affinity: { hosts: ['host-2', 'host-3'], required: true } },
    other: { separate: 'x' },
  });
  const { manager } = cluster.machine('host-2');
  const startOn = (name: string, on: string) =>
    cluster.wait(manager.startVm(name, { on: hostId(on) }));
  await expect(startOn('app', 'host-1')).rejects.toThrow(
    /together with off, whose affinity allows only host-2/,
  );
  await start(cluster, 'app', 'host-3');
  await expect(startOn('other', 'host-3')).rejects.toThrow(/apart from app on host-3/);
  await expect(startOn('db', 'host-2')).rejects.toThrow(/together with app, which is on host-3/);
  await start(cluster, 'db');
  expect(cluster.running('db')).toEqual(['host-3']);
  cluster.machine('host-3').crash();
  await cluster.until(() => cluster.running('app').length > 0, 15_000);
  expect([cluster.running('app'), cluster.running('db')]).toEqual([['host-2'], ['host-2']]);
});

it('a quarantined host hands a group over as a whole, and keeps a VM that has only rivals to go to', async () => {
  const cluster = await clusterWith({
    a: { together: 'g' },
    b: { together: 'g' },
    stays: rival,
    r2: rival,
    r3: rival,
  });
  for (const name of ['a', 'b', 'stays']) await start(cluster, name, 'host-1');
  await start(cluster, 'r2', 'host-2');
  await start(cluster, 'r3', 'host-3');
  const { events } = cluster.machine('host-1');
  const offered = () =>
    events.flatMap(({ text }) => /VM (\w+) is paused for a/.exec(text)?.[1] ?? []);
  for (let flaps = 0; flaps < 5 && offered().length === 0; flaps += 1) {
    cluster.world.partition('storage', [['host-1'], ['host-2', 'host-3']]);
    await cluster.run(4000);
    cluster.world.heal('storage');
    await cluster.run(3000);
  }
  await cluster.until(
    () => ['a', 'b'].every((it) => cluster.running(it).some((host) => host !== 'host-1')),
    30_000,
  );
  expect(offered()).toEqual(['a', 'b']);
  expect(cluster.running('a')).toEqual(cluster.running('b'));
});

it('the target refuses a migration if a rival has started there since the master chose it', async () => {
  const cluster = await clusterWith({ a: rival, b: { separate: 'x' } });
  await start(cluster, 'a', 'host-2');
  const { manager, name: target } = cluster.machine('host-3');
  const starts: Promise<unknown>[] = [];
  cluster.world.observe({
    reached: (_, { at }) => {
      if (at === 'migration.begun') starts.push(manager.startVm('b', { on: target }));
    },
  });
  const [queued] = await cluster.wait(manager.migrations.start('a', { to: target }));
  expect(await cluster.wait(manager.migrations.wait(queued?.id ?? ''))).toMatchObject({
    phase: 'failed',
    error: expect.stringContaining('must run apart from b on host-3'),
  });
  await cluster.wait(Promise.all(starts));
  expect([cluster.running('a'), cluster.running('b')]).toEqual([['host-2'], ['host-3']]);
});
