// A simulated machine: its clock, its disks, its guests under their guards, and a daemon. The daemon can be killed,
// frozen and restarted on its own, and dies with everything else on a power loss.

import { type Host } from '../../host/create-host.ts';
import type { Member } from '../../host/members.ts';
import type { HostOptions, HostParts } from '../../host/options.ts';
import { basicCpuModels } from '../../model/cpu/cpu.ts';
import type { DeviceClass } from '../../model/device.ts';
import type { HoldfastError } from '../../model/errors.ts';
import type { ClusterEvent } from '../../model/events.ts';
import { type Build, thisBuild } from '../../model/feature-level.ts';
import { epoch, type HostId, type VmId } from '../../model/ids.ts';
import type { Timings } from '../../model/limits.ts';
import type { HostCapabilities } from '../../model/vm/capabilities.ts';
import type { RuleCounts } from '../../model/vm/port-rules.ts';
import type { BackupRepositories } from '../../ports/backup-repositories.ts';
import type { FloatingAddress } from '../../ports/floating-address.ts';
import type { GuestLaunch } from '../../ports/guests.ts';
import type { HostNetwork, NetworkTrial } from '../../ports/host-network.ts';
import type { HostSoftware } from '../../ports/host-software.ts';
import type { HostSystem } from '../../ports/host-system.ts';
import type { LoadPort } from '../../ports/hypervisor/load.ts';
import type { MailSender, WebhookSender } from '../../ports/notifications.ts';
import type { HostPorts } from '../../ports/ports.ts';
import type { Point } from '../../ports/probe.ts';
import type { StepKind } from '../../scenario/steps/steps.ts';
import type { VirtualCeph } from './ceph/ceph.ts';
import type { Copies } from './copies/copies.ts';
import { VirtualConverter } from './copies/guest-converter.ts';
import type { KeptBackups } from './copies/kept-backups.ts';
import { type DeviceSize, VirtualDevice } from './disk/devices.ts';
import { type Erasure, VirtualDisk } from './disk/disk.ts';
import { VirtualHistoryFiles } from './disk/history-files.ts';
import type { SharedDisk } from './disk/shared-disk.ts';
import { StoredConfig } from './disk/stored-config.ts';
import type { CopiedBlock, DiskTruth, Stamp } from './guest/disk-truth.ts';
import { DiskUser } from './guest/disk-user.ts';
import type { GuestSurroundings, VirtualGuest } from './guest/guest.ts';
import { Hypervisor } from './guest/hypervisor.ts';
import type { GuestLoad } from './guest/load.ts';
import type { StreamReceiver } from './guest/migration.ts';
import { VirtualPassthrough } from './guest/passthrough.ts';
import type { DisksOfVm, DiskWriter, ProgramSurroundings, Workload } from './guest/program.ts';
import { VirtualKeeper } from './keeper.ts';
import type { VirtualNetwork } from './network.ts';
import { overheardManager } from './overhearing.ts';
import { VirtualPrivateBridges } from './private-bridges.ts';
import { MachineClock, Process } from './process.ts';
import type { SeededRandom } from './random.ts';
import { LocalStreams } from './streams.ts';
import type { VirtualTime } from './time.ts';
import { Uplinks } from './uplinks.ts';
import { VirtualThreads } from './workers/threads.ts';

export interface MachineOptions {
  readonly seed: number;
  readonly timings: Timings;
  readonly workload: Workload;
  /** Turn of the daemons' event loops, see `Process`. */
  readonly turnMs?: number;
  /** Runs all promise reactions that are due. */
  readonly settle: () => void;
  /** The fast CRC-32 of the machine that this runs on; absent: the model's, which takes longer. */
  readonly crc32?: (bytes: Uint8Array) => number;
  /** Receives each line of the trace; null: no trace is produced. */
  readonly log: ((line: string) => void) | null;
  /** Creates the simulated process of each daemon. By default, a daemon's computing takes no virtual time. */
  readonly newDaemon?: (machine: Machine, clock: MachineClock) => Process;
  readonly parts?: (machine: Machine, process: Process) => HostParts;
}

