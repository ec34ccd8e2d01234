// Three real daemons with many VMs, which can change between two builds. Each daemon runs as its build's service would
// run it: with the unit's NODE_OPTIONS, and restarted when it ends.

import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { statePaths } from '../../src/daemon/config.ts';
import { listPids, mentions, readArguments, signal } from '../../src/lab/infra/processes.ts';
import { timings } from '../../src/model/limits.ts';
import { runRecordName } from '../../src/model/monitoring/crashes.ts';
import { hostNames, startDaemons } from '../harness/daemons.ts';
import { type Child, end, inParallel, waitFor } from '../harness/processes.ts';

const mebibyte = 2 ** 20;
/** systemd's default */
const restartAfterMs = 100;
const pollMs = 500;
const maxAttempts = 5;

export interface Launch {
  /** The `bin/holdfast` of a built checkout. */
  readonly program: string;
  readonly nodeOptions?: string;
  readonly env?: Record<string, string>;
}

function serviceEnv({ program, nodeOptions = '', env }: Launch): Record<string, string> {
  const unit = readFileSync(join(program, '../../packaging/debian/holdfast.service'), 'utf8');
  const [, ofUnit = ''] = /^Environment=NODE_OPTIONS=(.*)/m.exec(unit) ?? [];
  return { ...env, NODE_OPTIONS: `${ofUnit} ${nodeOptions}` };
}

type Daemons = Awaited<ReturnType<typeof startDaemons>>;

export class Cluster {
  readonly folder: string;
  readonly guests: readonly string[];
  readonly #daemons: Daemons;
  readonly #services = new Map<string, Launch>();

  private constructor(folder: string, daemons: Daemons, running: number) {
    this.folder = folder;
    this.#daemons = daemons;
    this.guests = Array.from({ length: running }, (_, index) => `v${index}`);
  }

  /** The VMs are all off. */
  static async form(
    folder: string,
    options: { program: string; network: string; defined: number; running: number },
  ): Promise<Cluster> {
    const { program, network, defined, running } = options;
    // A process guest reads only the kernel's command line, so any file will do as the kernel.
    const counter = { kernel: program, append: 'holdfast.interval_ms=10000' };
    const settings = { hypervisor: { driver: 'process', images: { counter } } };
    const daemons = await startDaemons(folder, network, settings, serviceEnv({ program }), program);
    const cluster = new Cluster(folder, daemons, running);
    await cluster.untilHealthy();
    const vm = { cpus: 1, memoryBytes: 16 * mebibyte, disks: [{ sizeBytes: mebibyte }] };
    const names = Array.from({ length: defined }, (_, index) => `v${index}`);
    await inParallel(names, 4, async (name) => {
      await daemons.client.call('POST /v1/vms', { body: { ...vm, name, boot: 'counter' } });
    });
    return cluster;
  }

  client(host = 'h1') {
    return this.#daemons.clientOf(host);
  }

  daemon(host: string): Child {
    return this.#daemons.processes[hostNames.indexOf(host)] as Child;
  }

