// The availability report, against what the test has done to a VM and when.

import { expect, it } from 'vitest';
import type { VmRequest } from '../../../../src/manager/api.ts';
import { Coverage } from '../../../../src/manager/cluster/history/availability/coverage.ts';
import {
  availabilityRows,
  uptimeText,
  worstFirst,
} from '../../../../src/model/monitoring/availability.ts';
import { csvText } from '../../../../src/report/csv.ts';
import { VirtualHistoryFiles } from '../../../../src/simulator/world/disk/history-files.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';

const counters = async () => ({
  cpuMs: 0,
  readBytes: 0,
  writtenBytes: 0,
  receivedBytes: 0,
  transmittedBytes: 0,
  memory: null,
});

async function withWeb(web: Partial<VmRequest> = {}, keepers = false, seed = 1) {
  const cluster = new Cluster({ hosts: 3, keepers, seed, writeIntervalMs: 5000 });
  for (const { virtual } of cluster.machines) {
    virtual.history = new VirtualHistoryFiles();
    const saved = new Map<string, string>();
    const files = {
      list: async () => [...saved.keys()],
      read: async (name: string) => saved.get(name) ?? '',
      append: async (name: string, text: string) =>
        void saved.set(name, (saved.get(name) ?? '') + text),
      remove: async (name: string) => void saved.delete(name),
    };
    virtual.load = { counters, files };
    virtual.capabilities = { ...virtual.capabilities, bridges: ['br0'] };
  }
  await cluster.start();
  await cluster.runWeb({ disks: [{ sizeBytes: 4 * MiB }], ...web });
  await cluster.run(2000);
  const asked = cluster.machine('host-3');
  const since = Math.round(asked.virtual.wallTimeMs);
  async function report() {
    const { until, vms } = await cluster.wait(
      asked.manager.history.availability(asked.manager.vms(), { since }),
    );
    const vm = vms[0]!;
    expect(vm.upMs + vm.plannedMs + vm.unplannedMs + vm.offMs + vm.unknownMs).toBe(until - since);
    return vm;
  }
  return { cluster, manager: asked.manager, first: cluster.machine('host-1'), report };
}

/** To within a second. */
const about = (ms: number) => expect.closeTo(ms, -3.3);

it('counts from the last sign of the host until the service answers', async () => {
  const { cluster, manager, first, report } = await withWeb({ checks: ['exec:true'] });
  await cluster.run(20_000);
  const failedMs = cluster.now();
  first.crash();
  await cluster.until(
    () => manager.vm('web').host !== 'host-1' && manager.vm('web').service?.state === 'serving',
    20_000,
  );
  const downMs = about(cluster.now() - failedMs);
  await cluster.run(10_000);
  expect(await report()).toMatchObject({
    upMs: about(30_000),
    unknownMs: 0,
    causes: [{ cause: 'hostFailure', count: 1, downMs }],
  });
});

it('tells planned downtime, a failing check and a stop apart', async () => {
  const { cluster, manager, first, report } = await withWeb({
    checks: ['exec:true'],
    checkIntervalMs: 1000,
  });
  await cluster.wait(manager.rebootVm('web'));
  await cluster.run(5000);
  for (const isBroken of [true, false]) {
    first.guest('web').isServiceBroken = isBroken;
    await cluster.run(8000);
  }
  await cluster.wait(manager.stopVm('web', { force: true }));
  await cluster.run(6000);
  expect(await report()).toMatchObject({
    unplannedMs: about(8000),
    offMs: about(6000),
    unknownMs: 0,
    causes: [
      { cause: 'reboot', isPlanned: true, count: 1 },
      { cause: 'serviceFailure', count: 1 },
    ],
  });
});

