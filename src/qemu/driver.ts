// The guest driver for QEMU. It starts guests under their guards, and adopts those that an earlier daemon left running.
// All state of a guest is kept in its folder of the run directory and in its guard, so the daemon can be replaced while
// guests run.

import { mkdir } from 'node:fs/promises';
import { availableParallelism, totalmem } from 'node:os';
import { resolve } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { flagsToSynthesize } from '../model/cpu/cpu.ts';
import { asHoldfastError, HoldfastError } from '../model/errors.ts';
import {
  defaultCapacityBytes,
  type Footprint,
  footprintOf,
  hasRoom,
  less,
  roomOf,
  shortageOf,
} from '../model/ha/footprint.ts';
import { type HostId, type VmId } from '../model/ids.ts';
import { roundSize } from '../model/quantities.ts';
import type { HostCapabilities } from '../model/vm/capabilities.ts';
import type { PathIdentity } from '../model/vm/path-identity.ts';
import type { RuleCounts } from '../model/vm/port-rules.ts';
import { type Clock } from '../ports/clock.ts';
import type { Guest, GuestDriver, GuestLaunch, PathLock, ServedDisk } from '../ports/guests.ts';
import { type LayerFormat, layersOfDisks } from '../ports/hypervisor/disk-layers.ts';
import type { IncomingRequest, MachineState } from '../ports/hypervisor/migration.ts';
import type { Passthrough } from '../ports/hypervisor/passthrough.ts';
import { targetFiles } from './block-copy/target-files.ts';
import { GuestCgroups, guestsFolderOf } from './cgroups/guest-cgroups.ts';
import type { BootImage } from './command-line.ts';
import { locksAtStart } from './disk-locks.ts';
import { QemuGuest } from './guest/guest.ts';
import { GuestTable, type GuestTableOptions } from './guest/guest-table.ts';
import { recoverGuests } from './guest/recovery.ts';
import { launchGuest, prepareFiles, refusal } from './guest/start.ts';
import { unusablePath } from './guest/start-error.ts';
import type { GuestMachine } from './guest-machine.ts';
import { readHugepagePools } from './hugepages.ts';
import { type MachineLaunch, servedObjects } from './machine-launch.ts';
import { incomingLaunch, layerNamesOf, readMachineState } from './migration/machine-state.ts';
import { withDevices } from './passthrough/start-attempts.ts';
import { pathHead } from './path-head.ts';
import { pathIdentity } from './path-identity.ts';
import type { PathKind } from './path-kind.ts';
import { testLock } from './path-lock.ts';
import { PathProbes } from './path-probes.ts';
import { QemuMachine, type QemuMachineOptions } from './qemu-machine.ts';
import { isPlainWord, type RunFiles, runFiles, socketPathProblem } from './run-files.ts';
import type { MemoryLoader } from './saved-memory/memory-transfers.ts';

export interface GuestDriverOptions extends GuestTableOptions {
  readonly bootImages: Readonly<Record<string, BootImage>>;
  /** What guests may use of this machine. Default: all processors and nine tenths of the ordinary memory. */
  readonly capacity?: { readonly cpus?: number; readonly memoryBytes?: number };
  /** Where Linux lists the pools of huge pages. */
  readonly hugepagesDir?: string;
}

export type QemuDriverOptions = GuestDriverOptions & QemuMachineOptions;

const savedMemoryTimeoutMs = 20_000;
/** Processors and memory can be hot-plugged, but counting them reads files, and each heartbeat asks. */
const capacityKeptMs = 10_000;

export async function createQemuDriver(options: QemuDriverOptions): Promise<GuestDriver> {
  await mkdir(options.runDir, { recursive: true, mode: 0o700 });
  const machine = await QemuMachine.open({ ...options, log: options.log.child('qemu') });
  const folder = guestsFolderOf(process.pid);
  const cgroups = folder === null ? {} : { cgroups: new GuestCgroups(folder) };
  return createGuestDriver({ ...options, ...cgroups }, machine);
}

export async function createGuestDriver(
  options: GuestDriverOptions,
  machine: GuestMachine,
): Promise<GuestDriver> {
  const runDir = resolve(options.runDir);
  await mkdir(runDir, { recursive: true, mode: 0o700 });
  return new QemuDriver({ ...options, runDir, log: options.log.child('qemu') }, machine);
}