/** Told of everything in the world, as it happens. */
export interface Observer {
  reached?(machine: Machine, point: Point): void;
  stepApplied?(step: StepKind): void;
  guestChanged?(machine: Machine, guest: VirtualGuest): void;
  misread?(machine: Machine, reader: DiskWriter, problem: string, read?: CopiedBlock): void;
  daemonEnded?(machine: Machine): void;
  /** After a migration, the guest has continued from an older state than another instance had reached. */
  resumedStale?(machine: Machine, guest: DiskWriter, problem: string): void;
  /** The write has been acknowledged to its writer; `isDurable`: it was a write-through (FUA). */
  acknowledged?(machine: Machine, writer: DiskWriter, stamp: Stamp, isDurable: boolean): void;
  flushed?(writer: DiskWriter, stamp: Stamp): void;
  /** A write came too late on storage that all hosts see: a newer guest had already used the disk. */
  staleWrite?(path: string, problem: string): void;
  /** A backup, a clone or an import is no instant of its source. */
  badCopy?(problem: string): void;
  emitted?(machine: Machine, event: ClusterEvent): void;
  /** A user has asked for the VM to be removed; `isUnderWay` says whether that user still waits for the answer. */
  removing?(vm: VmId, isUnderWay: () => boolean): void;
  hostRemoved?(host: HostId): void;
  trialBegan?(machine: Machine, trial: NetworkTrial): void;
  /** The trial of its network is kept or undone. `isCutOff`: by the layout that it has now. */
  trialEnded?(machine: Machine, isCutOff: boolean): void;
  /** The daemon has thrown an error of its own code, and ends if nobody caught that; else it has logged it. */
  daemonFailed?(machine: Machine, error: unknown): void;
  erasing?(machine: Machine, erasure: Erasure): void;
  wrote?(machine: Machine, file: string, offset: number, bytes: Uint8Array): void;
}

export type News<Event extends keyof Observer> = Parameters<Required<Observer>[Event]>;

/** What a machine needs of the world around it. */
export interface Surroundings {
  readonly time: VirtualTime;
  readonly random: SeededRandom;
  readonly storageNetwork: VirtualNetwork;
  readonly haNetwork: VirtualNetwork;
  readonly ceph: VirtualCeph;
  readonly copies: Copies;
  readonly kept: KeptBackups;
  machine(name: string): Machine;
  usedBlocks(disk: number): number[];
  streamBetween(from: HostId, to: HostId): () => boolean;
  /** All hosts that have ever joined. */
  readonly members: readonly Member[];
  readonly options: MachineOptions;
  readonly wiring: Wiring;
  /** What belongs to a VM wherever its guest runs. */
  vm(of: DisksOfVm): {
    readonly truth: DiskTruth;
    readonly random: SeededRandom;
    readonly diskBytes: readonly number[];
  };
  load(name: string): GuestLoad;
  /** The shared disk at this path, for a guest of the VM; created when it is first asked for. */
  sharedDisk(path: string, vm?: VmId): SharedDisk;
  linkSharedDisk(path: string, name: string): void;
  reachesSharedStorage(host: HostId): boolean;
  notify<Event extends keyof Observer>(event: Event, ...news: News<Event>): void;
  logged(machine: Machine, room: string, message: string): void;
  tell(message: string): void;
}

export interface DaemonSite {
  readonly world: Surroundings;
  readonly machine: Machine;
  readonly size: MachineSize;
  readonly clock: MachineClock;
  readonly random: SeededRandom;
  readonly hypervisor: Hypervisor;
  /** Ends the daemon, which is then restarted. */
  fail(how: string): void;
}

/** Connects what runs on a machine to the world; see daemon.ts and guest-surroundings.ts. */
interface Wiring {
  createDaemon(site: DaemonSite, process: Process): Promise<Host>;
  guestSurroundings(
    world: Surroundings,
    machine: Machine,
    clock: MachineClock,
    launch: GuestLaunch,
  ): GuestSurroundings;
  programSurroundings(world: Surroundings, machine: Machine, of: DisksOfVm): ProgramSurroundings;
}

export interface MachineSize {
  readonly cpus: number;
  readonly memoryBytes: number;
  readonly diskBytes: number;
  readonly diskClass?: DeviceClass;
  readonly devices?: readonly DeviceSize[];
  /** Threads for disk I/O; absent: none. */
  readonly workers?: number;
  readonly workerMovesMs?: number;
}

