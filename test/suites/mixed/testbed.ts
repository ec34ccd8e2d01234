// The lab of one sequence: three real daemons, each with a system drive and two data drives, and the VM that all operations are about.

import { cpSync, existsSync, mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type ApiClient, ApiError, createClient } from '../../../src/api/client/client.ts';
import { importImage } from '../../../src/api/client/import.ts';
import { startReaper } from '../../../src/cli/shell/process/reaper.ts';
import { statePaths } from '../../../src/daemon/config.ts';
import { LabCluster } from '../../../src/lab/cluster.ts';
import type { LabHost } from '../../../src/lab/host.ts';
import { guestBridge } from '../../../src/lab/infra/guest-network.ts';
import { type LabRecord, registerLab, remove } from '../../../src/lab/labs.ts';
import { Sampler } from '../../../src/lab/observe/sampler.ts';
import { Tail } from '../../../src/lab/observe/tail.ts';
import { holdfast } from '../../../src/lab/program.ts';
import { waitUntil } from '../../../src/lab/waiting.ts';
import { bandwidthRange } from '../../../src/model/disk-limits.ts';
import { testKernelLine } from '../../../src/model/vm/test-kernel-line.ts';
import { readScenario } from '../../../src/scenario/read.ts';
import type { TaskReply } from '../../../src/schema/tasks.ts';
import type { VmReply } from '../../../src/schema/vm/vm.ts';
import { unexpectedErrorIn } from '../../../src/simulator/world/unexpected-errors.ts';
import { buildGuest, GuestWatch } from './guest.ts';

export const MiB = 2 ** 20;
export const vmName = 'db';
/** The repository under a name, with the lowest bandwidth limit. */
export const slowRepository = 'slow';
export const groupName = 'sql';
/** A USB pool without devices. An optional request for it ties the guest to its host all the same. */
export const poolName = 'dongle';
/** Long, so that a busy machine causes no failover. */
export const leaseMs = 10_000;
/** Far beyond what anything needs: it only ends a hang. */
export const patienceMs = 480_000;
/** The guest always has a request under way. The limit keeps it from taking a whole core. */
export const usualIops = 20;

const hostOf = (name: string, ...sizesGiB: number[]): string => {
  const drives = sizesGiB.map((size, at) => `{name: d${at + 1}, class: fast, diskGiB: ${size}}`);
  return `{name: ${name}, devices: [${drives.join(', ')}]}`;
};

/** The steps never run. They make the lab give each host a file system that can fill up and lose unsynced data. */
const scenario = readScenario(`{name: Mixed operations, duration: 1s, vms: [],
  cluster: {hosts: [${hostOf('h1', 12, 24)}, ${hostOf('h2', 16, 30)}, ${hostOf('h3', 24, 8)}],
    options: {leaseDuration: ${leaseMs}ms, suspectAfter: 4s, failAfter: 6s, componentTimeout: 4s,
    guestSilentAfter: 6s, guestHungAfter: 17s}},
  steps: [{at: 0s, fillDisk: h1}, {at: 0s, fillDisk: h2}, {at: 0s, fillDisk: h3}]}`);

/** In the library. It is blank, because the guest has no driver for its drive. */
export const isoName = 'image:blank';

export const hardDisks = ({ spec }: VmReply) => spec.disks.filter((disk) => !('media' in disk));

export const asksForUsb = ({ spec }: VmReply): boolean => (spec.usb?.length ?? 0) > 0;

export class Testbed {
  readonly hosts: readonly LabHost[];
  readonly folder: string;
  readonly repository: string;
  /** Asks any host that answers. */
  readonly client: ApiClient;
  readonly guest: GuestWatch;
  readonly #cluster: LabCluster;
  readonly #signal: AbortSignal;
  readonly #sampler: Sampler;
  readonly #logs: readonly Tail[];
  readonly #problems: string[];
  readonly #kills: string[] = [];
  #serials = 2;

