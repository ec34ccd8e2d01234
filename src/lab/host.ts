// One host of a lab: a folder, a network namespace, and a daemon that can be killed, frozen and restarted.
//
// A crash here differs from a real power cut. The kernel keeps running, so its clocks do not restart, and unsynced data
// is lost only if the host has its own device (infra/devices.ts). The host's links are taken down first, so that it
// falls silent: otherwise the kernel would close the killed processes' connections, and the other hosts would notice.

import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { parse, stringify } from 'yaml';
import { type ApiClient, createClient } from '../api/client/client.ts';
import { defaultPorts } from '../model/address.ts';
import { runRecordName } from '../model/monitoring/crashes.ts';
import type { Network, ScenarioDevice, ScenarioHost } from '../scenario/scenario.ts';
import { changeConfig, type HostSettings } from './infra/config-file.ts';
import { LabDevice } from './infra/devices.ts';
import { GuestControl } from './infra/guest-control.ts';
import {
  addressOf,
  besideHosts,
  inHost,
  inodeOf,
  type LabNetwork,
  namespaceOf,
  processesIn,
  setLinks,
} from './infra/namespaces.ts';
import { killAll, lastLine, readArguments, signal } from './infra/processes.ts';
import { holdfast, run, spawnDaemon } from './program.ts';

/** Short, because a frozen daemon does not answer. */
const questionTimeoutMs = 2000;
const endTimeoutMs = 5000;

export interface HostOptions {
  readonly lab: string;
  readonly labFolder: string;
  readonly index: number;
  readonly host: ScenarioHost;
  readonly networks: readonly LabNetwork[];
  /** Absent: its keeper is killed whenever its daemon is stopped or frozen, so that the host seems dead. */
  readonly sparesKeeper?: true | undefined;
  /** Absent: the built program. */
  readonly program?: string | undefined;
}

/** The part of the configuration that `cluster init` and `host join` write for the built-in guest
 * (cli/shell/built-in-guest.ts). */
interface BuiltInGuest {
  readonly hypervisor: { readonly images: { readonly counter: { append: string } } };
}

export class LabHost {
  readonly name: string;
  readonly folder: string;
  readonly configFile: string;
  readonly runDir: string;
  readonly socket: string;
  /** The log of all its daemons, one after the other. */
  readonly log: string;
  readonly inode: number;
  readonly client: ApiClient;
  readonly control: GuestControl;
  /** Whether the daemon is frozen; then it is not asked anything. */
  isFrozen = false;
  /** The program of its next daemon. Another one here is an upgrade or a rollback. */
  program: string;
  readonly #options: HostOptions;
  /** Devices with a file system of their own, which steps can break. */
  readonly #devices = new Map<string, LabDevice>();
  #isPowered = true;
  #daemon: number | null = null;
  #shutdown: { outcome: 'off' | 'reboot' } | null = null;
  /** Daemons that were meant to end. */
  readonly #ended = new Set<number>();

  constructor(options: HostOptions) {
    const { lab, labFolder, host } = options;
    this.#options = options;
    this.name = host.name;
    this.program = options.program ?? holdfast;
    this.folder = join(labFolder, host.name);
    this.configFile = join(this.folder, 'config.yaml');
    this.runDir = join(this.folder, 'run');
    this.socket = join(this.runDir, 'api.sock');
    this.log = join(labFolder, `${host.name}.log`);
    this.client = createClient([this.socket], { questionTimeoutMs });
    this.control = new GuestControl(this.folder);
    const inode = inodeOf(namespaceOf(lab, host.name));
    if (inode === null) throw new Error(`there is no network namespace of ${host.name}`);
    this.inode = inode;
  }

