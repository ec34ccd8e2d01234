// A scenario's cluster on this machine: namespaces, hosts and daemons, set up with the same commands as in production.
// The first full host creates the cluster, and the others join with tokens.

import { type ApiClient, createClient } from '../api/client/client.ts';
import { scenarioCeph } from '../scenario/cluster.ts';
import { defaultHost } from '../scenario/defaults.ts';
import { optionKey } from '../scenario/option-keys.ts';
import type { Scenario, ScenarioHost, Step } from '../scenario/scenario.ts';
import { LabCeph } from './ceph/lab-ceph.ts';
import { LabHost } from './host.ts';
import type { HostSettings } from './infra/config-file.ts';
import { makeGuestNetwork } from './infra/guest-network.ts';
import { LinkFaults } from './infra/link-faults.ts';
import { inHost, type LabNetwork, makeNamespaces } from './infra/namespaces.ts';
import { relayHttps } from './infra/relay.ts';
import type { LabRecord } from './labs.ts';
import { run } from './program.ts';
import { waitForCluster, waitUntil } from './waiting.ts';

const upWithinMs = 90_000;

export interface ClusterOptions {
  readonly lab: LabRecord;
  readonly scenario: Scenario;
  /** How long guests pause between two numbers that they write; null for their default. */
  readonly guestIntervalMs: number | null;
  /** Added to the kernel line of the built-in guests. */
  readonly guestArguments?: readonly string[];
  /** Whether the hosts get a bridge for guests (guest-network.ts). */
  readonly guestNetwork?: boolean;
  /** Whether remote access is on, and a browser on this machine can reach the hosts (relay.ts). */
  readonly ui?: boolean;
  /** Absent: the first host finds out which one works. */
  readonly accelerator?: string;
  /** Added to the configuration of each host. */
  readonly settings?: HostSettings;
  /** The program that makes the hosts and runs their daemons, such as an earlier release. Absent: the built one. */
  readonly program?: string | undefined;
  readonly signal: AbortSignal;
  readonly say: (text: string) => void;
  /** Called when a daemon exits unexpectedly. */
  readonly onDaemonExit: (host: string, why: string) => void;
}

/** What the command that makes a lab decides. */
export type LabSetup = Omit<ClusterOptions, 'onDaemonExit'>;

export class LabCluster {
  readonly lab: LabRecord;
  readonly scenario: Scenario;
  readonly hosts: readonly LabHost[];
  readonly linkFaults: LinkFaults;
  /** Null unless the scenario has `backend: ceph`. */
  readonly ceph: LabCeph | null;
  /** A client that asks whichever host answers. */
  readonly client: ApiClient;
  /** With `ui`: where a browser on this machine reaches each host. */
  readonly urls = new Map<string, string>();
  readonly #options: ClusterOptions;

  private constructor(options: ClusterOptions, hosts: readonly LabHost[], linkFaults: LinkFaults) {
    this.#options = options;
    this.lab = options.lab;
    this.scenario = options.scenario;
    this.hosts = hosts;
    this.linkFaults = linkFaults;
    this.ceph = options.scenario.cluster.backend === 'ceph' ? new LabCeph(options.lab) : null;
    this.client = createClient(hosts.map((host) => host.socket));
  }

