// The guest driver for QEMU. It starts guests under their guards, and adopts those that an earlier daemon left running.
// All state of a guest is kept in its folder of the run directory and in its guard, so the daemon can be replaced while
// guests run.

import { existsSync } from 'node:fs';
import { mkdir, readdir } from 'node:fs/promises';
import { availableParallelism, totalmem } from 'node:os';
import { resolve } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { asHoldfastError, HoldfastError } from '../model/errors.ts';
import { epoch, type HostId, type VmId, vmId } from '../model/ids.ts';
import { roundSize } from '../model/quantities.ts';
import type { HostCapabilities } from '../model/vm/capabilities.ts';
import { bootId } from '../platform/linux/boot-id.ts';
import { type Clock, pause, settlesWithin } from '../ports/clock.ts';
import type { Guest, GuestDriver, GuestLaunch, ServedDisk } from '../ports/guests.ts';
import type { LayerFormat } from '../ports/hypervisor/disk-layers.ts';
import type { IncomingRequest, MachineState } from '../ports/hypervisor/migration.ts';
import type { Log } from '../ports/log.ts';
import { targetFiles } from './block-copy/target-files.ts';
import type { BootImage } from './command-line.ts';
import { firmwareGuardOptions } from './devices/firmware.ts';
import { rbdDisksOf, removeCephFiles, writeCephFiles } from './devices/rbd.ts';
import { tapsOf } from './devices/taps.ts';
import { GuardClient, startGuard } from './guest/guard-client.ts';
import { QemuGuest } from './guest/guest.ts';
import { startError, unusablePath } from './guest/start-error.ts';
import { startTimeoutMs } from './guest/watchdog.ts';
import type { GuestCommand, GuestMachine } from './guest-machine.ts';
import { hasNoListener } from './line-socket.ts';
import { type MachineLaunch, servedObjects } from './machine-launch.ts';
import {
  incomingLaunch,
  layerNamesOf,
  readMachineState,
  startedMachine,
} from './migration/machine-state.ts';
import type { MigrationStreams } from './migration/streams.ts';
import { pathHead } from './path-head.ts';
import type { PathKind } from './path-kind.ts';
import { PathProbes } from './path-probes.ts';
import { killProcessesOf, vmsWithProcesses } from './processes.ts';
import { QemuMachine, type QemuMachineOptions } from './qemu-machine.ts';
import {
  deviceTimeout,
  guestFailed,
  isPlainWord,
  type LaunchRecord,
  type RunFiles,
  readLaunch,
  removeRunFiles,
  runFiles,
  socketPathProblem,
  tailOf,
  writeLaunch,
} from './run-files.ts';
import { SavedMemoryReader } from './saved-memory/memory-object.ts';

export interface GuestDriverOptions {
  /** This host's name, for messages. */
  readonly host: string;
  /** Holds one folder per guest. Its path must be short, because Unix sockets lie in those folders. */
  readonly runDir: string;
  /** The guard program. */
  readonly guardPath: string;
  /** `now()` must return CLOCK_BOOTTIME in ms and never run ahead of it: the guard compares deadlines with that
   * clock. */
  readonly clock: Clock;
  readonly log: Log;
  readonly bootImages: Readonly<Record<string, BootImage>>;
  /** What guests may use of this machine. Default: all processors and nine tenths of the memory. */
  readonly capacity?: { readonly cpus?: number; readonly memoryBytes?: number };
  /** Absent: guests can neither leave nor arrive by migration. */
  readonly streams?: MigrationStreams;
}

export type QemuDriverOptions = GuestDriverOptions & QemuMachineOptions;

const guardTimeoutMs = 10_000;
const savedMemoryTimeoutMs = 20_000;
const endAgainMs = 1000;
/** Time limits when the daemon starts: for a guard to answer, and for a guest that must go to end. All other guests
 * wait for this, because their leases are not renewed before it is over. */