  /** Makes the host's folder with the commands that a user has. `token` is that of the cluster to join, or null to
   * make one. */
  async make(settings: HostSettings, token: string | null): Promise<void> {
    const { lab, host, index, networks } = this.#options;
    const network = (name: Network): string =>
      `${addressOf(networks.includes(name) ? name : 'storage', index)}:${defaultPorts[name]}`;
    const command =
      token === null
        ? ['cluster', 'init', '--name', 'lab', '--host', host.name]
        : ['host', 'join', '--token-file', '-', '--name', host.name, '--kind', host.kind];
    await run(
      [
        ...inHost(lab, host.name),
        ...[process.execPath, this.program, ...command, '--dir', this.folder],
        ...['--storage-address', network('storage'), '--ha-address', network('ha')],
        ...(host.site === null ? [] : ['--site', host.site]),
      ],
      token ?? '',
    );
    this.configure({ runDir: 'run', api: { socket: 'run/api.sock' }, ...settings });
    mkdirSync(this.runDir, { recursive: true, mode: 0o700 });
    // In memory, as `/run` is: each start of a guest makes a dozen files there, which would take time on a disk.
    await run(['mount', '-t', 'tmpfs', '-o', 'mode=0700', 'holdfast-lab', this.runDir]);
    writeFileSync(join(this.folder, 'context.yaml'), stringify({ sockets: [this.socket] }));
  }

  configure(settings: HostSettings): void {
    changeConfig(this.configFile, settings);
  }

  /** Adds a word to the kernel line of the host's built-in guests. Call it before its daemon runs for the first time. */
  appendToGuests(word: string): void {
    const config = parse(readFileSync(this.configFile, 'utf8')) as BuiltInGuest;
    config.hypervisor.images.counter.append += ` ${word}`;
    writeFileSync(this.configFile, stringify(config));
  }

  /** Gives the host's main device a file system of its own. Call it before its daemon runs for the first time. */
  async ownMainDevice(canBeSlow: boolean): Promise<void> {
    await this.#install(mainDevice, join(this.folder, 'data', 'store'), mainDevice, canBeSlow);
  }

  /** Adds a data device, as an operator does. */
  async addDevice(wanted: ScenarioDevice, canBeSlow: boolean): Promise<void> {
    const { name } = wanted;
    await this.#install(name, join(this.folder, 'devices', name), `device-${name}`, canBeSlow);
    await this.#makeOurs(wanted);
  }

  async #install(name: string, place: string, images: string, canBeSlow: boolean): Promise<void> {
    const throttleIn = canBeSlow ? besideHosts(this.#options.lab) : null;
    const device = new LabDevice(place, join(this.folder, images), throttleIn);
    await device.install();
    this.#devices.set(name, device);
  }

  device(name = mainDevice): LabDevice {
    const found = this.#devices.get(name);
    if (found === undefined) throw new Error(`${this.name} has no device ${name} of its own`);
    return found;
  }

  /** All devices that have a file system of their own. */
  get devices(): readonly LabDevice[] {
    return [...this.#devices.values()];
  }

  /** Puts an empty device in the place of a further one that failed. */
  async replaceDevice(name: string): Promise<void> {
    await this.device(name).install();
    const { devices = [] } = this.#options.host;
    await this.#makeOurs(devices.find((one) => one.name === name) as ScenarioDevice);
  }

  async #makeOurs({ name, class: deviceClass, diskBytes }: ScenarioDevice): Promise<void> {
    const { lab, host } = this.#options;
    await run([
      ...inHost(lab, host.name),
      ...[process.execPath, this.program, 'host', 'add-device', this.device(name).place],
      ...['--class', deviceClass, '--capacity', String(diskBytes), '--config', this.configFile],
    ]);
  }

  /** All running processes of the host. */
  processes(): number[] {
    return processesIn(new Set([this.inode]));
  }

  get daemon(): number | null {
    return this.#daemon;
  }

