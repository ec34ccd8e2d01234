// `make test-migration`: each fault at each step of a live migration, on real daemons with process guests. The daemon
// that reaches the step freezes itself there, and continues once the fault is in place. `STEPS=copying` chooses steps by a
// regular expression.

import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { assert, expect, test, vi } from 'vitest';
import { startReaper } from '../../../src/cli/shell/process/reaper.ts';
import { statePaths } from '../../../src/daemon/config.ts';
import { LabCluster } from '../../../src/lab/cluster.ts';
import type { LabHost } from '../../../src/lab/host.ts';
import { registerLab, remove } from '../../../src/lab/labs.ts';
import { Sampler } from '../../../src/lab/observe/sampler.ts';
import { holdfast } from '../../../src/lab/program.ts';
import { makeVms, startVms } from '../../../src/lab/vms.ts';
import { hasEnded } from '../../../src/model/ha/migration.ts';
import { migrationSteps } from '../../../src/ports/probe.ts';
import { readScenario } from '../../../src/scenario/read.ts';
import { guestReports } from '../../e2e/support/guest-reports.ts';
import { stateOf } from '../../machine/qemu/support.ts';

process.env['NODE_OPTIONS'] = `--import=${new URL('./stop-at-point.mjs', import.meta.url).href}`;

const scenarioWith = (leaseDuration: string) =>
  readScenario(`{name: Faults in migrations, duration: 1s,
    cluster: {hosts: 3, guest: process, options: {leaseDuration: ${leaseDuration}}},
    vms: [{name: web, on: h1, memory: 16MiB, disks: [4MiB]}]}`);
const patiently = { timeout: 90_000, interval: 300 };
/** Longer than the usual lease and its safety margin, so that a failover can begin. */
const outageMs = 6000;
const steps = Object.keys(migrationSteps);
const chosenSteps = new RegExp(process.env['STEPS'] ?? '');
const commitPoint = steps.indexOf('migration.taken');

/** A daemon that has crashed several times within a minute would wait before it starts. */
function startDaemon(cluster: LabCluster, host: LabHost): void {
  rmSync(statePaths(join(host.folder, 'data')).starts, { force: true });
  cluster.startDaemon(host);
}

/** Each fault returns its repair. */
const crash = async (cluster: LabCluster, host: LabHost) => {
  await host.crash();
  return () => host.powerOn().then(() => startDaemon(cluster, host));
};
const killDaemon = async (cluster: LabCluster, host: LabHost) => {
  host.stopDaemon();
  await sleep(100);
  startDaemon(cluster, host);
  return async () => {};
};
const cut = async (cluster: LabCluster, network: string, hosts = cluster.hosts) => {
  for (const { name } of hosts) cluster.linkFaults.isolate(network, name);
  await cluster.filter();
  return () => {
    cluster.linkFaults.heal('both');
    return cluster.filter();
  };
};

/** `survivesUntil`: the guest must not be restarted if the fault comes at a step before that one. A killed
 * daemon gets a lease that outlasts its restart, even on a busy machine. */
const faults = {
  'the source loses power': { inject: (c, source) => crash(c, source), survivesUntil: 0 },
  'the target loses power': {
    inject: (c, _, target) => crash(c, target),
    survivesUntil: commitPoint,
  },
  "the source's daemon is killed": {
    inject: (c, source) => killDaemon(c, source),
    lease: '40s',
    survivesUntil: steps.indexOf('migration.yielded'),
  },
  "the target's daemon is killed": {
    inject: (c, _, target) => killDaemon(c, target),
    lease: '40s',
    survivesUntil: commitPoint,
  },
  'the storage network fails': { inject: (c) => cut(c, 'storage'), survivesUntil: commitPoint },
  'the source loses the storage network': {
    inject: (c, source) => cut(c, 'storage', [source]),
    // A third outage would quarantine the host, which then hands the VM over. A new daemon counts from zero.
    afterStep: killDaemon,
    survivesUntil: 0,
  },
  'the HA network fails': { inject: (c) => cut(c, 'ha'), survivesUntil: steps.length },
};

/** `lastHost` is where the kernel last showed a running guest. */
function watchInstances(hosts: readonly LabHost[], vm: string) {
  const sampler = new Sampler({
    hosts: new Map(hosts.map((one) => [one.folder, one.name])),
    vms: [vm],
  });
  const timer = setInterval(() => {
    const { changes, doubled } = sampler.sample(Date.now());
    watch.overlaps.push(...doubled);
    watch.lastHost = changes.findLast(({ state }) => state === 'running')?.host ?? watch.lastHost;
  }, 20);
  const watch = { overlaps: [], lastHost: '', stop: () => clearInterval(timer) };
  return watch;
}

