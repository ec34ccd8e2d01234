// Many real daemons on loopback, with process guests. Their certificates are issued here, because joins take turns.

import { mkdirSync, writeFileSync } from 'node:fs';
import { cpus } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { type ApiClient, createClient } from '../../src/api/client/client.ts';
import { type ConfigSettings, formatConfig, statePaths } from '../../src/daemon/config.ts';
import { openStateFiles } from '../../src/daemon/files/state-files.ts';
import { listPids, mentions, readArguments, signal } from '../../src/lab/infra/processes.ts';
import { formatLevelFile, newClusterLevels } from '../../src/model/feature-level.ts';
import { hostId } from '../../src/model/ids.ts';
import { timingKey, timings } from '../../src/model/limits.ts';
import { type Member, openMembers } from '../../src/platform/net/members.ts';
import {
  clusterIdOf,
  createAuthority,
  createHostRequest,
  signHost,
} from '../../src/platform/net/pki.ts';
import { type Child, inParallel, program, start, waitFor } from '../harness/processes.ts';

const mebibyte = 2 ** 20;
const hostsPerSite = 8;
const bootedInPairs = 32;
const sparePercent = 25;
const stretched = [
  'heartbeatInterval',
  'leaseDuration',
  'safetyMargin',
  'suspectAfter',
  'failAfter',
  'componentTimeout',
  'finishAfter',
  'registerTimeout',
  'changeTimeout',
] as const;
/** Questions cost the daemons CPU time, too. */
export const pollMs = 500;

export interface ClusterOptions {
  readonly hosts: number;
  /** The first three numbers of the addresses. */
  readonly network: string;
  /** The pause between two writes of a guest. Its heartbeats come with them. */
  readonly guestIntervalMs: number;
  /** The factor for the heartbeat interval and the timeouts. */
  readonly stretch: number;
  /** Called after each start of a daemon from the 32nd on. */
  readonly onGrown: (cluster: Cluster) => Promise<void>;
}

export class Host {
  readonly member: Member;
  readonly name: string;
  readonly dir: string;
  readonly client: ApiClient;
  daemon: Child | null = null;

  constructor(member: Member, folder: string) {
    this.member = member;
    this.name = member.name;
    this.dir = join(folder, member.name);
    this.client = createClient([join(this.dir, 'data/run/api.sock')], {
      questionTimeoutMs: 30_000,
    });
  }

  /** Resolves when the daemon reaches these hosts. */
  async boot(others: readonly Host[]): Promise<void> {
    const command = [program, 'host', 'run', '--config', join(this.dir, 'config.yaml')];
    const env = { NODE_COMPILE_CACHE: join(this.dir, '../compile-cache') };
    this.daemon = start(command, `${this.dir}.log`, { cwd: this.dir, env });
    // A start takes seconds of CPU time. With an equal share among dozens of daemons it would miss its heartbeats.
    if (others.length >= bootedInPairs) setNice(this.daemon, -12);
    const answers = async () =>
      (await this.client.hosts()).filter(({ storage }) => storage === 'reachable').length >
      others.length;
    await waitFor(`${this.name} answers`, answers, this.daemon, 250);
    setNice(this.daemon, 0);
  }
}

export class Cluster {
  readonly hosts: readonly Host[];
  #lastVm = 0;

  private constructor(hosts: readonly Host[]) {
    this.hosts = hosts;
  }

  static async form(folder: string, options: ClusterOptions): Promise<Cluster> {
    const members = membersOf(options);
    const hosts = members.map((member) => new Host(member, folder));
    const authority = await createAuthority('scale');
    for (const { name, dir, member } of hosts) {
      const { key, request } = await createHostRequest(name);
      const state = statePaths(join(dir, 'data'));
      const write = (file: string, text: string) =>
        writeFileSync(join(dir, file), text, { mode: 0o600 });
      mkdirSync(join(dir, 'data'), { recursive: true, mode: 0o700 });
      write('ca.crt', authority.certificate);
      write('host.crt', await signHost(authority, request, name));
      write('host.key', key);
      write('config.yaml', formatConfig(settingsOf(member, options), join(dir, 'config.yaml')));
      const clusterId = clusterIdOf(authority.certificate);
      const files = await openStateFiles({ dataDir: join(dir, 'data'), name, clusterId });
      await files.level.write(formatLevelFile(newClusterLevels));
      await (await openMembers(state.members, files.members)).merge(members);
    }
    const cluster = new Cluster(hosts);
    await cluster.bootAll(options.onGrown);
    await cluster.untilHealthy();
    return cluster;
  }

  get alive(): Host[] {
    return this.hosts.filter(({ daemon }) => daemon !== null);
  }

  get client(): ApiClient {
    return (this.alive.at(-1) as Host).client;
  }

  /** Starts the daemons that do not run. The more there are, the less CPU time is left for that. */
  async bootAll(onGrown?: ClusterOptions['onGrown']): Promise<void> {
    // The smaller name dials, so in this order each host finds the earlier ones at once.
    const down = this.hosts.filter(({ daemon }) => daemon === null).reverse();
    const early = down.splice(0, Math.max(0, bootedInPairs - this.alive.length));
    await inParallel(early, 2, (host) => host.boot([]));
    if (down.length > 0) await onGrown?.(this);
    for (const host of down) {
      const idle = await untilSpareCpu();
      await host.boot(this.alive);
      console.error(`${this.alive.length} daemons run; the machine was ${idle}% idle`);
      await onGrown?.(this);
    }
  }

