// A simulated guest with its guard. `Program` does its disk I/O. The guard is independent of the daemon: it pauses the
// guest at the deadline even if no daemon runs.

import { HoldfastError } from '../../../model/errors.ts';
import type { Epoch, HostId, VmId } from '../../../model/ids.ts';
import type { DiskIo } from '../../../model/monitoring/disk-io.ts';
import { isFirmwareState } from '../../../model/vm/firmware.ts';
import { isSwap } from '../../../model/vm/swap.ts';
import { lingerMs } from '../../../ports/capture/dirty-bitmaps.ts';
import type {
  DiskActivity,
  Guest,
  GuestDisk,
  GuestEvent,
  GuestLaunch,
  ServedDisk,
} from '../../../ports/guests.ts';
import type { GuestUsage } from '../../../ports/hypervisor/migration.ts';
import type { VirtualCeph } from '../ceph/ceph.ts';
import { GuestImage } from '../ceph/guest-image.ts';
import { VirtualBitmaps } from '../copies/bitmaps.ts';
import { VirtualFilters } from '../copies/copy-before-write.ts';
import type { FileClient } from '../disk/file-client.ts';
import { VirtualLayers } from '../layers/guest-layers.ts';
import { type MachineClock, Process } from '../process.ts';
import type { Receiver } from '../time.ts';
import { VirtualBlockCopy } from './block-copy.ts';
import { VirtualDevices } from './devices.ts';
import { VirtualDiskSizes } from './disk-sizes.ts';
import { VirtualHotplug } from './hotplug.ts';
import type { GuestLoad } from './load.ts';
import { VirtualOs } from './os.ts';
import { PassedDevices } from './passed-devices.ts';
import type { DeviceSlot, VirtualPassthrough } from './passthrough.ts';
import { PathLocks } from './path-locks.ts';
import {
  type AttachedDisk,
  type DiskWriter,
  type GuestMemory,
  numberOf,
  Program,
  type ProgramSurroundings,
} from './program.ts';

export interface GuestSurroundings extends ProgramSurroundings {
  readonly host: HostId;
  readonly cpuVendor?: string | undefined;
  readonly qemuVersion?: string | undefined;
  readonly ceph: VirtualCeph;
  readonly passthrough: VirtualPassthrough;
  /** What the guest starts with. */
  readonly slots?: readonly DeviceSlot[];
  readonly clock: MachineClock;
  readonly load: GuestLoad;
  readonly fileClient: FileClient;
  /** Called after each change of the guest's state. */
  changed(guest: VirtualGuest): void;
}

const switchedOff: GuestEvent = { type: 'exited', clean: true, detail: 'a user powered it off' };

export class VirtualGuest implements DiskWriter {
  readonly vm: VmId;
  readonly name: string;
  /** An incoming guest has the source's until it is activated. */
  epoch: Epoch;
  readonly devices: VirtualDevices;
  readonly passed: PassedDevices;
  readonly paths: PathLocks;
  /** The VM's CPU time before this process. */
  readonly #busyBeforeMs: number;
  /** It came from another host and did not boot here. */
  readonly hasMigratedIn: boolean;
  /** Its processors have never run here. It is no instance of the VM, and no observer is told of it. */
  #isIncoming: boolean;
  /** Its memory is being saved. */
  isSaving = false;
  stopsFailUntilMs = 0;
  /** How fast it changes its memory; a test may raise that. */
  dirtyBytesPerSecond = 256 * 1024;
  readonly #with: GuestSurroundings;
  readonly #process: Process;
  readonly #disks: AttachedDisk[];
  readonly #images = new Map<string, GuestImage>();
  /** It waits for `begin`: a prestarted guest, or one that has opened its disks on Ceph. */
  #isHeld = false;
  #isFrozenWithGuard = false;
  #state: Guest['state'] = 'running';
  #deadlineMs: number;
  readonly #program: Program;
  #daemon: { readonly receiver: Receiver; readonly tell: (event: GuestEvent) => void } | null =
    null;
  #last: GuestEvent | null = null;
  /** A daemon has cleared the guest away. Until then its guard keeps how it ended, for any daemon that asks. */
  isClearedAway = false;
  /** The guest hangs: it is still there, but sends no heartbeats and begins nothing new on its disks. */
  isHung = false;
  /** Its service fails every check, until the next boot. */
  isServiceBroken = false;
  /** How long after the boot its service answers. */
  serviceDelayMs = 2000;
  #bootedAtMs: number;
  /** The state in which its daemon has killed it. */
  killedWhile: Guest['state'] | null = null;
  /** Its daemon has begun a shutdown or a reboot. */
  isWantedDown = false;
  /** Its processors will never run again. */
  hasHalted = false;
  /** One of its disks failed, and the guest cannot continue. */
  #hasGivenUp = false;
  /** The guest has completed its first read since it was started. */
  hasRead = false;
  /** A daemon has received a heartbeat since the guest was started. */
  wasHeard = false;
  readonly blockCopy: VirtualBlockCopy;
  readonly hotplug: VirtualHotplug;
  readonly os: VirtualOs;
  readonly layers: VirtualLayers;
  readonly filters: VirtualFilters;
  readonly bitmaps: VirtualBitmaps;
  readonly diskSizes: VirtualDiskSizes;
  /** The objects of its firmware, TPM and swap. They are attached like disks, but the workload does not use them. */
  readonly idleObjects: readonly string[];
  readonly qemuVersion: string | null;