const answersAtStartMs = 1500;
const endsAtStartMs = 300;

export async function createQemuDriver(options: QemuDriverOptions): Promise<GuestDriver> {
  await mkdir(options.runDir, { recursive: true, mode: 0o700 });
  const machine = await QemuMachine.open({ ...options, log: options.log.child('qemu') });
  return createGuestDriver(options, machine);
}

export async function createGuestDriver(
  options: GuestDriverOptions,
  machine: GuestMachine,
): Promise<GuestDriver> {
  const runDir = resolve(options.runDir);
  await mkdir(runDir, { recursive: true, mode: 0o700 });
  return new QemuDriver({ ...options, runDir, log: options.log.child('qemu') }, machine);
}

function refusal(launch: GuestLaunch, reason: string): HoldfastError {
  return guestFailed(`VM ${launch.name} cannot be started: ${reason}`);
}

class QemuDriver implements GuestDriver {
  readonly targetFiles = targetFiles;
  readonly layerFormat?: LayerFormat;
  readonly #options: GuestDriverOptions;
  readonly #machine: GuestMachine;
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #guests = new Map<VmId, QemuGuest>();
  readonly #starting = new Map<VmId, GuestLaunch>();
  /** Work on the files of ended guests that has not finished yet. */
  readonly #clearing = new Map<VmId, Promise<unknown>>();
  readonly #paths: PathProbes;
  #capabilities: HostCapabilities | null = null;