  /** Starts the host's daemon; `onExit` is called if it exits unexpectedly. */
  startDaemon(onExit: (why: string) => void): void {
    const { lab, host } = this.#options;
    const daemon = [process.execPath, this.program, 'host', 'run', '--config', this.configFile];
    const child = spawnDaemon([...inHost(lab, host.name), ...daemon], this.log, this.folder);
    this.#daemon = child.pid ?? null;
    this.isFrozen = false;
    const onEnd = (why: string): void => {
      if (this.#daemon === child.pid) this.#daemon = null;
      if (!this.#ended.has(child.pid ?? 0)) onExit(`${why}; ${lastLine(this.log)}`);
    };
    child.once('error', (error) => onEnd(error.message));
    child.once('exit', (code, name) => onEnd(name ?? `exit status ${code}`));
  }

  keepers(): number[] {
    const isKeeper = (pid: number) => readArguments(pid).some((it) => it.endsWith('/keeper.cjs'));
    return this.processes().filter(isKeeper);
  }

  killKeeper(): void {
    for (const pid of this.keepers()) signal(pid, 'SIGKILL');
  }

  #daemonFellSilent(): void {
    if (this.#options.sparesKeeper !== true) this.killKeeper();
  }

  /** Kills the daemon with SIGKILL, and leaves the guests alone. */
  stopDaemon(): void {
    if (this.#daemon === null) return;
    this.#ended.add(this.#daemon);
    signal(this.#daemon, 'SIGKILL');
    this.#daemonFellSilent();
    this.#daemon = null;
    this.isFrozen = false;
  }

  /** Sends SIGTERM to the daemon, then SIGKILL if it does not end in time. Returns whether another one is to be
   * started. */
  async endDaemon(): Promise<boolean> {
    const told = this.#daemon;
    if (told === null) return false;
    this.#ended.add(told);
    signal(told, 'SIGTERM');
    const giveUpAtMs = Date.now() + endTimeoutMs;
    while (this.#daemon === told) {
      if (Date.now() > giveUpAtMs) this.stopDaemon();
      await delay(2);
    }
    if (this.#daemon === null) this.#daemonFellSilent();
    return this.#isPowered && this.#daemon === null;
  }

  freeze(): void {
    if (this.#daemon === null) return;
    this.isFrozen = true;
    signal(this.#daemon, 'SIGSTOP');
    this.#daemonFellSilent();
  }

  thaw(): void {
    if (this.#daemon === null || !this.isFrozen) return;
    this.isFrozen = false;
    signal(this.#daemon, 'SIGCONT');
  }

  /** As the operating system does: drains the host, stops the daemon, and powers off. `interrupted`: it has crashed
   * meanwhile, or was not running. */
  async shutDown(onError: (message: string) => void): Promise<'off' | 'reboot' | 'interrupted'> {
    if (!this.#isPowered || this.#shutdown !== null) return 'interrupted';
    const shutdown = { outcome: 'off' as 'off' | 'reboot' };
    this.#shutdown = shutdown;
    await this.client
      .call('POST /v1/host/shutdown')
      .catch((error: Error) => onError(error.message));
    if (this.#shutdown === shutdown) await this.endDaemon();
    if (this.#shutdown !== shutdown) return 'interrupted';
    await this.#cutPower();
    this.#shutdown = null;
    return shutdown.outcome;
  }

  /** Turns a shutdown that is under way into a reboot. False: there is none. */
  rebootAfterShutdown(): boolean {
    if (this.#shutdown !== null) this.#shutdown.outcome = 'reboot';
    return this.#shutdown !== null;
  }

  crash(): Promise<void> {
    this.#shutdown = null;
    return this.#cutPower();
  }

  /** The host falls silent, and then all of it ends without a word. */
  async #cutPower(): Promise<void> {
    const { lab, networks } = this.#options;
    this.#isPowered = false;
    await setLinks(lab, this.name, networks, false);
    if (this.#daemon !== null) this.#ended.add(this.#daemon);
    this.#daemon = null;
    this.isFrozen = false;
    await killAll(() => this.processes(), this.name, Date.now() + endTimeoutMs);
    // The next daemon has the same boot id, and would report a crash.
    rmSync(join(this.runDir, runRecordName), { force: true });
    for (const device of this.#devices.values()) await device.losePower();
  }

  /** Switches the host's power on again. */
  async powerOn(): Promise<void> {
    const { lab, networks } = this.#options;
    this.#isPowered = true;
    for (const device of this.#devices.values()) await device.getPower();
    await setLinks(lab, this.name, networks, true);
  }

  get isPowered(): boolean {
    return this.#isPowered;
  }

  /** The process of this VM's guest on this host, not that of its guard; null if there is none. */
  guestOf(vm: string): number | null {
    const guests = this.processes().filter((pid) => guestIn(readArguments(pid), [vm]) !== null);
    return guests[0] ?? null;
  }
}

/** The VM whose guest has this command line, or null. A guard is not a guest. */
export function guestIn(args: readonly string[], vms: readonly string[]): string | null {
  const program = (args[0] ?? '').split('/').at(-1) ?? '';
  if (!guestPrograms.test(program)) return null;
  return vms.find((vm) => args.some((arg) => arg.includes(vm))) ?? null;
}

/** A name that no device in a scenario can have. */
const mainDevice = '.main';
const guestPrograms = /^(qemu-system-|process-guest(-rbd)?$)/;
