// The demo: runs a cluster of real daemons and guests on this machine, cuts one host's power, and observes the failover
// from outside. Everything is removed at the end, unless the demo succeeded and `--keep` was given.

import { setTimeout as delay } from 'node:timers/promises';
import { createClient } from '../../api/client/client.ts';
import { cephPrograms } from '../../lab/ceph/local-ceph.ts';
import { signal as sendSignal } from '../../lab/infra/processes.ts';
import { holdfast } from '../../lab/program.ts';
import { waitUntil } from '../../lab/waiting.ts';
import { HoldfastError } from '../../model/errors.ts';
import { describeError, Interrupted } from '../shell/failure.ts';
import { prepareMachine } from '../shell/first-use.ts';
import { recordText } from '../shell/formats.ts';
import { startReaper } from '../shell/process/reaper.ts';
import { type Interruption, interruption } from '../shell/process/signals.ts';
import type { Session } from '../shell/session.ts';
import { addCeph } from './ceph.ts';
import {
  type ClusterOptions,
  type DemoCluster,
  type DemoHost,
  hostNames,
  socketsOf,
  startCluster,
} from './cluster.ts';
import { makeFolder, removeFolder, saveLogs, writeContext } from './folder.ts';
import { assertDebianImage, counterGuest, debianGuest } from './guests.ts';
import { type KeptDemo, keptText, rehearsalHint } from './keep-hints.ts';
import { type DemoNetwork, makeNetwork, removeNetwork } from './network.ts';
import { type Observation, observe } from './observer.ts';
import { cutPower } from './power-cut.ts';
import { demoMarker, endDemoProcesses, processesBelow, processesOfDemo } from './processes.ts';
import {
  collectResults,
  type Failure,
  followEvents,
  type VmBefore,
  watchTimeline,
} from './recovery.ts';
import { createReporter, type Reporter } from './reporter.ts';
import { type DemoResult, faults, leastRateHz, maxInstances, startBoundMs } from './result.ts';
import { createWorkload, startVms, type Workload, waitForVms } from './workload.ts';

export interface DemoOptions {
  readonly hosts: number;
  readonly vms: number;
  /** Run Debian instead of the built-in guest. */
  readonly debian?: true;
  /** Put the VMs' disks on a Ceph cluster. */
  readonly ceph?: true;
  readonly json: boolean;
  readonly keep?: true;
  readonly dir?: string;
}

/** Runs the demo and prints its result; resolves with whether it passed. Rejects if the demo did not finish. */
export async function runDemo(session: Session, options: DemoOptions): Promise<boolean> {
  const { io } = session;
  if (options.debian) assertDebianImage();
  await prepare(session, options);
  const reporter = createReporter(io, options.json);
  const folder = await makeFolder(options.dir);
  const context = await writeContext(folder, socketsOf(folder, options.hosts));
  const reaper = startReaper(holdfast, ['demo', '--stop', '--context', context]);
  // Marks every process that is started from now on.
  process.env[demoMarker] = folder;
  const stop = interruption('The demo');
  // The last resort, for when this process exits before the end of this function.
  const lastResort = (): void => {
    for (const pid of processesOfDemo(folder)) sendSignal(pid, 'SIGKILL');
  };
  process.on('exit', lastResort);

  const running = perform({ session, folder, options, reporter, stop, killed: new Set() });
  let outcome: Outcome | null = null;
  let failure: unknown = null;
  try {
    outcome = await Promise.race([running, stop.promise]);
  } catch (error) {
    failure = stop.signal.aborted ? stop.signal.reason : error;
  }
  const keep = options.keep && outcome?.result.ok === true;
  try {
    if (!keep) {
      stop.abort(new Error('the demo is shutting down'));
      await cleanUp(
        folder,
        running,
        failure !== null && !(failure instanceof Interrupted),
        reporter,
      );
    }
  } catch (error) {
    failure ??= error;
  } finally {
    process.off('exit', lastResort);
    stop.release();
    await reaper.dismiss();
  }

  if (outcome !== null && failure === null) {
    const { result } = outcome;
    if (keep) reporter.say(keptText(outcome, context));
    if (result.ok) reporter.say(rehearsalHint(keep ? context : null));
    if (options.json) io.out(recordText(session.format, keep ? { ...result, context } : result));
    return result.ok;
  }
  if (options.json) io.out(recordText(session.format, failed(options, describeError(failure))));
  throw failure;
}