it.each([
  ['is dead', 0, 30],
  ['hangs', 0, 12],
  ['is away beyond a planned restart', 10_000, 23],
])(
  'counts the pause while the daemon %s, as the timeline does',
  async (how, plannedMs, seconds) => {
    const { cluster, first, report } = await withWeb({}, true);
    if (plannedMs > 0) await cluster.wait(first.manager.prepareRestart(plannedMs));
    if (how === 'hangs') first.virtual.freezeDaemon();
    else first.killDaemon();
    await cluster.run(how === 'hangs' ? 15_000 : 33_000);
    if (how === 'hangs') first.virtual.thawDaemon();
    else await first.boot();
    await cluster.run(10_000);
    const { entries } = await cluster.wait(
      cluster.machine('host-3').manager.history.timeline('web'),
    );
    expect(entries).toMatchObject([{ outcome: 'resumed', parts: [{ name: 'paused' }] }]);
    const { downtimeMs } = entries[0];
    expect(downtimeMs).toBeGreaterThan(seconds * 1000 - 500);
    expect(downtimeMs).toBeLessThan(seconds * 1000 + 2500);
    const { causes, unplannedMs } = await report();
    expect(causes).toMatchObject([{ cause: 'paused', count: 1 }]);
    expect(Math.abs(unplannedMs - downtimeMs)).toBeLessThan(2);
  },
);

it('blames the check for the restart that it has caused', async () => {
  const { cluster, first, report } = await withWeb({
    checks: ['exec:true'],
    checkIntervalMs: 1000,
    checkGraceMs: 3000,
    whenFailing: 'restart',
  });
  await cluster.run(2000);
  first.guest('web').isServiceBroken = true;
  await cluster.until(() => cluster.boots('web') === 2, 30_000);
  await cluster.run(4000);
  expect(await report()).toMatchObject({ causes: [{ cause: 'serviceFailure', count: 1 }] });
});

it.each(['storage', 'both'] as const)(
  'counts the pause and the restart after a split as one outage, and no host failure (%s)',
  async (network) => {
    const { cluster, report } = await withWeb();
    await cluster.wait(cluster.machine('host-3').manager.ha.setSecondPath(false));
    cluster.world.isolate(network, 'host-1');
    await cluster.until(() => cluster.boots('web') === 2, 60_000);
    cluster.world.heal(network);
    await cluster.run(15_000);
    expect(await report()).toMatchObject({ causes: [{ cause: 'paused', count: 1 }] });
  },
);

it.each(['stay', 'migrate'] as const)(
  'counts a guest as down while it is cut off from its network (%s)',
  async (whenNetworkFails) => {
    const { cluster, first, report } = await withWeb({
      nics: [{ bridge: 'br0' }],
      whenNetworkFails,
    });
    await cluster.run(15_000);
    const { capabilities } = first.virtual;
    const networkFaults = [{ bridge: 'br0', cause: 'no-uplink' as const }];
    first.virtual.capabilities = { ...capabilities, networkFaults };
    const failedMs = cluster.now();
    await cluster.until(() => !first.isRunning('web') || cluster.now() > failedMs + 20_000, 30_000);
    const downMs = expect.closeTo(cluster.now() - failedMs, -3.5);
    first.virtual.capabilities = capabilities;
    await cluster.run(10_000);
    const { causes, ongoing } = await report();
    expect(causes).toEqual([{ cause: 'networkFailure', isPlanned: false, count: 1, downMs }]);
    expect(ongoing).toBeUndefined();
  },
);

it('follows a VM through a migration', async () => {
  const { cluster, manager, first, report } = await withWeb({ checks: ['exec:true'] });
  await cluster.wait(manager.migrations.start('web', { to: 'host-2' }));
  await cluster.until(() => cluster.machine('host-2').isRunning('web'), 30_000);
  await cluster.run(2000);
  first.crash();
  await cluster.run(20_000);
  expect(await report()).toMatchObject({ unknownMs: 0, causes: [{ cause: 'migration' }] });
});

it('counts an unprotected VM as down from the death of its host', async () => {
  const { cluster, first, report } = await withWeb({ protected: false });
  await cluster.run(10_000);
  first.crash();
  await cluster.run(10_000);
  expect(await report()).toMatchObject({
    ongoing: 'down',
    unplannedMs: about(10_000),
    unknownMs: 0,
  });
  await first.boot();
  await cluster.run(10_000);
  expect(await report()).toMatchObject({ upMs: about(10_000), unplannedMs: about(20_000) });
});

it('shows no clean uptime for a VM whose host is out of sight, and lists it first', async () => {
  const { cluster, report } = await withWeb();
  cluster.world.isolate('both', 'host-3');
  await cluster.run(10_000);
  const hidden = await report();
  expect(uptimeText(hidden)).toContain('may be down now');
  expect(worstFirst([{ ...hidden, ongoing: undefined, uptimePercent: 0 }, hidden])[0]).toBe(hidden);
});

