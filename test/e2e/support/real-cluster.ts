// A cluster of real daemons on loopback addresses, created with the commands that a user has. All its files are in one
// folder, and `end` kills every process whose arguments name that folder.

import { type ChildProcess, execFile, execFileSync, spawn } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import {
  closeSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { parse, stringify } from 'yaml';
import { type ApiClient, createClient } from '../../../src/api/client/client.ts';
import { signal } from '../../../src/lab/infra/processes.ts';
import { patienceMs } from '../../machine/patience.ts';

const program = fileURLToPath(new URL('../../../bin/holdfast', import.meta.url));

/** Ends what names the folder when its input ends, as with tests that are killed themselves. */
const reaper = `cat; for process in /proc/[0-9]*; do
  [ "$process" = "/proc/$$" ] || ! grep -qsF "$0/" "$process/cmdline" || kill -9 "\${process#/proc/}"
done; rm -rf "$0"`;

export { patienceMs };

/** An `edit` for `start`, where QEMU is not the subject. */
export const withProcessGuests = (config: string): string =>
  config.replace('hypervisor:', '$&\n  driver: process');

/** An `edit` for `start`: the built-in guest writes less often, which spares every daemon that has a replica. */
export function withSlowGuests(config: string): string {
  const settings = parse(config);
  settings.hypervisor.images.counter.append += ' holdfast.interval_ms=700';
  return stringify(settings);
}

export interface Ran {
  readonly status: number;
  readonly out: string;
  readonly err: string;
}

export class RealCluster {
  /** The daemon that was started last on each host. */
  readonly daemons = new Map<string, ChildProcess>();
  readonly folder = realpathSync(mkdtempSync(join(tmpdir(), 'hf-real-')));
  readonly #reaper = spawn('sh', ['-c', reaper, this.folder], {
    detached: true,
    stdio: ['pipe', 'ignore', 'ignore'],
  });
  /** The first three numbers of its loopback addresses. */
  readonly network: string;

  constructor(network = `127.${randomInt(1, 255)}.${randomInt(0, 256)}`) {
    this.network = network;
  }

  /** Runs `holdfast` and waits for its end. */
  run(...args: string[]): Promise<Ran> {
    return new Promise((resolve) => {
      execFile(process.execPath, [program, ...args], (error, out, err) => {
        resolve({ status: error === null ? 0 : Number(error.code ?? 1), out, err });
      });
    });
  }

  /** Asks the daemon of one host; throws what went wrong. */
  async ask(host: string, ...args: string[]): Promise<string> {
    const ran = await this.run('--socket', this.socket(host), ...args);
    if (ran.status !== 0) throw new Error(`holdfast ${args.join(' ')}: ${ran.err}`);
    return ran.out;
  }

  async json<T>(host: string, ...args: string[]): Promise<T> {
    return JSON.parse(await this.ask(host, '--output', 'json', ...args)) as T;
  }

  /** For polling. The command line takes a third of a CPU second to start, so a loop around it occupies a core. */
  api(host: string): ApiClient {
    return createClient([this.socket(host)]);
  }

  #runDir(host: string): string {
    return join(this.folder, host, 'data', 'run');
  }

  socket(host: string): string {
    return join(this.#runDir(host), 'api.sock');
  }

  /** `edit` gets each host's configuration file before its daemon does. */
  async start(
    count: number,
    edit = (config: string): string => config,
    witnesses: readonly string[] = [],
  ): Promise<void> {
    const hosts = Array.from({ length: count }, (_, index) => `host-${index + 1}`);
    const [first = '', ...others] = hosts;
    await this.#make(first, edit, 'cluster', 'init', '--host', first);
    await this.boot(first);
    await Promise.all(
      others.map(async (host) => {
        const token = await this.#token();
        const kind = witnesses.includes(host) ? ['--kind', 'witness'] : [];
        await this.#make(host, edit, 'host', 'join', '--token', token, '--name', host, ...kind);
        await this.boot(host);
      }),
    );
    const client = this.api(first);
    await until('the cluster is complete', async () => {
      const complete = (await client.cluster()).hosts.filter(
        ({ state, storage }) =>
          (state === 'master' || state === 'connectedToMaster') && storage === 'reachable',
      );
      return complete.length === count;
    });
  }

  async #make(host: string, edit: (config: string) => string, ...command: string[]): Promise<void> {
    const address = `${this.network}.${host.replace('host-', '')}`;
    const made = await this.run(
      ...command,
      ...['--dir', join(this.folder, host)],
      ...['--storage-address', `${address}:7440`, '--ha-address', `${address}:7441`],
    );
    if (made.status !== 0) throw new Error(made.err);
    const file = join(this.folder, host, 'config.yaml');
    // So that no host tries first what works here.
    const config = readFileSync(file, 'utf8').replace('hypervisor:', '$&\n  accelerator: tcg');
    writeFileSync(file, edit(config));
  }

  async #token(): Promise<string> {
    return (await this.ask('host-1', 'host', 'token')).trim().split('\n').at(-1) as string;
  }

  async boot(host: string): Promise<void> {
    const daemon = this.spawn(host);
    const client = this.api(host);
    await until(`${host} answers`, () => {
      if (daemon.exitCode !== null)
        throw new Error(readFileSync(this.log(host), 'utf8').slice(-2000));
      return client.cluster().then(
        () => true,
        () => false,
      );
    });
  }

  /** Starts the daemon and does not wait for anything. */
  spawn(host: string): ChildProcess {
    const log = openSync(this.log(host), 'a');
    const config = join(this.folder, host, 'config.yaml');
    const child = spawn(process.execPath, [program, 'host', 'run', '--config', config], {
      detached: true,
      stdio: ['ignore', log, log],
    });
    closeSync(log);
    this.daemons.set(host, child);
    return child;
  }

  /** The file that all daemons of this host write to, one after the other. */
  log(host: string): string {
    return join(this.folder, `${host}.log`);
  }

  /** SIGKILL of the daemon and its keeper, so that the host seems dead. Resolves when the daemon has ended, and so writes nothing more. */
  async killDaemon(host: string): Promise<void> {
    const child = this.daemons.get(host);
    const isAlive = child !== undefined && child.exitCode === null && child.signalCode === null;
    const ended = isAlive ? once(child, 'exit') : null;
    this.#kill(join(this.folder, host, 'config.yaml'));
    await ended;
    this.killKeeper(host);
  }

  /** Tells the daemon to end, as an upgrade does, and waits until it has. Then kills its keeper. */
  async stopDaemon(host: string): Promise<void> {
    const child = this.daemons.get(host);
    if (child === undefined) throw new Error(`no daemon of ${host} was started`);
    const ended = once(child, 'exit');
    child.kill('SIGTERM');
    await ended;
    this.killKeeper(host);
  }

  keeperOf(host: string, except?: number): number | null {
    const isKeeper = (pid: number) =>
      pid !== except && argumentsOf(pid).some((it) => it.endsWith('/keeper.cjs'));
    return this.#processes(`${join(this.folder, host)}/`).find(isKeeper) ?? null;
  }

  /** The number of connections that the host's keeper has to voters. */
  keeperConnections(host: string, except?: number): number {
    const pid = this.keeperOf(host, except);
    const sockets = execFileSync('ss', ['-Htnp', 'state', 'established'], { encoding: 'utf8' });
    return sockets.split(`,pid=${pid},`).length - 1;
  }

  /** A daemon that runs starts another. */
  killKeeper(host: string): void {
    const pid = this.keeperOf(host);
    if (pid !== null) signal(pid, 'SIGKILL');
  }

  /** SIGKILL of all that runs there, as a loss of power: daemon, keeper, guards and guests. */
  cutPower(host: string): void {
    this.#kill(`${join(this.folder, host)}/`);
  }

  guestOf(host: string, vm: string): number | null {
    const run = join(this.#runDir(host), vm);
    const guests = this.#processes(run).filter((pid) =>
      /qemu-system|process-guest$/.test(argumentsOf(pid)[0] ?? ''),
    );
    return guests[0] ?? null;
  }

  /** All that guests of the VM have said on this host. */
  said(host: string, vm: string): string {
    try {
      return readFileSync(join(this.#runDir(host), vm, 'serial.log'), 'utf8');
    } catch {
      return '';
    }
  }

  /** The last number that the guest reported on this host, and how often it has booted there. */
  reports(host: string, vm: string): { wrote: number; boots: number } {
    const text = this.said(host, vm);
    const numbers = [...text.matchAll(/^holdfast: wrote (\d+)/gm)].map((match) => Number(match[1]));
    return { wrote: numbers.at(-1) ?? 0, boots: [...text.matchAll(/^holdfast: read /gm)].length };
  }

  #processes(text: string): number[] {
    return readdirSync('/proc')
      .filter((name) => /^\d+$/.test(name))
      .map(Number)
      .filter((pid) => pid !== process.pid && pid !== this.#reaper.pid)
      .filter((pid) => argumentsOf(pid).some((argument) => argument.includes(text)));
  }

  /** Returns how many processes named the text. */
  #kill(text: string): number {
    const pids = this.#processes(text);
    for (const pid of pids) {
      try {
        process.kill(pid, 'SIGKILL');
      } catch {
        // It has ended meanwhile, as a guest does with its guard.
      }
    }
    return pids.length;
  }

  async end(): Promise<void> {
    await until('every process of the cluster has ended', () => this.#kill(this.folder) === 0);
    rmSync(this.folder, { recursive: true, force: true });
    this.#reaper.stdin.end();
  }
}

function argumentsOf(pid: number): string[] {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, 'utf8').split('\0');
  } catch {
    return [];
  }
}

/** `T` stopped, `S` sleeping, ...; null if the process is gone. */
export function stateOf(pid: number): string | null {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
    return stat.slice(stat.lastIndexOf(')') + 2).split(' ')[0] as string;
  } catch {
    return null;
  }
}

/** Waits for a condition; the limit only keeps a failure from lasting for ever. */
export async function until(
  what: string,
  condition: () => Promise<boolean> | boolean,
): Promise<void> {
  for (let waitedMs = 0; !(await condition());) {
    if (waitedMs > patienceMs) throw new Error(`still not so: ${what}`);
    // Most conditions ask a daemon, and take CPU time from what they wait for.
    const pauseMs = waitedMs < 1000 ? 50 : 150;
    await sleep(pauseMs);
    waitedMs += pauseMs;
  }
}