async function prepare({ io }: Session, options: DemoOptions): Promise<void> {
  const programs = ['qemu-system-x86_64', 'xorriso'];
  if (options.ceph) programs.push(...cephPrograms);
  if (options.debian) programs.push('qemu-img', 'ssh-keygen');
  try {
    await prepareMachine(io, 'The demo', programs, ['guard', 'guest']);
  } catch (error) {
    if (options.json) io.out(`${JSON.stringify(failed(options, describeError(error)))}\n`);
    throw error;
  }
}

/** The JSON result of a demo that did not come to its end. */
function failed(options: DemoOptions, error: ReturnType<typeof describeError>): object {
  return {
    ok: false,
    hosts: options.hosts,
    vms: [],
    maxInstancesAtOnce: 0,
    accelerator: null,
    serviceDownMs: null,
    error,
  };
}

interface Demo {
  readonly session: Session;
  readonly folder: string;
  readonly options: DemoOptions;
  readonly reporter: Reporter;
  readonly stop: Interruption;
  /** Names of the hosts whose daemons are meant to end. */
  readonly killed: Set<string>;
}

interface Stage {
  readonly network: DemoNetwork;
  readonly cluster: DemoCluster;
  readonly workload: Workload;
}

interface Outcome extends KeptDemo {
  readonly result: DemoResult;
}

async function setUp({ session, folder, options, reporter, stop, killed }: Demo): Promise<Stage> {
  const { signal } = stop;
  reporter.say(`working in ${folder}`);
  const network = await makeNetwork(folder, hostNames(options.hosts), reporter, signal);
  const plan: ClusterOptions = {
    folder,
    network,
    reporter,
    signal,
    hosts: options.hosts,
    urls: options.keep ? await network.relayHttps() : [],
    onDaemonExit(host, why) {
      if (killed.has(host)) return;
      stop.abort(new HoldfastError('unreachable', `The daemon of ${host} exited: ${why}`));
    },
  };
  const cluster = await startCluster(plan);
  if (options.ceph) await addCeph(cluster, plan);
  const kind = options.debian ? await debianGuest(session, folder, signal) : counterGuest;
  const count = options.vms;
  const workload = await createWorkload({ cluster, network, kind, count, reporter, signal });
  return { network, cluster, workload };
}

/** Cuts the power of the host that runs the first VM. */
async function failHost(demo: Demo, { cluster, workload }: Stage): Promise<Failure> {
  const { reporter } = demo;
  const { signal } = demo.stop;
  const hostOf = new Map((await cluster.client.vms()).map((vm) => [vm.id, vm.host]));
  const victim = cluster.hosts.find((host) => host.name === hostOf.get(workload.first.id));
  if (victim === undefined) throw new Error(`no host runs ${workload.first.name}`);
  const survivors = cluster.hosts.filter((host) => host !== victim);
  const events = followEvents(survivors, reporter, signal);
  await delay(500, undefined, { signal });

  demo.killed.add(victim.name);
  const cut = cutPower(victim.folder, victim.daemon);
  reporter.failed(cut.at, `${victim.name} lost power: ${cut.killed} processes killed`);
  await waitUntil(
    `waiting for the processes of ${victim.name} to exit`,
    async () =>
      processesBelow(victim.folder, null).length === 0 ? null : 'a process is still running',
    { timeoutMs: 5000, signal, everyMs: 10 },
  );
  // The logs of the host's guests are complete only now.
  const before: VmBefore[] = [];
  for (const vm of workload.vms) {
    before.push({ vm, host: hostOf.get(vm.id) ?? 'no host', reports: await workload.reports(vm) });
  }
  return { cluster, workload, victim, killedAt: cut.at, before, events, reporter, signal };
}

