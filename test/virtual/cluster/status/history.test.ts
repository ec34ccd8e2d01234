// The history of a cluster: copies, queries and timelines across the loss of hosts.

import { expect, it } from 'vitest';
import type { HistoryQuery } from '../../../../src/manager/cluster/history/history.ts';
import { hostId } from '../../../../src/model/ids.ts';
import { eventKey, type HistoryEvent } from '../../../../src/model/monitoring/history.ts';
import type { TimelineEntryReply } from '../../../../src/schema/monitoring/history.ts';
import { VirtualHistoryFiles } from '../../../../src/simulator/world/disk/history-files.ts';
import { Cluster, type ClusterOptions } from '../../../support/cluster.ts';

const disks = [{ sizeBytes: 2 ** 22 }];

async function started(options: ClusterOptions) {
  const cluster = new Cluster(options);
  cluster.workload.intervalMs = 2000;
  const files = cluster.machines.map(({ virtual }) => {
    virtual.history = new VirtualHistoryFiles();
    return virtual.history;
  });
  await cluster.start();
  const history = (via: string) => cluster.machine(via).manager.history;
  return {
    cluster,
    files,
    history,
    search: (via: string, query: HistoryQuery) =>
      cluster.wait(history(via).search({ order: 'asc', limit: 1000, ...query })),
    timeline: async (via: string) => (await cluster.wait(history(via).timeline('web'))).entries,
  };
}

const masterOf = (cluster: Cluster, via = 'host-1') =>
  cluster.machine(cluster.machine(via).manager.status().master ?? '');
const namesOf = (entry?: TimelineEntryReply) => entry?.parts.map(({ name }) => name);
const textsOf = (events: readonly { text: string }[]) => events.map(({ text }) => text);

it("keeps a dead master's events and the timeline, also across a restart of all daemons", async () => {
  const { cluster, files, search, timeline } = await started({ hosts: 4 });
  const master = masterOf(cluster);
  const others = cluster.machines.filter((it) => it !== master);
  const via = others[0]?.name ?? '';
  await cluster.makeWeb({ disks });
  await cluster.wait(master.manager.startVm('web', { on: master.name }));
  await cluster.run(2000);
  const last = textsOf(master.manager.events());
  const failedAt = master.virtual.wallTimeMs;
  master.virtual.cutPower();
  await cluster.until(() => cluster.running('web').length === 1, 15_000);
  const startedAt = cluster.machine(via).virtual.wallTimeMs;
  await cluster.run(2000);

  const page = await search(via, { hosts: [master.name] });
  expect(textsOf(page.events)).toEqual(last);
  const holders = others.filter(({ virtual }) =>
    [...(virtual.history?.files.keys() ?? [])].some((name) => name.startsWith(master.name)),
  );
  expect(holders).toHaveLength(2);
  expect(page.gaps).toMatchObject([
    { host: master.name, reason: 'unreachable', copiesOn: holders.map(({ name }) => name) },
  ]);

  const entries = await timeline(via);
  const [to] = cluster.running('web');
  expect(entries).toMatchObject([
    {
      kind: 'outage',
      outcome: 'restarted',
      from: master.name,
      to,
      restart: { finding: 'hostSilent' },
    },
  ]);
  const [entry] = entries as [TimelineEntryReply];
  expect(namesOf(entry)).toEqual(
    'detection election lease storage placement start guestReady'.split(' '),
  );
  expect(Math.abs(entry.startedAt - failedAt)).toBeLessThan(600);
  expect(Math.abs(entry.startedAt + (entry.downtimeMs ?? 0) - startedAt)).toBeLessThan(300);
  expect(entry.parts.reduce((sum, it) => sum + (it.durationMs ?? 0), 0)).toBe(entry.durationMs);

  // The new master loses its files, and the others' files get torn tails.
  masterOf(cluster, via).virtual.history?.files.clear();
  for (const { files: ofHost } of files) {
    for (const [name, text] of ofHost) ofHost.set(name, `${text}0badc0de {"at":17`);
  }
  for (const { virtual } of others) virtual.killDaemon();
  for (const { virtual } of others) virtual.startDaemon();
  await cluster.run(4000);
  expect((await timeline(via))[0]).toEqual(entry);

  const all = (await search(via, {})).events;
  const paged: HistoryEvent[] = [];
  for (let cursor: string | null | undefined, turn = 0; cursor !== null; turn += 1) {
    const next = await search(others[turn % 3]?.name ?? '', { order: 'desc', limit: 7, cursor });
    paged.push(...next.events);
    cursor = next.next;
  }
  expect(all.length).toBeGreaterThan(21);
  expect(paged.reverse().map(eventKey)).toEqual(all.map(eventKey));
});