  constructor(cluster: LabCluster, vm: string, problems: string[], signal: AbortSignal) {
    const { hosts, lab } = cluster;
    this.hosts = hosts;
    this.folder = lab.folder;
    this.repository = join(lab.folder, 'repository');
    this.client = clientOf(hosts);
    this.guest = new GuestWatch(hosts, vm);
    this.#cluster = cluster;
    this.#signal = signal;
    this.#problems = problems;
    this.#logs = hosts.map(({ log }) => new Tail(log));
    const names = new Map(hosts.map(({ folder, name }) => [folder, name]));
    this.#sampler = new Sampler({ hosts: names, vms: [vm] });
    const timer = setInterval(() => this.#observe(), 400);
    signal.addEventListener('abort', () => clearInterval(timer));
  }

  #observe(): void {
    this.guest.poll();
    const { doubled } = this.#sampler.sample(Date.now());
    for (const one of doubled) this.#problems.push(`single-instance: ${JSON.stringify(one)}`);
  }

  /** Daemons that have exited or logged an unexpected exception, and guests that have run twice. */
  problems(): readonly string[] {
    for (const line of this.#logs.flatMap((log) => log.lines())) {
      // A kill can cut a line.
      if (!/Error: |vm\.exited/.test(line) || line.lastIndexOf('{"level"') !== 0) continue;
      const { level, message, ...fields } = JSON.parse(line);
      if (fields.event === 'vm.exited') this.#kills.push(message);
      const error = unexpectedErrorIn(level, message, fields);
      if (error !== null && !error.includes('ENOSPC')) this.#problems.push(error);
    }
    return this.#problems;
  }

  /** What the daemons have said since the last call about guests that were killed or have crashed. */
  takeKills(): string[] {
    this.problems();
    return this.#kills.splice(0);
  }

  /** Gives the guest's agent an order (agent.c). */
  async tellGuest(program: string): Promise<void> {
    const body = { program, timeoutMs: 4000 };
    await this.client.call('POST /v1/vms/:vm/agent/exec', { vm: vmName, body });
  }

  async nameSlowRepository(): Promise<void> {
    const known = await this.client.call('GET /v1/backup-repositories');
    if (known.some(({ name }) => name === slowRepository)) return;
    const maxBytesPerSecond = bandwidthRange.minBytes;
    const body = { name: slowRepository, location: this.repository, maxBytesPerSecond };
    await this.client.call('POST /v1/backup-repositories', { body });
  }

  host(name: string | null): LabHost {
    return this.#cluster.host(name ?? 'h1');
  }

  /** Cuts a host off from the others. Null heals the networks. */
  async isolate(host: LabHost | null): Promise<void> {
    const { linkFaults } = this.#cluster;
    if (host === null) linkFaults.heal('both');
    else linkFaults.isolate('both', host.name);
    await this.#cluster.filter();
  }