  constructor(surroundings: GuestSurroundings, launch: GuestLaunch, isIncoming = false) {
    this.vm = launch.vm;
    this.name = launch.name;
    this.epoch = launch.epoch;
    this.qemuVersion = surroundings.qemuVersion ?? null;
    this.passed = new PassedDevices(
      {
        ...surroundings,
        isRunning: () => this.#state === 'running' && !this.#isIncoming,
        hasExited: () => this.#state === 'exited',
        tell: (event) => this.#tell(event),
      },
      surroundings.slots ?? [],
    );
    this.devices = new VirtualDevices(launch, this.passed);
    this.#busyBeforeMs = surroundings.load.busyMs(surroundings.time.now());
    this.hasMigratedIn = isIncoming;
    this.#bootedAtMs = surroundings.time.now();
    this.#isIncoming = isIncoming || launch.isPrestarted === true;
    this.#with = surroundings;
    this.#process = new Process(surroundings.time, surroundings.clock);
    const isIdle = (disk: GuestDisk): boolean => isFirmwareState(disk) || isSwap(disk);
    this.#disks = launch.disks
      .filter((disk) => !isIdle(disk))
      .map((disk) => ({ number: numberOf(disk.name), disk }));
    this.idleObjects = launch.disks.filter(isIdle).map(({ name }) => name);
    this.#deadlineMs = launch.deadlineMs;
    this.#armGuard();
    for (const disk of launch.disks) {
      if (!('image' in disk)) continue;
      const { ceph, host } = surroundings;
      const failed = () =>
        this.#tell({ type: 'ioError', disk: disk.name, detail: 'its client is blocklisted' });
      this.#images.set(
        disk.name,
        new GuestImage(ceph, ceph.newClient(host, this.#process, this), disk, failed),
      );
    }
    this.os = new VirtualOs(surroundings.time, (event) => this.#tell(event));
    const tell = (event: GuestEvent) => this.#tell(event);
    this.paths = new PathLocks({ ...surroundings, state: () => this.#state, tell }, launch);
    if (!isIncoming) this.paths.take();
    this.#program = this.#newProgram();
    const inside = { ...surroundings, guest: this, process: this.#process, program: this.#program };
    this.layers = new VirtualLayers(inside, launch.layers);
    this.bitmaps = new VirtualBitmaps(inside, () => this.#exitAfterPowerOff());
    this.filters = new VirtualFilters(inside, this.bitmaps);
    this.diskSizes = new VirtualDiskSizes(inside);
    this.blockCopy = new VirtualBlockCopy(inside, (name) => this.#closeImage(name));
    this.hotplug = new VirtualHotplug(inside, launch.absentDisks, (name) =>
      this.#tell({ type: 'deviceLeft', name }),
    );
    const isToWait = launch.isPrestarted === true || launch.isHeld === true;
    this.#isHeld = !isIncoming && (this.#images.size > 0 || isToWait);
    if (!isIncoming && !this.#isHeld) this.#program.boot();
  }

  /** Opens its disks on Ceph. Calls back once: with why one cannot be opened, or with null; at once if it has none. */
  openImages(done: (problem: string | null) => void): void {
    const next = ([image, ...rest]: readonly GuestImage[]): void => {
      if (image === undefined) return done(null);
      image.open((problem) => (problem === null ? next(rest) : done(problem)));
    };
    next([...this.#images.values()]);
  }

  get hasImages(): boolean {
    return this.#images.size > 0;
  }

  get isHeld(): boolean {
    return this.#isHeld;
  }

  begin(): void {
    if (!this.#isHeld) return;
    this.#isHeld = false;
    this.#bootedAtMs = this.#with.time.now();
    if (this.#isIncoming && this.#state !== 'exited') {
      this.#isIncoming = false;
      this.#with.changed(this);
    }
    const boot = () => {
      this.#useImages();
      this.#program.boot();
    };
    this.#with.time.after(0, boot, this.#process);
  }

  #useImages(): void {
    for (const { session } of this.#images.values()) session.use();
  }

  get isIncoming(): boolean {
    return this.#isIncoming;
  }

  /** Its processors are stopped for the last step of a migration, whatever its guard allows. */
  get isSwitching(): boolean {
    return this.#program.isStopped && !this.blockCopy.isActive && !this.layers.isActive;
  }

  get memoryBytes(): number {
    return this.devices.memoryBytes;
  }

  /** Two guests can exchange their memory only if this is equal. */
  get hardware(): string {
    const processors = [this.devices.cpus, this.#with.cpuVendor ?? []].flat().join(' ');
    return `${processors} CPUs, ${this.memoryBytes} bytes, ${this.diskNames.sort().join(' ')}`;
  }

  /** Only of the RBD images that it has opened itself. */
  diskIo(): DiskIo[] {
    return [...this.#images].map(([disk, { io }]) => ({ disk, ...io }));
  }

  usage(): GuestUsage {
    const { load, time } = this.#with;
    return {
      cpuMs: (load.busyMs(time.now()) - this.#busyBeforeMs) * this.devices.cpus,
      residentBytes: Math.round(load.memoryShare * this.memoryBytes),
    };
  }

  stopProcessors(onStopped: () => void): void {
    this.#program.stop(onStopped);
  }

  /** As QEMU does, it obeys even if its memory has been sent. */
  continueProcessors(): void {
    if (!this.blockCopy.isActive && !this.layers.isActive) this.#program.continue();
  }

  memory(): GuestMemory {
    const service = { bootedAtMs: this.#bootedAtMs, isBroken: this.isServiceBroken };
    return { ...this.#program.memory, wasHeard: this.wasHeard, service, os: { ...this.os.memory } };
  }

  /** Makes an incoming guest an instance of the VM. False: its process has exited, or the deadline has passed. */
  activate(epoch: Epoch, deadlineMs: number, memory: GuestMemory): boolean {
    if (this.#state === 'exited' || deadlineMs <= this.#with.clock.now()) return false;
    this.epoch = epoch;
    this.isHung = memory.isHung;
    this.#bootedAtMs = memory.service?.bootedAtMs ?? 0;
    this.isServiceBroken = memory.service?.isBroken === true;
    this.wasHeard = memory.wasHeard === true;
    Object.assign(this.os.memory, memory.os);
    this.#isIncoming = false;
    this.#deadlineMs = deadlineMs;
    this.#useImages();
    this.paths.take();
    this.#program.resumeFrom(memory);
    for (const number of memory.releasing ?? []) this.hotplug.continueRelease(`disk${number}`);
    this.#enter('running');
    this.#armGuard();
    this.#process.thaw();
    return true;
  }

  get diskNames(): string[] {
    return this.#disks.map((disk) => `disk${disk.number}`);
  }

  bypassesStore(number: number): boolean {
    if (this.topLayer(number) !== undefined) return false;
    const isDirect = this.#disks.some((one) => one.number === number && !('socket' in one.disk));
    return (
      this.blockCopy.isRelayed(number) ?? (isDirect || this.hotplug.isRelayed(`disk${number}`))
    );
  }

  topLayer(number: number): string | undefined {
    return this.layers.names[`disk${number}`]?.at(-1);
  }

  hadLayers(number: number): boolean {
    return this.layers.atLaunch.includes(`disk${number}`);
  }

  /** Whether it has the image open with a Ceph client of its own. */
  opensImage(image: string): boolean {
    return this.#disks.some(({ disk }) => 'image' in disk && disk.image === image);
  }

  get state(): Guest['state'] {
    return this.#state;
  }

  get doesNothing(): boolean {
    return this.isHung || this.#isOff || this.#hasGivenUp || this.os.isStuck || this.os.isLongDown;
  }

  /** Its service would not answer even if Holdfast let the guest run. */
  get isServiceDown(): boolean {
    const isBooting = this.#with.time.now() < this.#bootedAtMs + this.serviceDelayMs;
    return this.isServiceBroken || this.doesNothing || isBooting;
  }

  get isServing(): boolean {
    return this.#state === 'running' && !this.#program.isStopped && !this.isServiceDown;
  }

  missedDisks(forMs: number): readonly string[] {
    return this.#program.missed(forMs).map((number) => `disk${number}`);
  }

  get pathActivity(): DiskActivity {
    const { requests, inFlight } = this.#program.pathActivity;
    const relayed = this.#program.missed(0).filter((it) => this.hotplug.isRelayed(`disk${it}`));
    return { requests, inFlight: inFlight + relayed.length };
  }

  get deadlineMs(): number {
    return this.#deadlineMs;
  }

  extend(deadlineMs: number): void {
    this.#deadlineMs = Math.max(this.#deadlineMs, deadlineMs);
  }

  /** Stops the guest's processors at once. */
  pause(): void {
    this.#isFrozenWithGuard = false;
    if (this.passed.endsAtDeadline) this.#fence();
    else this.#stand();
  }

  get isFrozenWithGuard(): boolean {
    return this.#isFrozenWithGuard;
  }

  /** Its whole host stalls. The guest counts as paused. */
  freezeWithGuard(): void {
    this.#isFrozenWithGuard ||= this.#state === 'running';
    this.#stand();
  }

  /** If its deadline has passed, the guest still executes for `guardLagMs`. It counts as paused even then: the guard's
   * invariants do not hold for such a host, but those of the disks must. */
  thawWithGuard(guardLagMs: number): void {
    if (!this.#isFrozenWithGuard) return;
    this.resume(this.#deadlineMs);
    this.#isFrozenWithGuard = false;
    if (this.#state !== 'paused') return;
    this.#process.thaw();
    this.#with.time.after(guardLagMs, () => {
      if (this.#state !== 'paused') return;
      if (this.passed.endsAtDeadline) return this.#fence();
      this.#process.freeze();
      this.#tell({ type: 'paused' });
    });
  }

  resume(deadlineMs: number): void {
    const isPrestarted = this.#isHeld && this.#isIncoming && this.#state === 'running';
    if ((this.#state !== 'paused' && !isPrestarted) || deadlineMs <= this.#with.clock.now()) return;
    this.#isFrozenWithGuard = false;
    this.#deadlineMs = deadlineMs;
    this.#enter('running');
    this.#armGuard();
    this.#process.thaw();
  }

  /** Plugs a disk in. This takes a running processor, so it rejects with `not-running` if the guest is paused. */
  async attachDisk(served: GuestDisk, layers: readonly ServedDisk[] = []): Promise<void> {
    const { name } = served;
    if (this.#state !== 'running') {
      throw new HoldfastError('not-running', `the guest of ${this.name} is ${this.#state}`);
    }
    if (this.diskNames.includes(name)) return;
    const disk = { number: numberOf(name), disk: served };
    this.#disks.push(disk);
    this.#program.attach(disk);
    this.layers.open({ [name]: layers });
    this.#with.changed(this);
  }

  releaseDisk(name: string, done: () => void): void {
    const number = numberOf(name);
    this.#program.release(number, () => {
      this.#disks.splice(
        this.#disks.findIndex((one) => one.number === number),
        1,
      );
      this.#closeImage(name);
      this.blockCopy.forget(number);
      this.diskSizes.forget(name);
      this.layers.forget(name);
      done();
    });
  }

  #closeImage(name: string): void {
    this.#images.get(name)?.session.close();
    this.#images.delete(name);
    this.bitmaps.forget(numberOf(name));
  }

  /** It shuts down to be started again. */
  restarts = false;
  /** It has powered itself off, and begins nothing new. It lingers once its last request has ended. */
  #isOff = false;
  #isLingering = false;

  powerDown(): void {
    this.isWantedDown = true;
    if (this.isHung || this.os.isStuck || this.isUnstoppable) return;
    this.#with.time.after(300, () => this.#powerOff(), this.#process);
  }

  /** As in the QEMU driver, a guest does not linger in a migration. */
  #powerOff(): void {
    if (!this.bitmaps.lingers || this.isSwitching || this.isSaving)
      return this.#exitAfterPowerOff();
    if (this.#isOff) return;
    this.#isOff = true;
    this.#with.time.after(lingerMs + 10_000, () => this.#exitAfterPowerOff());
    this.#program.afterRound(() => {
      this.#isLingering = true;
      this.#tell({ type: 'poweredOff' });
    });
  }

  #exitAfterPowerOff(): void {
    if (this.#state === 'exited') return;
    const exit = (): void => {
      if (this.#state !== 'exited') this.exit(!this.restarts, 'the guest powered itself off');
    };
    if (this.#images.size === 0) return this.paths.client.afterRequests(exit);
    // QEMU waits for its requests before it exits.
    if ([...this.#images.values()].some(({ session }) => session.isWriting)) {
      this.#isOff = true;
      return void this.#with.time.after(100, () => this.#exitAfterPowerOff(), this.#process);
    }
    for (const { session } of this.#images.values()) session.close();
    // A Ceph that answers has released the images' locks by then.
    this.#with.time.after(10, () => this.paths.client.afterRequests(exit));
  }

  /** Its daemon cannot end it. Its guard still pauses it at the deadline. */
  get isUnstoppable(): boolean {
    return this.#state !== 'exited' && this.#with.time.now() < this.stopsFailUntilMs;
  }

  /** Kills the guest. Only the next daemon gets an event for that, because this one asked for it. */
  switchOff(): void {
    this.#end(switchedOff);
    this.#last = switchedOff;
  }

  get isSwitchedOff(): boolean {
    return this.#last === switchedOff;
  }

  /** Sends the signal. The process stays, also for a later daemon, while the kernel keeps a request of it. */
  beginKill(): void {
    this.#end({ type: 'exited', clean: false, detail: 'it was killed' });
  }

  kill(): void {
    this.isClearedAway = true;
    this.#end(null);
    this.#with.changed(this);
  }

  /** The guest's process ends, by itself or through something else than the daemon. */
  exit(clean: boolean, detail: string): void {
    if (this.#state === 'exited') return;
    const event: GuestEvent = { type: 'exited', clean, detail };
    this.#end(event);
    this.#tell(event);
  }

  killWithHolder(): void {
    this.paths.client.isOrphaned = true;
    this.exit(false, 'it was killed');
  }

  #end(last: GuestEvent | null): void {
    if (this.#state === 'exited') return;
    this.#program.end();
    this.blockCopy.end();
    this.layers.end();
    this.filters.end();
    this.#process.kill();
    this.#last = last;
    this.#with.passthrough.released(this.passed.slots);
    this.#enter('exited');
  }

  /** The guest crashes in such a way that it cannot continue. */
  panic(): void {
    this.hasHalted = true;
    this.#tell({ type: 'panicked' });
  }

  expireWatchdog(): void {
    this.#tell({ type: 'watchdog' });
  }

  reread(): void {
    this.#program.reread();
  }

  /** A daemon has adopted the guest, and receives its events from now on. */
  attach(receiver: Receiver, tell: (event: GuestEvent) => void): void {
    this.#daemon = { receiver, tell };
    if (this.#last !== null) this.#tell(this.#last);
    else if (this.#isLingering && this.#state !== 'exited') this.#tell({ type: 'poweredOff' });
  }

  detach(): void {
    this.#daemon = null;
  }

  #newProgram(): Program {
    return new Program(
      this.#with,
      this.#process,
      this.#disks,
      this,
      {
        isHung: () => this.isHung,
        mayWork: () => {
          this.os.run();
          return !this.os.isQuiet && !this.#isOff;
        },
        keepsDisks: () => this.os.keepsDisks,
        read: () => {
          this.hasRead = true;
        },
        heartbeat: (line) => {
          this.wasHeard ||= this.#daemon !== null;
          this.#tell({ type: 'heartbeat', line });
        },
        gaveUp: () => {
          this.#hasGivenUp = true;
        },
      },
      this.#images,
    );
  }

  #armGuard(): void {
    const { time, clock } = this.#with;
    time.after(clock.trueDelay(this.#deadlineMs - clock.now()), () => {
      if (this.#state !== 'running') return;
      if (this.#deadlineMs > clock.now()) return this.#armGuard();
      if (this.passed.endsAtDeadline) return this.#fence();
      this.#stand();
      this.#tell({ type: 'paused' });
    });
  }

  /** A pause would not stop its devices. */
  #fence(): void {
    if (this.#state === 'exited') return;
    const detail = 'its lease lapsed, and it has a PCI device that can reach the outside';
    const event: GuestEvent = { type: 'exited', clean: false, detail, isFenced: true };
    this.#end(event);
    this.#tell(event);
  }

  #stand(): void {
    if (this.#state !== 'running') return;
    this.#process.freeze();
    this.#enter('paused');
  }

  #enter(state: Guest['state']): void {
    this.#state = state;
    this.#with.changed(this);
  }

  #tell(event: GuestEvent): void {
    const daemon = this.#daemon;
    if (daemon === null) return;
    this.#with.time.after(0.1, () => daemon.tell(event), daemon.receiver);
  }
}