it.each([
  { seed: 1, cutsApartMs: 0, bootsApartMs: 0, offMs: 3_600_000 },
  { seed: 2, cutsApartMs: 300, bootsApartMs: 1500, offMs: 40_000 },
  { seed: 3, cutsApartMs: 700, bootsApartMs: 20_000, offMs: 40_000 },
  { seed: 4, cutsApartMs: 4000, bootsApartMs: 0, offMs: 40_000 },
])('counts a power cut of all hosts as a host failure: %j', async (cut) => {
  const { cluster, report } = await withWeb({}, false, cut.seed);
  await cluster.run(35_000);
  // The VM's host goes last, and pauses the guest if it has the time.
  const failedMs = cluster.now();
  for (const machine of cluster.machines.toReversed()) {
    machine.crash();
    await cluster.run(cut.cutsApartMs);
  }
  await cluster.run(cut.offMs);
  for (const machine of cluster.machines) {
    void machine.boot();
    await cluster.run(cut.seed === 3 && machine.name !== 'host-1' ? 0 : cut.bootsApartMs);
  }
  await cluster.until(() => cluster.running('web').length === 1, 30_000);
  const downMs = expect.closeTo(cluster.now() - failedMs, -4.3); // to within a sample's 10 s
  await cluster.run(5000);
  const { manager } = cluster.machine('host-3');
  expect((await report()).causes).toMatchObject([{ cause: 'hostFailure', count: 1, downMs }]);
  const { entries } = await cluster.wait(manager.history.timeline('web'));
  expect(entries).toMatchObject([{ outcome: 'restarted', from: 'host-1', downtimeMs: downMs }]);
  expect(manager.vm('web').restart?.finding).not.toBe('guestEnded');
});

it('does not date a later failure back to a restart of all daemons', async () => {
  const { cluster, first, report } = await withWeb({}, true);
  await cluster.run(25_000);
  for (const machine of cluster.machines) machine.killDaemon();
  await cluster.run(500);
  for (const machine of cluster.machines) await machine.boot();
  await cluster.run(30_000);
  expect(cluster.boots('web')).toBe(1);
  first.crash();
  await cluster.run(20_000);
  const { entries } = await cluster.wait(cluster.machine('host-3').manager.history.timeline('web'));
  expect(entries.at(-1)?.downtimeMs).toBeLessThan(10_000);
  expect((await report()).unplannedMs).toBeLessThan(10_000);
});

it('does not know the time whose events are gone', async () => {
  const { cluster, report } = await withWeb();
  await cluster.run(20_000);
  for (const machine of cluster.machines) {
    machine.killDaemon();
    machine.virtual.history = new VirtualHistoryFiles();
  }
  for (const machine of cluster.machines) await machine.boot();
  await cluster.run(10_000);
  expect(await report()).toMatchObject({ unknownMs: about(20_000), upMs: about(10_000) });
});

it('bridges a quiet time only if no event is missing', () => {
  const stretch = (first: number, last: number) => ({
    host: 'a',
    run: '1',
    first,
    last,
    from: 10 * first,
    to: 10 * last,
  });
  const coverage = new Coverage([stretch(8, 9), stretch(2, 3), stretch(4, 6)], []);
  expect(coverage.of('a')).toEqual([
    { from: 20, to: 60 },
    { from: 80, to: 90 },
  ]);
  expect(coverage.trimmedUntil).toBe(20);
});

it.each([
  ['=1+1', "'=1+1"],
  ['-a', "'-a"],
  ['\t@a', `"'\t@a"`],
  ['a",\n+b', '"a"",\n+b"'],
])('keeps the name %j a text in the CSV', (name, cell) => {
  const times = { upMs: 1500, unplannedMs: 0, plannedMs: 0, offMs: 0, unknownMs: 0 };
  const vm = { vm: 'id', name, isRemoved: false, uptimePercent: 100, causes: [], ...times };
  expect(csvText(availabilityRows({ since: 0, until: 1, vms: [vm] }, String))).toContain(
    `\n${cell},id,`,
  );
});