it('lists a migration, and one outage for a failover that two masters shared', async () => {
  const { cluster, timeline } = await started({ hosts: 5 });
  const master = masterOf(cluster);
  const [a, b, c] = cluster.machines.filter((it) => it !== master).map(({ name }) => hostId(name));
  const { manager } = cluster.machine(c);
  await cluster.makeWeb({ disks, hosts: [a, b, c] });
  await cluster.wait(manager.startVm('web', { on: a }));
  await cluster.run(1500);
  const [migration] = await cluster.wait(manager.migrations.start('web', { to: b }));
  const { downtimeMs } = await cluster.wait(manager.migrations.wait(migration.id));
  await cluster.run(1500);
  cluster.machine(b).virtual.cutPower();
  await cluster.until(() => master.manager.status().waiting.length > 0, 5000, 10);
  await cluster.run(50);
  expect((await timeline(c)).at(-1)?.kind).toBe('outage');
  master.virtual.cutPower();
  await cluster.until(() => cluster.running('web').length === 1, 15_000);
  await cluster.run(2000);
  const entries = await timeline(c);
  expect(entries).toMatchObject([
    { kind: 'migration', outcome: 'completed', from: a, to: b, downtimeMs },
    { kind: 'outage', outcome: 'restarted', from: b },
  ]);
  expect(namesOf(entries[0])).toEqual(['prepare', 'copy', 'switchover']);
  expect(namesOf(entries[1])?.slice(0, 4)).toEqual(['detection', 'lease', 'election', 'lease']);
});

it('follows a host through a partition, whose false alarm is no outage', async () => {
  const { cluster, history, search, timeline } = await started({ hosts: 3 });
  const cutOff = masterOf(cluster).name;
  const [home, other] = cluster.machines.map(({ name }) => name).filter((it) => it !== cutOff);
  await cluster.makeWeb({ disks });
  await cluster.wait(cluster.machine(home).manager.startVm('web', { on: home }));
  await cluster.run(1500);
  const followed: HistoryEvent[] = [];
  const gaps: string[][] = [];
  const since = cluster.machine(home).virtual.wallTimeMs;
  const stop = history(home).follow(
    {},
    { event: (it) => followed.push(it), gaps: (all) => gaps.push(all.map(({ host }) => host)) },
  );
  cluster.world.isolate('both', cutOff);
  await cluster.run(6000);
  cluster.world.heal('both');
  await cluster.run(5000);
  stop();
  const { events } = await search(other, { since });
  expect(events.map(({ host, type }) => `${host} ${type}`)).toEqual(
    expect.arrayContaining([`${cutOff} failover.detected`, `${cutOff} failover.cancelled`]),
  );
  expect(
    followed
      .filter(({ at }) => at >= since)
      .map(eventKey)
      .sort(),
  ).toEqual(events.map(eventKey).sort());
  expect(gaps).toEqual([[cutOff], []]);
  expect(await timeline(other)).toEqual([]);

  cluster.world.partition('storage', [[home], [other], [cutOff]]);
  await cluster.until(() => cluster.running('web').length === 0, 6000);
  await cluster.run(500);
  expect(await timeline(home)).toMatchObject([{ outcome: 'ongoing', from: home }]);
});

it('restarts a VM while all history devices are hung or full, and writes the events afterwards', async () => {
  const { cluster, files, search } = await started({ hosts: 3 });
  await cluster.runWeb({ disks });
  files[1].fault = 'hung';
  files[2].fault = 'full';
  cluster.machine('host-1').virtual.cutPower();
  await cluster.until(() => cluster.running('web').length === 1, 8000);
  await cluster.run(9000);
  const during = await search('host-2', { types: ['failover'] });
  expect(during.events.map(({ type }) => type)).toContain('failover.started');
  expect(textsOf(during.gaps)).toEqual([
    'host-1 does not answer. Its events were read from the copies on host-2, host-3.',
    'host-2 may lack events: the device of its history files does not respond. Its events were also read from the copy on host-3.',
    'host-3 may lack events: its history files cannot be used: no space left on device. Its events were also read from the copy on host-2.',
  ]);
  files[1].fault = files[2].fault = null;
  await cluster.run(10_500);
  for (const name of ['host-2', 'host-3']) cluster.machine(name).virtual.killDaemon();
  cluster.machine('host-2').virtual.startDaemon();
  cluster.machine('host-3').virtual.startDaemon();
  await cluster.run(1000);
  const { events } = await search('host-2', { types: ['failover'] });
  expect(events.slice(0, during.events.length)).toEqual(during.events);
});

it('dates a failure that no host saw by the time in which none observed', async () => {
  const { cluster, timeline } = await started({ hosts: 3 });
  await cluster.runWeb({ disks });
  for (const { virtual } of cluster.machines) virtual.cutPower();
  await cluster.run(60_000);
  await cluster.start();
  await cluster.until(() => cluster.running('web').length === 1, 15_000);
  await cluster.run(200);
  const entries = await timeline('host-2');
  expect(entries).toMatchObject([{ outcome: 'restarted' }]);
  expect(entries[0].downtimeMs).toBeGreaterThanOrEqual(60_000);
  expect(entries[0].downtimeMs).toBeLessThan(75_000);
});