/** When a frozen host wakes, its guests execute this long before their guards and the daemon do. */
const guardLagMs = 1200;
/** A daemon that could not start is started again after this time, as by a service manager. */
const restartMs = 5000;
/** A daemon that was asked to stop is killed after this time. */
const endTimeoutMs = 10_000;

export class Machine {
  readonly member: Member;
  /** The main device. */
  readonly disk: VirtualDisk;
  readonly devices: readonly VirtualDevice[];
  readonly guests = new Map<VmId, VirtualGuest>();
  /** Guests that wait for their memory from another host or for a start by HA, and have never run here. */
  readonly incoming = new Map<VirtualGuest, StreamReceiver | null>();
  readonly #hypervisor: Hypervisor;
  readonly #diskUsers = new Set<DiskUser>();
  /** The daemon, once it is up. */
  host: Host | null = null;
  /** Null: its daemons have no keeper, so the other hosts treat their silence as the machine's death. */
  keeper: VirtualKeeper | null = null;
  isPowered = false;
  /** Whether its management controller answers fence agents. */
  isControllerUp = true;
  /** Its account may not switch the power. */
  isControllerReadOnly = false;
  /** How much longer that controller takes before it accepts an order. */
  controllerDelayMs = 0;
  boots = 0;
  /** Memory for guests; a test may take some away. */
  memoryBytes: number;
  /** Why no guest can be started here; null: guests can be started. */
  startFailure: HoldfastError | null = null;
  /** Guests send no packets, so a test sets these. */
  ruleCounts: RuleCounts = {};
  /** By VM name: until when, in true time, no process of that VM can start here. */
  readonly startsFailUntilMs = new Map<string, number>();
  /** See `Workload`; infinite: QEMU hangs in the kernel, and can neither be stopped nor ended. */
  comesUpMs: number;
  /** What is wrong with the machine's boot images; null: nothing. */
  bootProblem: string | null = null;
  /** What the machine offers to guests. A test replaces the whole object. */
  capabilities: HostCapabilities = {
    accelerator: 'none',
    bridges: [],
    vlanBridges: [],
    machineTypes: ['pc-q35-7.2'],
    cpuModels: basicCpuModels,
    hasPacketFilter: true,
  };
  /** Its PCI and USB devices. */
  readonly passthrough: VirtualPassthrough;
  readonly uplinks = new Uplinks(this);
  readonly privateBridges = new VirtualPrivateBridges(this);
  /** Why the machine cannot use the storage that all hosts see; null: it can. */
  sharedStorageProblem: string | null = null;
  /** How long it takes to check a path on that storage. */
  pathLookMs = 0;
  /** The ids of the paths that name something else here than a shared file of that name. */
  readonly pathIds = new Map<string, string>();
  /** How long a new daemon searches for the guests that the previous one left. */
  recoverMs = 0;
  readonly config: StoredConfig;
  /** The I/O workers of its next daemon. */
  workerCount: number;
  /** Those of the present daemon; null: it has none. */
  threads: VirtualThreads | null = null;
  /** The release that the next daemon runs. */
  build: Build = thisBuild;
  /** The history files of its next daemon; null: that keeps its events only in memory. */
  history: VirtualHistoryFiles | null = null;
  readonly changeFiles = new VirtualHistoryFiles();
  /** What its next daemon measures the machine with, if a test has that. */
  load: LoadPort | null = null;
  /** The backup repositories of its next daemon, if a test has its own. */
  repositories: BackupRepositories | null = null;
  /** Sends the webhooks of its next daemon, if a test has a receiver. */
  webhookSender: WebhookSender | null = null;
  mailSender: MailSender | null = null;
  /** The interfaces of its next daemon, if a test has any. */
  floatingAddress: ((process: Process, clock: MachineClock) => FloatingAddress) | null = null;
  /** The operating system of its next daemon; null: it cannot update itself. */
  software: (() => HostSoftware) | null = null;
  /** Its own network, for its next daemon; null: that cannot change it. */
  hostNetwork: ((process: Process) => HostNetwork) | null = null;
  /** What its next daemon tells of it; null: nothing. */
  system: HostSystem | null = null;
  /** Null: its next daemon cannot take part in a qualification. */
  hardware: { ports(process: Process): Partial<HostPorts> } | null = null;
  readonly #world: Surroundings;
  readonly cpus: number;
  /** Passed to its next daemon. */
  hostOptions: Partial<HostOptions> = {};
  readonly #size: MachineSize;
  readonly #drift: number;
  readonly #random: SeededRandom;
  readonly streams: LocalStreams;
  readonly converter = new VirtualConverter();
  #clock: MachineClock;
  /** A test may set it wrong at any time. */
  readonly wallClock = { aheadMs: 0 };
  #process: Process | null = null;
  #isHostFrozen = false;
  #shutdown: { reboots: boolean } | null = null;

