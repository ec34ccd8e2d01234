// The demo's cluster: one folder, one address and one real daemon per host. The first host creates the cluster and the
// others join with tokens, using the same commands as on real machines.

import { mkdir, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { stringify } from 'yaml';
import { type ApiClient, createClient } from '../../api/client/client.ts';
import { readConfig } from '../../daemon/config.ts';
import { changeConfig } from '../../lab/infra/config-file.ts';
import { lastLine } from '../../lab/infra/processes.ts';
import { holdfast, run, spawnDaemon } from '../../lab/program.ts';
import { waitForCluster, waitUntil } from '../../lab/waiting.ts';
import { defaultPorts } from '../../model/address.ts';
import { HoldfastError } from '../../model/errors.ts';
import type { DemoNetwork } from './network.ts';
import type { Reporter } from './reporter.ts';

const startTimeoutMs = 60_000;

export interface DemoHost {
  readonly name: string;
  readonly folder: string;
  readonly configFile: string;
  readonly runDir: string;
  readonly socket: string;
  readonly daemon: number;
}

export interface DemoCluster {
  readonly hosts: readonly DemoHost[];
  /** A client that asks whichever host answers. */
  readonly client: ApiClient;
  readonly accelerator: string;
}

export interface ClusterOptions {
  readonly folder: string;
  readonly hosts: number;
  readonly network: DemoNetwork;
  /** Where a browser reaches each host, if not at its address. */
  readonly urls: readonly string[];
  readonly reporter: Reporter;
  readonly signal: AbortSignal;
  /** Called when a daemon ends by itself. */
  readonly onDaemonExit: (host: string, why: string) => void;
}

/** Paths of the hosts' sockets, which need not exist yet. */
export function socketsOf(folder: string, hosts: number): string[] {
  return hostNames(hosts).map((name) => join(folder, name, 'run', 'api.sock'));
}

export async function startCluster(options: ClusterOptions): Promise<DemoCluster> {
  const { network, reporter, signal } = options;
  const hosts: DemoHost[] = [];
  let accelerator = 'auto';
  for (const [index, name] of hostNames(options.hosts).entries()) {
    signal.throwIfAborted();
    const address = network.hostAddress(index);
    const [first] = hosts;
    const token = first === undefined ? null : await createClient([first.socket]).createToken();
    const configFile = await makeHost(options, name, address, token);
    // An earlier host has found out which accelerator works, so this one need not.
    changeConfig(configFile, { hypervisor: { accelerator } });
    const url = options.urls[index];
    if (url !== undefined) changeConfig(configFile, { api: { url } });
    const started = await startHost(configFile, options);
    hosts.push(started);
    accelerator = (await createClient([started.socket]).cluster()).accelerator;
    reporter.say(`started ${name} on ${address}`);
  }
  const client = createClient(hosts.map((host) => host.socket));
  const clients = hosts.map(({ name, socket }) => ({ name, client: createClient([socket]) }));
  await waitForCluster(clients, { timeoutMs: startTimeoutMs, signal });
  const { master } = await client.cluster();
  reporter.say(`the cluster is up; ${master} is master, guests run with ${accelerator}`);
  return { hosts, client, accelerator };
}

export const hostNames = (count: number): string[] =>
  Array.from({ length: count }, (_, index) => `host-${index + 1}`);

/** Makes a new cluster, or joins the token's. Returns the host's configuration file. */
async function makeHost(
  { folder, network, signal }: ClusterOptions,
  name: string,
  address: string,
  token: string | null,
): Promise<string> {
  const dir = join(folder, name);
  const command =
    token === null
      ? ['cluster', 'init', '--name', 'demo', '--host', name]
      : ['host', 'join', '--token-file', '-', '--name', name];
  signal.throwIfAborted();
  await run(
    [
      ...[...network.onHost(name), process.execPath, holdfast, ...command, '--dir', dir],
      ...['--storage-address', `${address}:${defaultPorts.storage}`],
      ...['--ha-address', `${address}:${defaultPorts.ha}`],
    ],
    token ?? '',
  );
  const configFile = join(dir, 'config.yaml');
  const socket = 'run/api.sock';
  changeConfig(configFile, { runDir: 'run', api: { socket } });
  await writeFile(join(dir, 'context.yaml'), stringify({ sockets: [socket] }));
  return configFile;
}

async function startHost(
  configFile: string,
  { network, signal, onDaemonExit }: ClusterOptions,
): Promise<DemoHost> {
  const folder = dirname(configFile);
  const config = await readConfig(configFile);
  await mkdir(config.runDir, { recursive: true, mode: 0o700 });
  const logFile = join(folder, 'daemon.log');
  signal.throwIfAborted();
  const daemon = [process.execPath, holdfast, 'host', 'run', '--config', configFile];
  const child = spawnDaemon([...network.onHost(config.name), ...daemon], logFile, folder);
  let ended: string | null = null;
  child.once('error', (error) => (ended = error.message));
  child.once('exit', (code, name) => {
    ended = name === null ? `exit status ${code}` : `signal ${name}`;
    onDaemonExit(config.name, `${ended}; ${lastLine(logFile)}`);
  });
  const client = createClient([config.api.socket], { questionTimeoutMs: 2000 });
  await waitUntil(
    `waiting for ${config.name} to respond`,
    async () => {
      if (ended !== null) {
        const why = `${ended}; ${lastLine(logFile)}`;
        throw new HoldfastError('unreachable', `The daemon of ${config.name} exited: ${why}`);
      }
      await client.cluster();
      return null;
    },
    { timeoutMs: startTimeoutMs, signal },
  );
  if (child.pid === undefined) throw new Error('the daemon could not be started');
  const { name, runDir, api } = config;
  return { name, folder, configFile, runDir, socket: api.socket, daemon: child.pid };
}
