// Exceptions in background jobs, listeners and message handlers: what they leave running, and who learns of them.

import { readdirSync, readFileSync } from 'node:fs';
import { afterEach, expect, it, vi } from 'vitest';
import { type JobSpec, Jobs } from '../../../../src/ports/jobs.ts';
import { VirtualHistoryFiles } from '../../../../src/simulator/world/disk/history-files.ts';
import { Hypervisor } from '../../../../src/simulator/world/guest/hypervisor.ts';
import { VirtualHardware } from '../../../../src/simulator/world/hardware/hardware.ts';
import { virtualSoftware } from '../../../../src/simulator/world/software.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { describeMachines } from '../../../support/host-system.ts';
import { addBridge, allow, cardWith } from '../firewall/rule-fixture.ts';

const disks = [{ sizeBytes: MiB }];
const bug = (): never => {
  throw new TypeError('planted');
};
/** Simulated hosts have no CA, and so no job that rotates it. */
const idleCa = { caKey: { holders: () => [] }, caRotation: { target: { phase: 'done' } } } as never;

afterEach(() => void vi.restoreAllMocks());

function warnings(cluster: Cluster, code = 'background-job-failing'): string[] {
  const { warnings } = cluster.machine('host-3').manager.status();
  return warnings.filter((one) => one.code === code).map(({ text }) => text);
}

/** The invariant has noticed the planted exceptions, and no exception has left a job. */
function expectContained(cluster: Cluster, daemons: readonly unknown[]): void {
  expect(() => cluster.assertSafe()).toThrow(/no-unexpected-error.*background job .* planted/);
  cluster.allowViolation('no-unexpected-error'); // The exceptions were planted.
  expect(cluster.machines.every(({ host }, index) => host === daemons[index])).toBe(true);
  expect(cluster.boots('web')).toBe(1);
}