async function perform(demo: Demo): Promise<Outcome> {
  const { reporter } = demo;
  const stage = await setUp(demo);
  const { network, cluster, workload } = stage;
  const endObservation = observe(
    cluster.hosts,
    workload.vms.map((vm) => vm.id),
  );
  await startVms(cluster, workload, reporter);
  await waitForVms(cluster, workload, demo.stop.signal);
  reporter.say('all guests are running, protected and writing a counter to disk');
  reporter.say(`${workload.first.link.url} responds; polling it ten times a second`);

  const failure = await failHost(demo, stage);
  const serviceDownMs = await watchTimeline(failure);
  const vms = await collectResults(failure);
  await Promise.all([failure.events.stop(), workload.services.stop()]);
  const observation = await endObservation();
  const found = faults(vms, failure.victim.name, observation);
  const result: DemoResult = {
    ok: found.length === 0,
    hosts: cluster.hosts.length,
    vms,
    maxInstancesAtOnce: maxInstances(observation),
    accelerator: cluster.accelerator,
    serviceDownMs,
  };
  summarise(reporter, result, found, observation, cluster);
  const survivor = cluster.hosts.find((host) => host !== failure.victim);
  const isKept = demo.options.keep && result.ok && survivor !== undefined;
  const uiLink = isKept ? await loginLink(survivor, reporter) : null;
  return { result, network, workload, victim: failure.victim, uiLink };
}

function summarise(
  reporter: Reporter,
  result: DemoResult,
  found: readonly string[],
  observation: Observation,
  cluster: DemoCluster,
): void {
  reporter.say('');
  for (const vm of result.vms) {
    if (vm.recovery === null) {
      reporter.say(`${vm.name} kept running on ${vm.from}.`);
      continue;
    }
    reporter.say(
      `${vm.name} moved from ${vm.from} to ${vm.to}: last acknowledged write ${vm.lastAcknowledged}, ` +
        `first read after the restart ${vm.firstReadAfter}; ${vm.lost} lost.`,
    );
    const started = vm.recovery.startedAtMs;
    if (started !== null) {
      const met = started <= startBoundMs ? 'within' : 'OVER';
      reporter.say(
        `  restarted ${(started / 1000).toFixed(2)} s after the failure ` +
          `(${met} the limit of ${startBoundMs / 1000} s)`,
      );
    }
  }
  reporter.say(`The service was down for ${(result.serviceDownMs / 1000).toFixed(2)} s.`);
  reporter.say(
    `At most ${result.maxInstancesAtOnce} instance of each VM ran at a time, sampled ` +
      `${observation.rateHz.toFixed(0)} times a second (at least ${leastRateHz} needed; longest gap ` +
      `${observation.longestGapMs.toFixed(0)} ms), on ${cluster.hosts.length} hosts.`,
  );
  for (const fault of found) reporter.say(`FAILED: ${fault}`);
  reporter.say(result.ok ? 'The demo passed.' : 'The demo failed.');
}

async function cleanUp(
  folder: string,
  running: Promise<unknown>,
  wantLogs: boolean,
  reporter: Reporter,
): Promise<void> {
  await endDemoProcesses(folder);
  // The demo notices the interruption at its next step; until then it might still start something.
  await Promise.race([running.catch(() => undefined), delay(3000)]);
  await endDemoProcesses(folder);
  const logs = wantLogs ? await saveLogs(folder) : null;
  await removeNetwork(folder);
  await removeFolder(folder);
  if (logs !== null) reporter.say(`The logs are in ${logs}`);
}

/** Opens the web UI of a demo that is kept: turns remote access on, and returns a one-time login link. Null if that
 * fails, as when another program has the port: the cluster is of use without it. */
async function loginLink(host: DemoHost, reporter: Reporter): Promise<string | null> {
  const client = createClient([host.socket]);
  try {
    await client.call('PUT /v1/cluster/remote-access', { body: { enabled: true } });
    return (await client.call('POST /v1/login-links')).url;
  } catch (error) {
    reporter.say(`The web UI is not available: ${(error as Error).message}`);
    return null;
  }
}