  /** Starts the host's daemon, and another whenever one ends. */
  startService(host: string, launch: Launch): void {
    this.#services.set(host, launch);
    const daemon = this.#daemons.startHost(host, launch.program, serviceEnv(launch));
    const restart = () => {
      if (this.#services.has(host) && this.daemon(host) === daemon) this.startService(host, launch);
    };
    daemon.once('exit', () => void setTimeout(restart, restartAfterMs));
  }

  /** Kills the daemon alone, and starts no other. */
  async killService(host: string): Promise<void> {
    this.#services.delete(host);
    const daemon = this.daemon(host);
    daemon.kill('SIGKILL');
    await waitFor('the daemon has ended', () => daemon.exited.aborted);
    this.forgetCrashes(host);
  }

  /** Repetitions are no crash loop. */
  forgetCrashes(host: string): void {
    const data = join(this.folder, host, 'data');
    for (const file of [statePaths(data).starts, join(data, 'run', runRecordName)])
      rmSync(file, { force: true });
  }

  /** Kills all processes of the host. Returns the wall time of that. */
  cutPower(host: string): number {
    this.#services.delete(host);
    const pids = this.processes(host);
    const at = Date.now();
    for (const name of ['SIGSTOP', 'SIGKILL'] as const) for (const pid of pids) signal(pid, name);
    this.forgetCrashes(host);
    return at;
  }

  /** Replaces the daemons one by one. */
  async install(launch: Launch): Promise<void> {
    for (const host of hostNames) {
      this.#services.delete(host);
      await end(this.daemon(host));
      this.startService(host, launch);
      await this.untilHealthy();
    }
  }

  /** The keeper needs the newest feature level. */
  async finishUpgrade(): Promise<void> {
    await this.client().call('POST /v1/cluster/upgrade/finish');
  }

  /** Of one host or all. `program` selects by the first argument, or by the script that Node runs. */
  processes(host = '', program = /./): number[] {
    return listPids().filter((pid) => {
      const words = readArguments(pid);
      const names = [words[0] ?? '', ...words.filter((word) => word.endsWith('.cjs'))];
      return mentions(words, join(this.folder, host)) && names.some((it) => program.test(it));
    });
  }

  /** Has the guests run on these hosts, in equal shares. On a busy machine a start can miss its lease, and is repeated. */
  async place(hosts: readonly string[]): Promise<void> {
    for (let attempt = 1; ; attempt += 1) {
      const [failure] = await this.#move(hosts);
      if (failure === undefined) return this.untilGuestsRun();
      if (attempt === maxAttempts) throw new Error('cannot place the guests', { cause: failure });
      await delay(timings.leaseDurationMs);
    }
  }

  /** Resolves with the errors. */
  async #move(hosts: readonly string[]): Promise<unknown[]> {
    const failures: unknown[] = [];
    const vms = new Map((await this.client().vms()).map((vm) => [vm.name, vm]));
    await inParallel([...this.guests.entries()], 4, async ([index, vm]) => {
      const on = hosts[index % hosts.length] as string;
      const { host = null } = vms.get(vm) ?? {};
      if (host === on) return;
      const client = this.client(host ?? on);
      try {
        if (host !== null)
          await client.call('POST /v1/vms/:vm/stop', { vm, body: { force: true } });
        await client.call('POST /v1/vms/:vm/start', { vm, body: { on } });
      } catch (error) {
        failures.push(error);
      }
    });
    return failures;
  }

  async untilHealthy(): Promise<void> {
    for (const host of hostNames) {
      const seesAll = async () =>
        (await this.client(host).hosts()).every(
          ({ state, storage }) =>
            storage === 'reachable' && ['master', 'connectedToMaster'].includes(state),
        );
      await waitFor(`${host} reaches all hosts`, seesAll, null, pollMs);
    }
  }

  /** Until all guests run and are protected, on other hosts than `lost`. */
  async untilGuestsRun(lost?: string): Promise<void> {
    const client = this.client(hostNames.find((host) => host !== lost));
    const allRun = async () => {
      // The list of hosts is much cheaper than that of the VMs.
      const hosts = (await client.hosts()).filter(({ name }) => name !== lost);
      if (hosts.reduce((sum, { vms }) => sum + vms, 0) < this.guests.length) return false;
      const running = (await client.vms()).filter(
        ({ host, power, protection }) =>
          power === 'running' && host !== lost && protection.status === 'protected',
      );
      return running.length === this.guests.length;
    };
    await waitFor('all guests run', allRun, null, 2 * pollMs);
  }

  async untilInSync(): Promise<void> {
    const query = { problems: true };
    const isInSync = async () =>
      (await this.client().call('GET /v1/objects', { query })).length === 0;
    await waitFor('all replicas are in sync', isInSync, null, 4 * pollMs);
  }
}