/** Waits until all is well again, and returns the host that has the only process of the guest. */
async function settled({ hosts, client }: LabCluster, vm: string): Promise<LabHost> {
  const state = async () => ({
    migrations: (await client.call('GET /v1/migrations')).filter((one) => !hasEnded(one)),
    processes: hosts.filter((host) => host.guestOf(vm) !== null).length,
    protection: (await client.vm(vm)).protection.status,
    // A target that the master has not heard of again is refused.
    connected: await Promise.all(
      hosts.map(async (one) =>
        (await one.client.hosts())
          .map(({ state }) => state)
          .sort()
          .join(),
      ),
    ),
    redundant: await Promise.all(
      hosts.map(
        async (one) =>
          (await one.client.call('GET /v1/cluster/ok-to-stop', { query: { hosts: [one.name] } }))
            .ok,
      ),
    ),
  });
  const well = {
    migrations: [],
    processes: 1,
    protection: 'protected',
    connected: hosts.map(() => 'connectedToMaster,connectedToMaster,master'),
    redundant: hosts.map(() => true),
  };
  await vi.waitFor(async () => expect(await state()).toEqual(well), patiently);
  const before = guestReports(hosts, vm).last;
  await vi.waitFor(
    () => expect(guestReports(hosts, vm).last).toBeGreaterThan(before + 2),
    patiently,
  );
  return hosts.find((host) => host.guestOf(vm) !== null);
}

/** Resolves when the host's daemon has frozen itself at the step. Voters refuse a takeover for a while after they were
 * restarted or cut off, so a migration that fails for that reason is repeated. */
async function migrateUntil(step: string, host: LabHost, request, source: LabHost): Promise<void> {
  const isStopped = () => stateOf(host.daemon) === 'T';
  writeFileSync(join(host.folder, 'stop-at'), step);
  for (let attempt = 1; !isStopped(); attempt++) {
    let failure: string | null = null;
    // Nothing waits for these answers, which the frozen daemon may owe.
    void (async () => {
      let [migration] = await request();
      while (!hasEnded(migration) && !isStopped()) {
        migration = await sleep(200).then(() =>
          source.client.call('GET /v1/migrations/:id', { id: migration.id }),
        );
      }
      failure = `${migration.phase}: ${migration.error}`;
    })().catch((error) => (failure = String(error)));
    await vi.waitUntil(() => isStopped() || failure !== null, { ...patiently, interval: 2 });
    if (isStopped()) return;
    assert(/whose lease runs/.test(failure) && attempt < 20, `${step} was not reached: ${failure}`);
    console.log(`repeating a migration: ${failure}`);
    await sleep(3000);
  }
}

test.concurrent.for(Object.keys(faults))(
  '%s at each step',
  { timeout: 30 * 60_000 },
  async (name, { signal, onTestFinished, onTestFailed }) => {
    const scenario = scenarioWith(faults[name].lease ?? '4s');
    const names = scenario.cluster.hosts.map((host) => host.name);
    const lab = registerLab({ kind: 'run', scenario: scenario.name, hosts: names });
    const reaper = startReaper(holdfast, ['lab', 'down', lab.id]);
    onTestFinished(() => remove(lab, 60_000).then(() => reaper.dismiss()));
    const exits: string[] = [];
    const cluster = await LabCluster.start({
      lab,
      scenario,
      signal,
      guestIntervalMs: 50,
      say: () => undefined,
      onDaemonExit: (host, why) => exits.push(`${host}: ${why}`),
    });
    const { hosts, client } = cluster;
    let logs = '';
    // The lab is gone by the time of the report, so the logs are read earlier.
    onTestFinished(() => {
      const tail = ({ log }: LabHost) =>
        readFileSync(log, 'utf8').split('\n').slice(-50).join('\n');
      logs = hosts.map(tail).join('\n');
    });
    onTestFailed(() => console.error(logs));
    const [{ id }] = await makeVms(cluster);
    await startVms(cluster);
    const instances = watchInstances(hosts, id);
    onTestFinished(instances.stop);

    let source = await settled(cluster, id);
    for (const [index, step] of steps.entries()) {
      if (!chosenSteps.test(step)) continue;
      const target = hosts[(hosts.indexOf(source) + 1) % hosts.length];
      const stopped = migrationSteps[step] === 'source' ? source : target;
      const before = guestReports(hosts, id);
      const pid = stopped.daemon;
      await migrateUntil(
        step,
        stopped,
        () => client.call('POST /v1/vms/:vm/migrate', { vm: id, body: { to: target.name } }),
        source,
      );

      const repair = await faults[name].inject(cluster, source, target);
      if (stopped.daemon === pid) process.kill(pid, 'SIGCONT');
      if (faults[name].lease === undefined) await sleep(outageMs);
      await repair();
      const now = await settled(cluster, id);

      const { boots, faults: lostWrites } = guestReports(hosts, id);
      const place = now === source ? 'source' : now === target ? 'target' : 'third host';
      const restarts = boots - before.boots;
      console.log(`${name} at ${step}: ${restarts > 0 ? 'restarted' : 'runs on'} at the ${place}`);
      expect({ step, lostWrites, overlaps: instances.overlaps, exits }).toEqual({
        step,
        lostWrites: [],
        overlaps: [],
        exits: [],
      });
      expect(restarts, `restarts at ${step}`).toBeLessThanOrEqual(
        index < faults[name].survivesUntil ? 0 : 1,
      );
      expect(instances.lastHost).toBe(now.name);
      const { afterStep } = faults[name];
      await afterStep?.(cluster, source);
      source = afterStep ? await settled(cluster, id) : now;
    }
  },
);