  static async start(options: ClusterOptions): Promise<LabCluster> {
    const { lab, scenario, say, program } = options;
    const { cluster } = scenario;
    const names = cluster.hosts.map(({ name }) => name);
    const linkFaults = new LinkFaults(names, cluster.networks, cluster.loss);
    const networks: LabNetwork[] = [...linkFaults.networks];
    if (cluster.backend === 'ceph') networks.push('ceph');
    await makeNamespaces({ lab: lab.id, hosts: names, networks });
    if (options.guestNetwork === true) await makeGuestNetwork(lab.id, names);
    const hosts = cluster.hosts.map(
      (host, index) =>
        new LabHost({
          lab: lab.id,
          labFolder: lab.folder,
          index,
          host,
          networks,
          program,
          sparesKeeper: cluster.keepers,
        }),
    );
    const made = new LabCluster(options, hosts, linkFaults);
    await made.filter();
    say(
      `${names.length} hosts in ${lab.folder}, each with ${linkFaults.networks.join(' and ')} network`,
    );
    // Both must have settled before a failure makes the caller remove the lab.
    if (options.ui === true) {
      const urls = await relayHttps(
        lab.id,
        networks.includes('ha') ? 'ha' : 'storage',
        names.length,
      );
      for (const [index, name] of names.entries()) made.urls.set(name, urls[index] as string);
    }
    const started = await Promise.allSettled([made.#bringUp(), made.#startCeph()]);
    for (const one of started) if (one.status === 'rejected') throw one.reason;
    // `cluster init` has turned it on, and a scenario has it only if it asks.
    if (cluster.networks === 'separate' && cluster.secondPath !== true)
      await made.client.call('PUT /v1/ha/second-path', { body: { enabled: false } });
    await made.ceph?.addTo(made.client, scenarioCeph.storage, options.signal);
    if (options.ui === true)
      await made.client.call('PUT /v1/cluster/remote-access', { body: { enabled: true } });
    return made;
  }

  host(name: string): LabHost {
    const found = this.hosts.find((host) => host.name === name);
    if (found === undefined) throw new Error(`there is no host ${name}`);
    return found;
  }

  startDaemon(host: LabHost): void {
    host.startDaemon((why) => this.#options.onDaemonExit(host.name, why));
  }

  /** Applies `linkFaults` to the networks. */
  async filter(): Promise<void> {
    const { id } = this.lab;
    const apply = (host: LabHost) =>
      run([...inHost(id, host.name), 'nft', '-f', '-'], this.linkFaults.rules(host.name));
    await Promise.all(this.hosts.map(apply));
  }

  async #startCeph(): Promise<void> {
    if (this.ceph === null) return;
    await this.ceph.start();
    this.#options.say(`Ceph is up; ${this.ceph.conf} and ${this.ceph.keyring} lead to it`);
  }

  async #bringUp(): Promise<void> {
    const { signal, say, scenario } = this.#options;
    const specOf = (host: LabHost) =>
      scenario.cluster.hosts.find(({ name }) => name === host.name) as ScenarioHost;
    const first = this.hosts.find((host) => specOf(host).kind === 'full');
    if (first === undefined) throw new Error('a cluster needs a host that is not a witness');
    const given = this.#options.accelerator ?? null;
    await this.#make(first, settingsOf(scenario, specOf(first), given), null);
    await this.#devices(first);
    await this.#boot(first);
    signal.throwIfAborted();
    const client = createClient([first.socket], { questionTimeoutMs: upWithinMs });
    const { accelerator } = await client.cluster();
    await Promise.all(
      this.hosts.map(async (host) => {
        if (host === first) return;
        const token = await client.createToken();
        await this.#make(host, settingsOf(scenario, specOf(host), accelerator), token);
        await this.#devices(host);
        await this.#boot(host);
      }),
    );
    first.configure(settingsOf(scenario, specOf(first), accelerator));
    await waitForCluster(this.hosts, { timeoutMs: upWithinMs, signal });
    say(`the cluster is up; guests run with ${accelerator}`);
  }

  async #make(host: LabHost, settings: HostSettings, token: string | null): Promise<void> {
    await host.make(settings, token);
    if (this.#options.settings !== undefined) host.configure(this.#options.settings);
    const url = this.urls.get(host.name);
    if (url !== undefined) host.configure({ api: { url } });
    const { guestIntervalMs, guestArguments = [] } = this.#options;
    for (const word of guestArguments) host.appendToGuests(word);
    if (guestIntervalMs !== null) host.appendToGuests(`holdfast.interval_ms=${guestIntervalMs}`);
    if (this.scenario.steps.some(({ kind }) => kind === 'setLoad' || kind === 'failStart')) {
      host.appendToGuests(host.control.enable());
    }
  }

  /** Makes the host's further devices, and a file system of its own for the main device if a step needs that. */
  async #devices(host: LabHost): Promise<void> {
    const { cluster, steps } = this.scenario;
    const own = steps.filter((step) => affectsMainDevice(step, host.name));
    if (own.length > 0) {
      await host.ownMainDevice(isSlowed(own)).catch((error: Error) => {
        if (own.some(({ kind }) => kind !== 'crash')) throw error;
        this.#options.say(`crashes of ${host.name} will not lose unsynced data: ${error.message}`);
      });
    }
    const spec = cluster.hosts.find(({ name }) => name === host.name);
    for (const device of spec?.devices ?? []) {
      const its = steps.filter(
        (step) => 'device' in step && step.device === device.name && step.host === host.name,
      );
      await host.addDevice(device, isSlowed(its));
    }
  }

  async #boot(host: LabHost): Promise<void> {
    const { signal } = this.#options;
    signal.throwIfAborted();
    this.startDaemon(host);
    const answers = async (): Promise<null> => {
      await host.client.cluster();
      return null;
    };
    await waitUntil(`waiting for ${host.name} to respond`, answers, {
      timeoutMs: upWithinMs,
      signal,
    });
  }
}

const isSlowed = (steps: readonly Step[]): boolean => steps.some(({ kind }) => kind === 'slowDisk');

function affectsMainDevice(step: Step, host: string): boolean {
  switch (step.kind) {
    case 'crash':
      return step.host === host;
    case 'slowDisk':
    case 'fillDisk':
    case 'freeDisk':
    case 'failDisk':
    case 'repairDisk':
      return step.host === host && step.device === undefined;
    default:
      return false;
  }
}

/** `accelerator` is what the first host has found out, so that the others need not. */
function settingsOf(
  { cluster }: Scenario,
  host: ScenarioHost,
  accelerator: string | null,
): HostSettings {
  const timings = Object.entries(cluster.options).map(([name, ms]) => [optionKey(name), `${ms}ms`]);
  return {
    capacity: {
      cpus: host.cpus,
      memory: `${host.memoryBytes}B`,
      ...(host.diskBytes === defaultHost.diskBytes ? {} : { disk: `${host.diskBytes}B` }),
      ...(host.diskClass === undefined ? {} : { diskClass: host.diskClass }),
    },
    timings: Object.fromEntries(timings),
    log: { level: 'debug' },
    hypervisor:
      cluster.guest === 'process'
        ? { driver: 'process' }
        : accelerator === null
          ? {}
          : { accelerator },
  };
}