class QemuDriver implements GuestDriver {
  readonly targetFiles = targetFiles;
  readonly layerFormat?: LayerFormat;
  readonly passthrough?: Passthrough;
  readonly reviewNodes?: NonNullable<GuestDriver['reviewNodes']>;
  readonly #options: GuestDriverOptions;
  readonly #machine: GuestMachine;
  readonly #clock: Clock;
  readonly #table: GuestTable;
  readonly #starting = new Map<VmId, MachineLaunch>();
  readonly #paths: PathProbes;
  #capabilities: HostCapabilities | null = null;
  #capacity = { cpus: 0, memoryBytes: 0 };
  #hugepageBytes = 0;
  #countedAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: GuestDriverOptions, machine: GuestMachine) {
    this.#options = options;
    this.#machine = machine;
    this.#clock = options.clock;
    this.#table = new GuestTable(options, machine);
    this.#paths = new PathProbes(options.clock);
    if (machine.layerFormat !== undefined) this.layerFormat = machine.layerFormat;
    if (machine.hasAgentPort) this.passthrough = this.#table.passthrough;
    const { nodes } = this.#table;
    if (machine.hasAgentPort && nodes.hasSeveralNodes)
      this.reviewNodes = () => nodes.review(this.#running());
    machine.watchNetworks?.(() => this.#running());
  }

  get accelerator(): string {
    return this.#machine.accelerator;
  }

  capabilities(): HostCapabilities {
    const ofMachine = this.#machine.capabilities?.() ?? {
      accelerator: this.accelerator,
      bridges: [],
      vlanBridges: [],
      machineTypes: [],
      cpuModels: [],
      hasRbdDriver: true,
    };
    this.capacity(); // measures the huge pages
    const hasPages = this.#hugepageBytes > 0 && this.#machine.capabilities !== undefined;
    const poolDevices = this.#table.passthrough.counts();
    const current = {
      ...ofMachine,
      ...(poolDevices && { poolDevices }),
      ...(hasPages && { hugepageBytes: this.#hugepageBytes }),
      bootImages: Object.keys(this.#options.bootImages),
    };
    if (this.#capabilities === null || !isDeepStrictEqual(current, this.#capabilities)) {
      this.#capabilities = current;
    }
    return this.#capabilities;
  }

  capacity(): { readonly cpus: number; readonly memoryBytes: number } {
    const nowMs = this.#clock.now();
    if (nowMs - this.#countedAtMs < capacityKeptMs) return this.#capacity;
    this.#countedAtMs = nowMs;
    const { capacity = {}, hugepagesDir } = this.#options;
    const pools = readHugepagePools(this.#footprint(this.#running()).hugeBytes, hugepagesDir);
    // Nothing tells whether a guest that is starting has reserved its pages yet.
    if (this.#footprint([...this.#starting.values()]).hugeBytes === 0)
      this.#hugepageBytes = pools.forGuestsBytes;
    const ordinaryBytes = Math.max(0, totalmem() - pools.allBytes);
    const { cpus = availableParallelism(), memoryBytes = defaultCapacityBytes(ordinaryBytes) } =
      capacity;
    // A configured size may be from before the pools were set aside.
    const limitBytes = pools.allBytes > 0 ? ordinaryBytes : memoryBytes;
    this.#capacity = { cpus, memoryBytes: Math.min(memoryBytes, limitBytes) };
    return this.#capacity;
  }

  async ruleCounts(): Promise<RuleCounts> {
    return this.#machine.packetFilter?.counts() ?? {};
  }

  async pathProblem(path: string): Promise<string | null> {
    const kind = await this.#paths.probe(path);
    return typeof kind === 'string' ? null : kind.problem;
  }

  async pathHead(path: string): Promise<Uint8Array | null> {
    return (await this.pathProblem(path)) === null ? pathHead(path, this.#clock) : null;
  }

  /** A read through the page cache waits for the direct writes to its file. A path that is missing is not mounted. */
  async isPathDrained(path: string): Promise<boolean> {
    const kind = await this.#paths.probe(path);
    if (typeof kind !== 'string') return kind.isUnanswered !== true;
    return (await pathHead(path, this.#clock)) !== null;
  }

  async pathLock(path: string): Promise<PathLock> {
    if (!this.#machine.hasAgentPort) return { fences: false, isHeld: false };
    // Storage that hangs gets one probe at a time, and no test.
    const kind = await this.#paths.probe(path);
    if (typeof kind !== 'string') return { fences: false, isHeld: kind.isUnanswered === true };
    const { state, fences } = await testLock(this.#options, path);
    return { fences, isHeld: state === 'held' || state === 'unanswered' };
  }

  async pathIdentity(path: string): Promise<PathIdentity | null> {
    if ((await this.pathProblem(path)) !== null) return null;
    const identity = await pathIdentity(path, this.#clock);
    // The path may have gone since it was probed.
    if (identity === null) this.#paths.forget(path);
    return identity;
  }

  async bootProblem(boot: GuestLaunch['boot']): Promise<string | null> {
    if (boot === 'disk') return null;
    const { bootImages } = this.#options;
    const image = Object.hasOwn(bootImages, boot) ? bootImages[boot] : undefined;
    if (image === undefined) {
      const known = Object.keys(bootImages).join(', ') || 'none';
      return `this host has no boot image ${boot} (it has: ${known})`;
    }
    for (const path of [image.kernel, image.initrd]) {
      const problem = path === undefined ? null : await this.pathProblem(path);
      if (problem !== null) return `boot image ${boot}: ${path}: ${problem}`;
    }
    return null;
  }

  startIncoming(launch: GuestLaunch, { source, machine }: IncomingRequest): Promise<Guest> {
    return this.#receive(launch, source, machine);
  }

  async startFromSavedMemory(launch: GuestLaunch, { name, socket }: ServedDisk): Promise<Guest> {
    const request = { from: { name, socket }, timeoutMs: savedMemoryTimeoutMs };
    const reader = await this.#table.memory.loadMemory(request);
    return this.#receive(launch, reader, reader.machine).catch((error: unknown) => {
      void reader.close();
      throw error;
    });
  }

  async #receive(
    wanted: GuestLaunch,
    source: HostId | MemoryLoader,
    state: MachineState,
  ): Promise<Guest> {
    const { host } = this.#options;
    const here = { host, accelerator: this.accelerator };
    const machine = readMachineState(state, wanted.name, here);
    const launch = { ...wanted, layers: layersOfDisks(machine.disks, wanted.layers) };
    // Snapshots are taken and merged between a save and its resume. The guest cannot tell.
    const same =
      typeof source === 'string' ? machine : { ...machine, layers: layerNamesOf(launch) };
    const hiddenCpuFeatures = (await this.#machine.surplusCpuFeatures?.(machine.facts)) ?? [];
    const guest = await this.start({
      ...incomingLaunch(launch, same, host),
      hiddenCpuFeatures,
      ...(wanted.locklessDisks && { locklessDisks: wanted.locklessDisks }),
      ...(typeof source === 'string' && { lockedBySource: machine.lockedDisks ?? [] }),
    });
    try {
      await guest.receive(source, machine);
    } catch (error) {
      await this.#table.undo(guest);
      throw asHoldfastError(error, 'guest-failed');
    }
    return guest;
  }

  async start(wanted: MachineLaunch): Promise<QemuGuest> {
    const files = runFiles(this.#options.runDir, wanted.vm);
    this.#check(wanted, files);
    // There must be no `await` between the check and this line, or two starts of the same VM could both pass the check.
    this.#starting.set(wanted.vm, wanted);
    try {
      const image = await this.#bootImage(wanted);
      const kinds = await this.#pathKinds(wanted);
      const locks = this.#machine.hasAgentPort && {
        diskLocks: await locksAtStart(this.#options, wanted),
      };
      return await withDevices(this.#table.passthrough, wanted, async (passed) => {
        const launch = this.#withHomeNodes(this.#withSyntheticFlags({ ...passed, ...locks }));
        const jailed = (await this.#machine.jailedCommand?.(launch, files, image, kinds)) ?? null;
        const command = jailed ?? {
          jailOptions: [],
          argv: await this.#machine.commandLine(launch, files, image, kinds),
        };
        const record = await prepareFiles(this.#table, launch, files, jailed !== null);
        return launchGuest(this.#table, launch, files, record, command);
      });
    } catch (error) {
      throw asHoldfastError(error, 'guest-failed');
    } finally {
      this.#starting.delete(wanted.vm);
      this.#table.passthrough.started(wanted.vm);
    }
  }

  async recover(): Promise<Guest[]> {
    const recovery = recoverGuests(this.#table, (vm) => this.#starting.has(vm));
    this.#machine.packetFilter?.adopt(recovery);
    const guests = await recovery;
    this.#table.passthrough.adopted();
    void this.#options.cgroups?.sweep((vm) => this.#starting.has(vm) || this.#table.guests.has(vm));
    this.#countedAtMs = Number.NEGATIVE_INFINITY; // their huge pages were taken for another program's
    return guests;
  }

  #withSyntheticFlags(launch: MachineLaunch): MachineLaunch {
    if (launch.hardware === undefined) return launch;
    const cpu = this.#machine.capabilities?.().cpu;
    return { ...launch, syntheticCpuFlags: flagsToSynthesize(launch.hardware, cpu) };
  }

  #withHomeNodes(launch: MachineLaunch): MachineLaunch {
    if (this.reviewNodes === undefined) return launch;
    const others = [...this.#running(), ...this.#starting.values()].filter(
      // A start that has not come this far will find this guest among the others.
      (it) => it.vm !== launch.vm && (it instanceof QemuGuest || 'homeNodes' in it),
    );
    const homed = { ...launch, homeNodes: this.#table.nodes.homesFor(launch, others) };
    this.#starting.set(launch.vm, homed);
    return homed;
  }

  /** Throws if the guest cannot be started, before anything is created. */
  #check(launch: GuestLaunch, files: RunFiles): void {
    const refuse = (reason: string): HoldfastError => refusal(launch, reason);
    if (!isPlainWord(launch.vm) || !isPlainWord(launch.name))
      throw refuse('its name or ID contains invalid characters');
    const { guardSocket, qmpSocket, heartbeatSocket, agentSocket } = files;
    const sockets = [guardSocket, qmpSocket, heartbeatSocket, agentSocket];
    const served = servedObjects(launch).map(({ socket }) => socket);
    for (const path of [...sockets, ...served]) {
      const problem = socketPathProblem(path);
      if (problem !== null) throw refuse(problem);
    }
    for (const name of Object.keys(launch.layers ?? {})) {
      if (this.layerFormat === undefined) throw refuse('a process-guest cannot have snapshots');
      // Attached later, the disk would come without its layers.
      const hasBase = launch.disks.some((disk) => disk.name === name && 'socket' in disk);
      if (!hasBase) throw refuse(`${name} has snapshots, and is not accessible`);
    }
    const known = this.#table.guests.get(launch.vm);
    if (this.#starting.has(launch.vm) || (known !== undefined && known.state !== 'exited')) {
      throw refuse('it is running on this host');
    }
    this.#checkMemory(launch);
    if (launch.deadlineMs <= this.#clock.now()) throw refuse('its deadline has passed');
  }

  /** What these guests take without QEMU's own memory, which the runner has counted. */
  #footprint(
    guests: readonly Pick<QemuGuest | GuestLaunch, 'memoryBytes' | 'settings'>[],
  ): Footprint {
    const sizings = guests.map(({ memoryBytes, settings }) => ({
      ...settings,
      pci: [], // the allocator decides, after a new scan
      cpus: 0,
      memoryBytes,
    }));
    return footprintOf(sizings, null);
  }

  #running(): QemuGuest[] {
    return [...this.#table.guests.values()].filter((guest) => guest.state !== 'exited');
  }

  #checkMemory(launch: GuestLaunch): void {
    const empty = roomOf({ ...this.capacity(), offer: this.capabilities() });
    const room = less(empty, this.#footprint([...this.#running(), ...this.#starting.values()]));
    if (hasRoom(room, this.#footprint([launch]))) return;
    const { kind, neededBytes, freeBytes } = shortageOf(room, this.#footprint([launch]));
    const text = `VM ${launch.name} needs ${roundSize(neededBytes)} of ${kind}, this host has ${roundSize(freeBytes)} free`;
    throw new HoldfastError('no-capacity', text);
  }

  async #bootImage(launch: GuestLaunch): Promise<BootImage | null> {
    const problem = await this.bootProblem(launch.boot);
    if (problem !== null) throw refusal(launch, problem);
    return this.#options.bootImages[launch.boot] ?? null;
  }

  async #pathKinds(launch: GuestLaunch): Promise<ReadonlyMap<string, PathKind>> {
    const kinds = new Map<string, PathKind>();
    for (const disk of launch.disks) {
      if (!('path' in disk)) continue;
      const kind = await this.#paths.probe(disk.path);
      if (typeof kind !== 'string')
        throw unusablePath(this.#options.host, launch, disk, kind.problem);
      kinds.set(disk.path, kind);
    }
    return kinds;
  }
}