  newDisk() {
    return diskRequest(this.#serials++, 2 * MiB);
  }

  /** Starts what does not run. A daemon that has crashed several times within a minute would wait before it starts. */
  async revive(host: LabHost): Promise<void> {
    if (!host.isPowered) await host.powerOn();
    if (host.daemon !== null) return;
    rmSync(statePaths(join(host.folder, 'data')).starts, { force: true });
    this.#cluster.startDaemon(host);
  }

  /** Restarts the daemons with this checkout's program, one after the other. `untilCalm` waits for the cluster after each. */
  async upgrade(untilCalm: () => Promise<unknown>): Promise<void> {
    for (const host of this.hosts) {
      host.program = holdfast;
      await host.endDaemon();
      await this.revive(host);
      await untilCalm();
    }
    await this.until('the upgrade is finished', async () => {
      const { state } = await this.client.call('POST /v1/cluster/upgrade/finish');
      return state === 'complete' ? null : state;
    });
  }

  /** Waits until nothing is `missing`. An error of the API counts as something missing. */
  until(what: string, missing: () => Promise<string | null>): Promise<void> {
    const tolerantly = () =>
      missing().catch((error: unknown) => {
        if (error instanceof ApiError && error.code !== 'internal') return error.message;
        throw error;
      });
    const options = { timeoutMs: patienceMs, signal: this.#signal, everyMs: 400 };
    return waitUntil(`waiting until ${what}`, tolerantly, options);
  }

  /** Resolves with the task's result, and rejects with its error. */
  async follow<Result>(
    begun: Promise<Pick<TaskReply, 'id'> & { readonly result?: Result | null }>,
    client = this.client,
  ): Promise<Result> {
    const { id } = await begun;
    for (const endMs = Date.now() + patienceMs; ; await sleep(250)) {
      const { title, progress, endedAt, error, result } = await client.call('GET /v1/tasks/:id', {
        id,
      });
      if (error !== null) throw new ApiError(error);
      if (endedAt !== null) return result as Result;
      if (Date.now() > endMs) throw new Error(`The task "${title}" hangs: ${progress.text}`);
    }
  }
}

export function clientOf(hosts: readonly LabHost[]): ApiClient {
  const sockets = hosts.map(({ socket }) => socket);
  return createClient(sockets, { questionTimeoutMs: 60_000 });
}

function diskRequest(serial: number, sizeBytes: number) {
  return { sizeBytes, serial: String(serial), limits: { iops: usualIops } };
}

/** The VM is still off. Unless `use` resolves with true, the hosts' logs are kept in `logsFolder`. `program` is that of an earlier release. */
export async function withTestbed(
  logsFolder: string,
  program: string | undefined,
  use: (testbed: Testbed) => Promise<boolean>,
): Promise<void> {
  const hosts = scenario.cluster.hosts.map(({ name }) => name);
  const lab = registerLab({ kind: 'run', scenario: scenario.name, hosts });
  const reaper = startReaper(holdfast, ['lab', 'down', lab.id]);
  const ended = new AbortController();
  const problems: string[] = [];
  let vm = '';
  let hasPassed = false;
  try {
    const mixed = await buildGuest(lab.folder);
    // For qualifications. The archive still has the built-in guest as its `init`.
    const counter = { ...mixed, append: testKernelLine };
    const cluster = await LabCluster.start({
      lab,
      scenario,
      program,
      signal: ended.signal,
      guestIntervalMs: null,
      guestNetwork: true,
      accelerator: 'tcg',
      settings: { hypervisor: { images: { mixed, counter } } },
      say: () => undefined,
      onDaemonExit: (host, why) => problems.push(`The daemon of ${host} has exited: ${why}`),
    });
    const disks = [diskRequest(0, 8 * MiB), diskRequest(1, 2 * MiB)];
    const request = {
      name: vmName,
      memoryBytes: 96 * MiB,
      maxCpus: 2,
      maxMemoryBytes: 256 * MiB,
      boot: 'mixed',
      nics: [{ bridge: guestBridge, firewall: { groups: [groupName] } }],
      disks,
    };
    await clientOf(cluster.hosts).call('POST /v1/firewall-groups', { body: { name: groupName } });
    await clientOf(cluster.hosts).call('POST /v1/device-pools', {
      body: { name: poolName, bus: 'usb' },
    });
    ({ id: vm } = await clientOf(cluster.hosts).call('POST /v1/vms', { body: request }));
    const iso = { name: 'blank', kind: 'iso', sizeBytes: MiB, source: 'blank.iso' } as const;
    await importImage(cluster.host('h1').socket, iso, async () => {}, ended.signal);
    hasPassed = await use(new Testbed(cluster, vm, problems, ended.signal));
  } finally {
    ended.abort();
    if (!hasPassed) keepLogs(lab, vm, logsFolder);
    await remove(lab, 60_000);
    await reaper.dismiss();
  }
}

function keepLogs({ folder, hosts }: LabRecord, vm: string, to: string): void {
  mkdirSync(to, { recursive: true });
  for (const host of hosts) {
    for (const log of ['.log', `/run/${vm}/serial.log`, `/run/${vm}/guest.log`]) {
      const file = join(folder, host + log);
      if (existsSync(file)) cpSync(file, join(to, host + log.replace(/.*\//, '-')));
    }
  }
}