function jobsInSource(): string[] {
  const source = new URL('../../../../src/', import.meta.url);
  return readdirSync(source, { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('.ts') && !path.endsWith('.test.ts'))
    .flatMap((path) => [
      ...readFileSync(new URL(path, source), 'utf8').matchAll(
        /jobs\s*\.(?:add|addEach|start)\(\s*'([\w-]+)'/g,
      ),
    ])
    .map(([, name = '']) => name);
}

/** Learns all jobs from the runner. `breakAll` wakes them, and makes each of their runs throw. */
function overhearJobs() {
  const { add, addEach } = Jobs.prototype;
  const wakes: (() => void)[] = [];
  const names = new Set<string>();
  const runners = new Set<Jobs>();
  let isBroken = false;
  vi.spyOn(Jobs.prototype, 'add').mockImplementation(function (this: Jobs, name, spec) {
    const { intervalMs, isWanted, run } = spec;
    const usualMs = typeof intervalMs === 'number' ? () => intervalMs : intervalMs;
    const job = add.call(this, name, {
      ...spec,
      intervalMs: () => (isBroken ? 500 : usualMs()),
      isWanted: () => isBroken || (isWanted?.() ?? true),
      run: (job) => (isBroken ? bug() : run(job)),
    });
    names.add(name);
    runners.add(this);
    wakes.push(() => job.start());
    return job;
  });
  vi.spyOn(Jobs.prototype, 'addEach').mockImplementation(function (this: Jobs, name, specOf) {
    const planted: JobSpec = { intervalMs: 500, run: async () => bug() };
    const wake = addEach.call(this, name, (key) => (key === planted ? planted : specOf(key)));
    names.add(name);
    wakes.push(() => wake(planted));
    return wake;
  });
  return {
    names,
    failing: () => [...runners].flatMap(({ failures }) => failures.failing().map(({ job }) => job)),
    breakAll() {
      isBroken = true;
      for (const wake of wakes) wake();
    },
  };
}

/** Simulated hosts have neither cgroups nor NUMA nodes, and so no jobs for them. */
function addCgroupsAndNodes(): void {
  const { driver } = Hypervisor.prototype;
  const cpu = { canShare: true, setShare: async () => true, pace: () => 1 };
  vi.spyOn(Hypervisor.prototype, 'driver').mockImplementation(function (this: Hypervisor, daemon) {
    const own = driver.call(this, daemon);
    return {
      ...own,
      reviewNodes: async () => [],
      recover: async () => (await own.recover()).map((guest) => Object.assign(guest, { cpu })),
    };
  });
}

it('keeps all daemons and guests running while every job throws', async () => {
  addCgroupsAndNodes();
  const jobs = overhearJobs();
  const cluster = new Cluster({ hosts: 3, ceph: true, writeIntervalMs: 1000 });
  addBridge(cluster);
  for (const { virtual } of describeMachines(cluster).machines) {
    void new VirtualHardware(virtual, cluster.world);
    virtual.software = virtualSoftware(virtual, cluster.world.time);
    virtual.hostOptions = idleCa;
    virtual.history = new VirtualHistoryFiles();
  }
  await cluster.start();
  await cluster.addCeph();
  await cluster.wait(
    cluster.machine('host-1').manager.firewall.create({ name: 'http', rules: [] }),
  );
  const { webhooks, tasks } = cluster.machine('host-2').manager;
  await cluster.wait(
    webhooks.create({ name: 'chat', url: 'https://chat.invalid/', events: ['host.removed'] }),
  );
  await tasks.during(Promise.resolve(), () => {});
  await cluster.runWeb({ disks, nics: cardWith('http') });
  cluster.machine('host-1').virtual.restartDaemon();
  await cluster.run(5000);
  const daemons = cluster.machines.map(({ host }) => host);
  expect(jobsInSource().filter((name) => !jobs.names.has(name))).toEqual([]);

  jobs.breakAll();
  await cluster.run(6000);
  const writes = cluster.writes('web');
  await cluster.run(3000);
  expect(new Set(jobs.failing())).toEqual(jobs.names);
  expect(warnings(cluster)).toHaveLength(9);
  expect(cluster.writes('web')).toBeGreaterThan(writes);
  expectContained(cluster, daemons);
});

it("holds up no other VM when the firewall's scan throws for a stopped one", async () => {
  const cluster = new Cluster({ hosts: 3, writeIntervalMs: 5000 });
  addBridge(cluster);
  await cluster.start();
  const { manager, host } = cluster.machine('host-2');
  await cluster.wait(manager.firewall.create({ name: 'http', rules: [allow(80)] }));
  const request = { disks, memoryBytes: 96 * MiB, nics: cardWith('http') };
  for (const name of ['before', 'bad', 'after'])
    await cluster.wait(manager.createVm({ ...request, name }));
  await cluster.runWeb(request);
  const daemons = cluster.machines.map(({ host }) => host);
  const { id: bad } = manager.vm('bad');
  let isBroken = true;
  const isInScan = () => /^(?!.*vmName).*copy-updater/s.test(new Error().stack!);
  for (const daemon of daemons) {
    const read = daemon!.catalog.vm;
    vi.spyOn(daemon!.catalog, 'vm').mockImplementation((vm) =>
      vm === bad && isBroken && isInScan() ? bug() : read(vm),
    );
  }

  // Only the scan brings a group that arrives with the settings into the VMs.
  const [[id, group]] = host!.settings.all('firewallGroup');
  const edited = { ...group, rules: [] };
  await cluster.wait(host!.settings.set('firewallGroup', edited, id));
  await cluster.run(40_000);
  const updates = (name: string) => manager.vm(name).spec.copyUpdates ?? 0;
  expect(['before', 'bad', 'after', 'web'].map(updates)).toEqual([1, 0, 1, 1]);
  expect(warnings(cluster)).toHaveLength(3);
  expect(warnings(cluster)[0]).toMatch(
    /^The background job firewall-scan of host-1 keeps failing for VM bad: TypeError: planted$/,
  );
  expectContained(cluster, daemons);

  isBroken = false;
  await cluster.until(() => updates('bad') === 1 && warnings(cluster).length === 0, 70_000, 1000);
});

it('goes on with the other listeners when one throws', async () => {
  const cluster = await Cluster.started({ hosts: 3, writeIntervalMs: 5000 });
  await cluster.runWeb({ disks });
  const daemons = cluster.machines.map(({ host }) => host);
  const { manager, host } = cluster.machine('host-1');
  const [ofSettings, ofEvents] = [vi.fn<() => void>(), vi.fn<() => void>()];
  for (const listener of [bug, ofSettings]) host!.settings.onChange(listener);
  for (const listener of [bug, ofEvents]) manager.onEvent(listener);
  for (const name of ['a', 'b', 'c'])
    await cluster.wait(manager.firewall.create({ name, rules: [] }));
  await cluster.run(2000);
  expect(ofSettings.mock.calls.length).toBeGreaterThanOrEqual(3);
  expect(ofEvents.mock.calls.length).toBeGreaterThanOrEqual(3);
  expect(warnings(cluster).toSorted()).toEqual([
    'The background job event-listener of host-1 keeps failing: TypeError: planted',
    'The background job settings-listener of host-1 keeps failing: TypeError: planted',
  ]);
  expectContained(cluster, daemons);
});

it('leaves out the optional work after a crash loop, and says so until the next start', async () => {
  const cluster = await Cluster.started({ hosts: 3, writeIntervalMs: 5000 });
  const { virtual } = cluster.machine('host-1');
  virtual.hostOptions = { skipsOptionalWork: true };
  virtual.restartDaemon();
  await cluster.run(5000);
  await cluster.runWeb({ disks });
  const samples = async () =>
    (
      await cluster.wait(
        cluster.machine('host-3').manager.stats.ofVm('web', { range: 'hour', after: 0 }),
      )
    ).samples;
  await cluster.run(30_000);
  expect(await samples()).toEqual([]);
  expect(warnings(cluster, 'optional-work-skipped')).toEqual([
    'The daemon of host-1 runs without its optional work, because it has crashed repeatedly',
  ]);
  virtual.hostOptions = {};
  virtual.restartDaemon();
  await cluster.run(30_000);
  expect(warnings(cluster, 'optional-work-skipped')).toEqual([]);
  expect(await samples()).not.toEqual([]);
});