  constructor(options: GuestDriverOptions, machine: GuestMachine) {
    this.#options = options;
    this.#machine = machine;
    this.#clock = options.clock;
    this.#log = options.log;
    this.#paths = new PathProbes(options.clock);
    if (machine.layerFormat !== undefined) this.layerFormat = machine.layerFormat;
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
    const current = { ...ofMachine, bootImages: Object.keys(this.#options.bootImages) };
    if (this.#capabilities === null || !isDeepStrictEqual(current, this.#capabilities)) {
      this.#capabilities = current;
    }
    return this.#capabilities;
  }

  capacity(): { readonly cpus: number; readonly memoryBytes: number } {
    return {
      cpus: this.#options.capacity?.cpus ?? availableParallelism(),
      memoryBytes: this.#options.capacity?.memoryBytes ?? Math.floor(totalmem() * 0.9),
    };
  }

  async pathProblem(path: string): Promise<string | null> {
    const kind = await this.#paths.probe(path);
    return typeof kind === 'string' ? null : kind.problem;
  }

  async pathHead(path: string): Promise<Uint8Array | null> {
    return (await this.pathProblem(path)) === null ? pathHead(path, this.#clock) : null;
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

  async startFromSavedMemory(launch: GuestLaunch, from: ServedDisk): Promise<Guest> {
    const reader = await SavedMemoryReader.open(from, this.#clock, savedMemoryTimeoutMs);
    return this.#receive(launch, reader, reader.machine).catch((error: unknown) => {
      reader.close();
      throw error;
    });
  }

  async #receive(
    launch: GuestLaunch,
    source: HostId | SavedMemoryReader,
    state: MachineState,
  ): Promise<Guest> {
    const { host } = this.#options;
    const here = { host, accelerator: this.accelerator };
    const machine = readMachineState(state, launch.name, here);
    // Snapshots are taken and merged between a save and its resume. The guest cannot tell.
    const same =
      typeof source === 'string' ? machine : { ...machine, layers: layerNamesOf(launch) };
    const hiddenCpuFeatures = (await this.#machine.surplusCpuFeatures?.(machine.facts)) ?? [];
    const guest = await this.start({ ...incomingLaunch(launch, same, host), hiddenCpuFeatures });
    try {
      await guest.receive(source, machine);
    } catch (error) {
      await this.#undo(guest);
      throw asHoldfastError(error, 'guest-failed');
    }
    return guest;
  }

  async start(launch: MachineLaunch): Promise<QemuGuest> {
    const files = runFiles(this.#options.runDir, launch.vm);
    this.#check(launch, files);
    // There must be no `await` between the check and this line, or two starts of the same VM could both pass the check.
    this.#starting.set(launch.vm, launch);
    try {
      const image = await this.#bootImage(launch);
      const kinds = await this.#pathKinds(launch);
      const jailed = (await this.#machine.jailedCommand?.(launch, files, image, kinds)) ?? null;
      const command = jailed ?? {
        jailOptions: [],
        argv: await this.#machine.commandLine(launch, files, image, kinds),
      };
      const record = await this.#prepare(launch, files, jailed !== null);
      return await this.#launch(launch, files, record, command);
    } catch (error) {
      throw asHoldfastError(error, 'guest-failed');
    } finally {
      this.#starting.delete(launch.vm);
    }
  }

  async recover(): Promise<Guest[]> {
    const { runDir } = this.#options;
    // Most folders only hold the logs of VMs that once ran here.
    const launched = (await readdir(runDir))
      .filter((name) => isPlainWord(name) && existsSync(runFiles(runDir, vmId(name)).launch))
      .map(vmId);
    const alive = await vmsWithProcesses(runDir);
    const guests = await Promise.all(
      [...new Set([...launched, ...alive])]
        .filter((vm) => !this.#isHere(vm))
        .map((vm) => this.#recover(vm, alive.has(vm))),
    );
    return guests.filter((guest) => guest !== null);
  }

  #isHere(vm: VmId): boolean {
    return this.#starting.has(vm) || this.#guests.has(vm);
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
    const known = this.#guests.get(launch.vm);
    if (this.#starting.has(launch.vm) || (known !== undefined && known.state !== 'exited')) {
      throw refuse('it is running on this host');
    }
    this.#checkMemory(launch);
    if (launch.deadlineMs <= this.#clock.now()) throw refuse('its deadline has passed');
  }

  #checkMemory(launch: GuestLaunch): void {
    const running = [...this.#guests.values()].filter((guest) => guest.state !== 'exited');
    const others = [...running, ...this.#starting.values()];
    const used = others.reduce((sum, guest) => sum + guest.memoryBytes, 0);
    const free = this.capacity().memoryBytes - used;
    if (launch.memoryBytes <= free) return;
    throw new HoldfastError(
      'no-capacity',
      `VM ${launch.name} needs ${roundSize(launch.memoryBytes)} of memory, this host has ` +
        `${roundSize(Math.max(0, free))} free`,
    );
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

  /** Removes what an earlier guest left behind, and writes the run files. Gives up if the run directory's device
   * hangs, because another host may be able to start the VM. */
  async #prepare(launch: MachineLaunch, files: RunFiles, isJailed: boolean): Promise<LaunchRecord> {
    const { vm } = launch;
    if (this.#clearing.has(vm)) throw deviceTimeout(launch.name, files);
    const prepared = this.#clear(launch, files).then(() =>
      this.#writeFiles(launch, files, isJailed),
    );
    if (await settlesWithin(this.#clock, startTimeoutMs, prepared)) return prepared;
    this.#clearLate(
      vm,
      prepared.then(() => removeRunFiles(files)),
    );
    throw deviceTimeout(launch.name, files);
  }

  async #writeFiles(
    launch: MachineLaunch,
    files: RunFiles,
    isJailed: boolean,
  ): Promise<LaunchRecord> {
    const machine = startedMachine(launch, this.accelerator);
    const record = await writeLaunch(files, launch, tapsOf(launch, files), isJailed, machine);
    try {
      await this.#machine.prepare?.(launch, files);
      await writeCephFiles(launch, files);
    } catch (error) {
      await removeRunFiles(files).catch(() => undefined);
      throw error;
    }
    return record;
  }

  /** Blocks starts of this VM on this host until `cleared` settles: a late removal would delete the files of the next
   * guest. */
  #clearLate(vm: VmId, cleared: Promise<unknown>): void {
    this.#clearing.set(vm, cleared);
    const done = () => void this.#clearing.delete(vm);
    cleared.then(done, done);
  }

  /** Removes what an earlier guest of the VM left behind. Throws if that guest has not ended. */
  async #clear(launch: GuestLaunch, files: RunFiles): Promise<void> {
    await this.#guests.get(launch.vm)?.kill();
    // No folder means that no process is left: if an earlier daemon left one without a folder, this daemon ended it
    // when it started. Searching all processes again would take longer than everything else here.
    if (!existsSync(files.dir)) return;
    let guard: GuardClient;
    try {
      guard = await this.#connectGuard(files);
    } catch (error) {
      if (!hasNoListener(error)) throw error;
      if (!(await killProcessesOf(files, this.#clock))) {
        throw guestFailed(`VM ${launch.name}: processes of an earlier start do not exit`);
      }
      await removeRunFiles(files);
      return;
    }
    try {
      const { state } = await guard.status();
      if (state !== 'exited')
        throw guestFailed(`VM ${launch.name} is ${state} on this host already`);
      await guard.release();
    } finally {
      guard.close();
    }
  }

  #connectGuard(files: RunFiles, timeoutMs = guardTimeoutMs): Promise<GuardClient> {
    const options = { clock: this.#clock, timeoutMs };
    const nothing = { pausedByDeadline() {}, exited() {}, closed() {} };
    return GuardClient.connect(files.guardSocket, options, nothing);
  }

  async #launch(
    launch: GuestLaunch,
    files: RunFiles,
    record: LaunchRecord,
    command: GuestCommand,
  ): Promise<QemuGuest> {
    const guest = this.#guestOf(launch, files, record);
    let tooLong: HoldfastError | null = null;
    const timer = this.#clock.after(startTimeoutMs, () => {
      tooLong = guestFailed(`VM ${launch.name}: QEMU did not respond within ${startTimeoutMs} ms`);
      void guest.kill().catch(() => {});
    });
    try {
      await startGuard({
        guardPath: this.#options.guardPath,
        socket: files.guardSocket,
        vm: launch.vm,
        name: launch.name,
        epoch: launch.epoch,
        deadlineMs: launch.deadlineMs,
        log: files.guestLog,
        cwd: files.dir,
        jailOptions: command.jailOptions,
        firmwareOptions: firmwareGuardOptions(launch, files, record.jail !== undefined),
        command: [this.#machine.program, ...command.argv],
      }).ready;
      const nowMs = this.#clock.now();
      const status = await guest.connectGuard();
      if (nowMs >= status.nowMs + 1) {
        throw guestFailed(`this host's clock is ${nowMs - status.nowMs} ms ahead of the guard's`);
      }
      await guest.waitUntilUp();
      if (rbdDisksOf(launch).length > 0) {
        // Its Ceph clients would connect later, and nobody would know that they have to be fenced.
        if (!guest.hasResponded)
          throw refusal(launch, 'it was paused before it had opened its images');
        removeCephFiles(files).catch(() => undefined);
      }
    } catch (error) {
      await this.#undo(guest);
      const cause = tooLong ?? error;
      const said = await tailOf(files.guestLog, this.#clock, record.logOffset).catch(() => '');
      throw startError({ host: this.#options.host, launch, files, command }, said, cause);
    } finally {
      timer.cancel();
    }
    this.#guests.set(launch.vm, guest);
    return guest;
  }

  /** Ends the guest of a failed start, however long that takes: the caller gives the VM's lock back as soon as it
   * learns of the failure. */
  async #undo(guest: Guest): Promise<void> {
    for (;;) {
      try {
        await guest.kill();
        return;
      } catch (error) {
        const fields = { vm: guest.vm, error: String(error) };
        this.#log.error('cannot kill a guest whose start failed; will retry', fields);
        await pause(this.#clock, endAgainMs);
      }
    }
  }

  #guestOf(
    identity: Pick<GuestLaunch, 'vm' | 'name' | 'epoch'>,
    files: RunFiles,
    launch: LaunchRecord | null,
  ): QemuGuest {
    return new QemuGuest(identity, {
      host: this.#options.host,
      files,
      guardPath: this.#options.guardPath,
      clock: this.#clock,
      log: this.#log,
      launch,
      machine: this.#machine,
      streams: this.#options.streams,
      gone: (guest, clearing) => {
        if (this.#guests.get(guest.vm) === guest) this.#guests.delete(guest.vm);
        if (clearing !== null) this.#clearLate(guest.vm, clearing);
      },
    });
  }

  async #recover(vm: VmId, hasProcesses: boolean): Promise<Guest | null> {
    const files = runFiles(this.#options.runDir, vm);
    const record = await readLaunch(files);
    if (record?.migration === 'incoming') {
      // Its processors have never run, so no lock has to be kept until it has ended.
      this.#log.info('killing a guest whose incoming migration or start was interrupted', { vm });
      const slowToEnd = await this.#clearAway(vm, files, record, hasProcesses);
      // Nobody adopts it, so nobody else would remove its files and free its place.
      if (slowToEnd !== null) void this.#undo(slowToEnd);
      return null;
    }
    let probe: GuardClient | null = null;
    try {
      probe = await this.#connectGuard(files, answersAtStartMs);
      const { name, epoch: number } = await probe.status();
      // The guard itself says who its guest is; the launch record only adds what a guard does not know.
      const guest = this.#guestOf({ vm, name, epoch: epoch(number) }, files, record);
      guest.adopt();
      await guest.connectGuard();
      await guest.pauseIfInterrupted(endsAtStartMs);
      this.#guests.set(vm, guest);
      return guest;
    } catch (error) {
      // A guard that does not respond cannot be trusted to fence, whatever the reason. Its guest must not keep running,
      // and the VM must not count as stopped until the guest is certainly gone.
      if (record !== null) {
        this.#log.warn('killing a guest that has no working guard', { vm, error: String(error) });
      }
      return this.#clearAway(vm, files, record, hasProcesses);
    } finally {
      probe?.close();
    }
  }

  /** Ends what is left of a guest that has no working guard. Returns null if nothing is left of it, else the guest,
   * which is still ending. */
  async #clearAway(
    vm: VmId,
    files: RunFiles,
    record: LaunchRecord | null,
    hasProcesses: boolean,
  ): Promise<Guest | null> {
    const timeoutMs = record === null ? undefined : endsAtStartMs;
    const isOfEarlierBoot = record?.boot !== undefined && record.boot !== bootId();
    const ended = isOfEarlierBoot
      ? Promise.resolve(true)
      : killProcessesOf(files, this.#clock, hasProcesses, timeoutMs);
    const problem = await ended.then((isOver) => (isOver ? null : 'they do not exit'), String);
    if (record === null) {
      if (problem === null) return null;
      // The launch record is lost, so nobody can tell which lock must be kept until these processes have ended.
      const text = `The processes of VM ${vm} have lost ${files.dir} and cannot be killed (${problem})`;
      throw new HoldfastError('guest-failed', `${text}; kill them, then start the daemon again`);
    }
    if (problem === null) {
      // Leftover files do no harm: the guest has ended, and whoever finds the files will notice that.
      const cleared = removeRunFiles(files).catch((error: unknown) => {
        const fields = { vm, error: String(error) };
        this.#log.warn('cannot remove the run files of a stopped guest', fields);
      });
      if (!(await settlesWithin(this.#clock, endsAtStartMs, cleared))) this.#clearLate(vm, cleared);
      return null;
    }
    const guest = this.#guestOf({ vm, name: record.name, epoch: record.epoch }, files, record);
    this.#guests.set(vm, guest);
    guest.killUntilGone();
    return guest;
  }
}