  constructor(world: Surroundings, member: Member, size: MachineSize, drift: number) {
    this.#world = world;
    this.member = member;
    this.config = new StoredConfig(world, () => this.disk.isFull);
    this.cpus = size.cpus;
    this.workerCount = size.workers ?? 0;
    this.memoryBytes = size.memoryBytes;
    this.#drift = drift;
    this.#random = world.random.stream(`machine ${member.name}`);
    const disk = this.#random.stream('disk');
    const { crc32, workload } = world.options;
    this.comesUpMs = workload.comesUpMs ?? 0;
    this.disk = new VirtualDisk(world.time, disk, size.diskBytes, crc32);
    this.#size = size;
    this.devices = (size.devices ?? []).map((one) => {
      const random = this.#random.stream(`device ${one.name}`);
      return new VirtualDevice(world.time, random, member.name, one, crc32);
    });
    this.streams = new LocalStreams(world.time);
    this.#clock = new MachineClock(world.time, drift, this.wallClock);
    this.passthrough = new VirtualPassthrough(world.time, () =>
      [...this.guests.values(), ...this.incoming.keys()]
        .filter(({ state }) => state !== 'exited')
        .map(({ vm, passed }) => ({ vm, slots: passed.slots })),
    );
    this.#hypervisor = new Hypervisor(this, {
      time: world.time,
      streams: this.streams,
      surroundings: (launch) => world.wiring.guestSurroundings(world, this, this.#clock, launch),
      machine: (name) => world.machine(name),
      pathLock: (path) => world.sharedDisk(path).lockState,
      link: (path, name) => world.linkSharedDisk(path, name),
      usedBlocks: (disk) => world.usedBlocks(disk),
      streamTo: (target) => world.streamBetween(this.name, target),
    });
  }

  get name(): HostId {
    return this.member.name;
  }

  /** The disks of all devices, the main one first. */
  get disks(): readonly VirtualDisk[] {
    return [this.disk, ...this.devices.map(({ disk }) => disk)];
  }

  device(name: string): VirtualDevice {
    const found = this.devices.find((one) => one.name === name);
    if (found === undefined) throw new Error(`${this.name} has no device ${name}`);
    return found;
  }

  /** The disk that has a file of this name; null if none has. */
  diskWith(file: string): VirtualDisk | null {
    return this.disks.find((disk) => disk.has(file)) ?? null;
  }

  /** The disk that has this file, or else the one that replaced the disk which had it. */
  diskThatHad(file: string): VirtualDisk | null {
    return this.diskWith(file) ?? this.disks.find((disk) => disk.hasLost(file)) ?? null;
  }

  get hasDaemon(): boolean {
    return this.#process !== null;
  }

  /** What its daemon takes for the time of day; 0 without a daemon. */
  get wallTimeMs(): number {
    return this.#process?.wallTime() ?? 0;
  }

  get isFrozen(): boolean {
    return this.#process?.isFrozen === true;
  }

  get isShuttingDown(): boolean {
    return this.#shutdown !== null;
  }

  /** From its next daemon on. */
  installKeeper(): void {
    const world = this.#world;
    this.keeper = new VirtualKeeper({
      name: this.name,
      time: world.time,
      networks: [world.storageNetwork, world.haNetwork],
      newProcess: () => new Process(world.time, this.#clock),
      keeperOf: (host) => world.machine(host).keeper,
      hasExited: (vm) => (this.guests.get(vm)?.state ?? 'exited') === 'exited',
      killDaemon: () => this.#failed('is killed by its keeper'),
    });
  }

  /** Does nothing without a daemon. */
  addFenceAgent(): void {
    const { name } = this;
    const agent = {
      id: name,
      agent: 'fence_redfish' as const,
      address: name,
      username: 'admin',
      password: 'secret',
      options: {},
    };
    void this.host?.settings.set('fenceAgent', agent, name).catch(() => undefined);
  }

  killKeeper(): void {
    this.keeper?.kill();
  }

  /** Turns a shutdown that is under way into a reboot. */
  powerOn(): void {
    if (this.#shutdown !== null) this.#shutdown.reboots = true;
    if (this.isPowered) return;
    this.isPowered = true;
    this.boots += 1;
    this.#clock = new MachineClock(this.#world.time, this.#drift, this.wallClock);
    this.startDaemon();
  }

  /** Cuts the power: daemon, guards and guests end, and writes that were not synced may be lost. */
  cutPower(): void {
    if (!this.isPowered) return;
    this.isPowered = false;
    this.#shutdown = null;
    this.killKeeper();
    this.#endDaemon(true);
    this.privateBridges.powerOff();
    for (const guest of [...this.guests.values()]) guest.exit(false, 'power');
    this.guests.clear();
    this.#hypervisor.killIncoming();
    this.#world.ceph.rados.powerLost(this.name);
    for (const disk of this.disks) disk.cutPower();
  }

  /** As the operating system does: drains the host, stops the daemon, and powers off, even if those fail. */
  shutDown(): void {
    if (!this.isPowered || this.#shutdown !== null) return;
    const shutdown = { reboots: false };
    this.#shutdown = shutdown;
    const { time } = this.#world;
    const { host } = this;
    const powerOff = () => {
      if (this.#shutdown !== shutdown) return;
      this.#world.tell(`${this.name} ${shutdown.reboots ? 'reboots' : 'powers off'}`);
      this.cutPower();
      if (shutdown.reboots) this.powerOn();
    };
    if (host === null || this.#process === null) return powerOff();
    const stop = () => {
      if (this.host !== host) return;
      this.host = null;
      host.stop().then(powerOff, powerOff);
    };
    time.after(0, () => void host.manager.shutdown.host().then(stop, stop), this.#process);
    const untilGone = () => {
      if (this.host === host) time.after(1000, untilGone);
      else time.after(endTimeoutMs, powerOff);
    };
    untilGone();
  }

  /** Starts the daemon, which finds the guests that still run under their guards. */
  startDaemon(): void {
    if (!this.isPowered || this.#process !== null || this.#shutdown !== null) return;
    const { time, options } = this.#world;
    const phase = this.#random.stream('turns').next();
    const process =
      options.newDaemon?.(this, this.#clock) ??
      new Process(time, this.#clock, options.turnMs, phase);
    this.#process = process;
    process.onError = (error) => {
      this.#world.notify('daemonFailed', this, error);
      if (process.isAlive) this.#failed(`ends: ${String(error)}`);
    };
    const site = {
      world: this.#world,
      machine: this,
      size: this.#size,
      clock: this.#clock,
      random: this.#random,
      hypervisor: this.#hypervisor,
      fail: (how: string) => this.#failed(how),
    };
    this.#world.wiring.createDaemon(site, process).then(
      (host) => {
        if (!process.isAlive) return;
        const manager = overheardManager(host.manager, process, (...removal) =>
          this.#world.notify('removing', ...removal),
        );
        this.host = Object.assign(host, { manager });
        host.manager.onEvent((event) => this.#world.notify('emitted', this, event));
      },
      (error: unknown) => {
        if (!process.isAlive) return;
        this.#failed(`does not start: ${String(error)}`);
      },
    );
  }

  /** The daemon exits by itself and is restarted, as by systemd. */
  #failed(how: string): void {
    this.#world.tell(`the daemon of ${this.name} ${how}`);
    this.#endDaemon(false);
    this.#world.time.after(restartMs, () => this.startDaemon());
  }

  /** Kills the daemon (kill -9); its guests run on until their deadlines. */
  killDaemon(): void {
    this.#endDaemon(false);
  }

  /** Tells the daemon to end, as for an upgrade, and starts a new one when it has. */
  restartDaemon(): void {
    const process = this.#process;
    if (process === null) return;
    const { time } = this.#world;
    const startAnew = () => {
      if (this.#process !== process) return;
      this.#endDaemon(false);
      this.startDaemon();
    };
    const end = () => {
      const { host } = this;
      // A daemon that is still starting, or already ending, is ended by the signal at once.
      if (host === null) return startAnew();
      this.host = null;
      host.stop().then(startAnew, startAnew);
    };
    time.after(0, end, process);
    time.after(endTimeoutMs, startAnew);
  }

  freezeDaemon(): void {
    this.#process?.freeze();
  }

  /** Stalls the control thread or one I/O worker, if that runs. The daemon's other threads go on. */
  stickThread(thread: 'control' | number, forMs: number): void {
    const process =
      thread === 'control' ? this.#process : this.threads?.running.get(thread)?.process;
    process?.stick(forMs);
  }

  thawDaemon(): void {
    if (!this.#isHostFrozen) this.#process?.thaw();
  }

  /** Steps the wall clock. It keeps its error through a loss of power. */
  setClock(aheadMs: number): void {
    this.wallClock.aheadMs = aheadMs;
  }

  /** Stalls the daemon, the guests and their guards. */
  freezeFor(forMs: number): void {
    if (this.#isHostFrozen) return;
    this.#isHostFrozen = true;
    const { time } = this.#world;
    const guests = [...this.guests.values(), ...this.incoming.keys()];
    const daemon = this.#process;
    daemon?.freeze();
    this.keeper?.process?.freeze();
    for (const guest of guests) guest.freezeWithGuard();
    time.after(forMs, () => {
      if (daemon?.isFrozen === true) this.#world.tell(`${this.name} wakes up`);
      for (const guest of guests) guest.thawWithGuard(guardLagMs);
      time.after(guardLagMs, () => {
        this.#isHostFrozen = false;
        this.keeper?.process?.thaw();
        this.thawDaemon();
      });
    });
  }

  /** Replaces the main device by an empty one; the daemon does not survive that. */
  replaceDisk(): void {
    this.#endDaemon(false);
    this.disk.replace();
    this.startDaemon();
  }

  /** Restores the image of a machine's main device to this one's, while the daemon is down. False: there is no
   * image. */
  restoreDisk(of: Machine): boolean {
    this.#endDaemon(false);
    const isDone = this.disk.restore(of.disk);
    this.startDaemon();
    return isDone;
  }

  guest(name: string): VirtualGuest | null {
    // An earlier VM of that name may have left a guest that has exited.
    return [...this.guests.values()].findLast((guest) => guest.name === name) ?? null;
  }

  /** Has a disk served whose VM is off, uses it for `forMs`, and gives it back. Resolves once the disk is served. */
  async useDisk(vm: string, disk: string, forMs: number): Promise<void> {
    const process = this.#process;
    const manager = this.host?.manager;
    if (process === null || manager === undefined) throw new Error(`${this.name} has no daemon`);
    let user: DiskUser | null = null;
    let isOver = false;
    const end = () => {
      isOver = true;
      if (user !== null && this.#diskUsers.delete(user)) user.end();
    };
    const socket = `for users/${vm}/${disk}`;
    const service = await manager.serveDisk(vm, { disk, socket, readOnly: false, onEnded: end });
    const info = manager.vms().find(({ name }) => name === service.vm);
    if (isOver || info === undefined || !process.isAlive) return;
    const { id, name } = info;
    const served = { name: disk, socket };
    const surroundings = this.#world.wiring.programSurroundings(this.#world, this, {
      vm: id,
      name,
      disks: [served],
    });
    user = new DiskUser(
      surroundings,
      this.#clock,
      { vm: id, name, epoch: epoch(info.epoch) },
      served,
      info.spec,
    );
    this.#diskUsers.add(user);
    const giveBack = () => {
      end();
      void service.close();
    };
    this.#world.time.after(forMs, giveBack, process);
  }

  #endDaemon(isSilent: boolean): void {
    const process = this.#process;
    if (process === null) return;
    const world = this.#world;
    process.kill();
    world.notify('daemonEnded', this);
    this.keeper?.daemonEnded();
    this.#process = null;
    this.host = null;
    this.threads = null;
    world.storageNetwork.detach(this.name, isSilent);
    world.haNetwork.detach(this.name, isSilent);
    this.streams.kill();
    if (!isSilent) for (const disk of this.disks) disk.kill();
    for (const guest of this.guests.values()) guest.detach();
    for (const user of this.#diskUsers) user.end();
    this.#diskUsers.clear();
  }
}