  async master(): Promise<Host> {
    const name = (await this.client.hosts()).find(({ state }) => state === 'master')?.name;
    const master = this.hosts.find((host) => host.name === name);
    if (master === undefined) throw new Error('the cluster has no master');
    return master;
  }

  async untilHealthy(): Promise<void> {
    for (const { name, client, daemon } of this.hosts) {
      const seesAll = async () =>
        (await client.hosts()).every(
          ({ state, storage }) =>
            storage === 'reachable' && ['master', 'connectedToMaster'].includes(state),
        );
      await waitFor(`${name} reaches all hosts`, seesAll, daemon, pollMs);
    }
    const isWell = async () =>
      (await this.client.vms()).every((vm) => vm.ready && vm.protection.status === 'protected') &&
      (await this.client.call('GET /v1/objects', { query: { problems: true } })).length === 0;
    await waitFor('all VMs are protected and in sync', isWell, null, pollMs);
  }

  /** Like `addGuests` for all hosts, but stops when the machine can carry no more. Returns how many it has added. */
  async populate(each: number): Promise<number> {
    if (this.hosts.length <= bootedInPairs) await this.addGuests(this.hosts, each);
    else {
      for (const host of this.hosts) {
        if (each === 0 || (await untilSpareCpu()) < sparePercent) break;
        await this.#startGuests([host], each);
      }
      await this.untilHealthy();
    }
    return this.#lastVm;
  }

  async addGuests(hosts: readonly Host[], each: number): Promise<void> {
    await this.#startGuests(hosts, each);
    await this.untilHealthy();
  }

  async #startGuests(hosts: readonly Host[], each: number): Promise<void> {
    const places = Array.from({ length: each }, () => hosts).flat();
    await inParallel(
      places,
      this.hosts.length > bootedInPairs ? 1 : 4,
      async ({ name: on, client }) => {
        this.#lastVm += 1;
        const name = `v${this.#lastVm}`;
        const disks = [{ sizeBytes: mebibyte }];
        await client.call('POST /v1/vms', {
          body: { name, cpus: 1, memoryBytes: 16 * mebibyte, disks, boot: 'counter' },
        });
        await client.call('POST /v1/vms/:vm/start', { vm: name, body: { on } });
      },
    );
  }

  /** Kills these daemons with their guests. Returns the wall time of that. */
  kill(hosts: readonly Host[]): number {
    const pids = listPids().filter((pid) => {
      const words = readArguments(pid);
      return hosts.some(({ dir }) => mentions(words, dir));
    });
    const at = Date.now();
    for (const host of hosts) {
      host.daemon?.kill('SIGKILL');
      host.daemon = null;
    }
    for (const pid of pids) signal(pid, 'SIGKILL');
    return at;
  }
}

/** There are at least three sites, so that the VMs survive the loss of one. */
function membersOf({ hosts, network }: ClusterOptions): Member[] {
  const sites = hosts < 6 ? hosts : Math.max(3, Math.ceil(hosts / hostsPerSite));
  return Array.from({ length: hosts }, (_, index) => ({
    name: hostId(`h${String(index + 1).padStart(2, '0')}`),
    kind: 'full',
    site: `s${(index % sites) + 1}`,
    storageAddress: `${network}.${index + 1}:7480`,
    haAddress: `${network}.${index + 1}:7481`,
    issuer: false,
  }));
}

function settingsOf(member: Member, { guestIntervalMs, stretch }: ClusterOptions): ConfigSettings {
  // A process guest reads only the kernel's command line, so any file will do as the kernel.
  const counter = { kernel: program, append: `holdfast.interval_ms=${guestIntervalMs}` };
  return {
    cluster: 'scale',
    name: member.name,
    ...(member.site === undefined ? {} : { site: member.site }),
    dataDir: 'data',
    storage: { address: member.storageAddress },
    ha: { address: member.haAddress },
    tls: { ca: 'ca.crt', certificate: 'host.crt', key: 'host.key' },
    timings: Object.fromEntries(
      stretched.map((name) => [timingKey(name), `${stretch * timings[`${name}Ms`]}ms`]),
    ),
    hypervisor: { driver: 'process', images: { counter } },
  };
}

/** Each daemon has its own session, and so its own scheduling group (sched(7)). */
function setNice({ pid }: Child, nice: number): void {
  try {
    writeFileSync(`/proc/${pid}/autogroup`, String(nice));
  } catch {
    // It needs root, and a kernel with autogroups.
  }
}

/** On a saturated machine the daemons miss heartbeats, and reconnecting keeps it saturated. So this waits, for a limited
 * time, until the last step's work is done. Returns the idle share in percent. */
async function untilSpareCpu(): Promise<number> {
  const idleMs = () => cpus().reduce((sum, { times }) => sum + times.idle, 0) / cpus().length;
  let percent = 0;
  for (let tries = 0; tries < 40 && percent < sparePercent; tries += 1) {
    const beforeMs = idleMs();
    await delay(pollMs);
    percent = Math.round((100 * (idleMs() - beforeMs)) / pollMs);
  }
  return percent;
}
