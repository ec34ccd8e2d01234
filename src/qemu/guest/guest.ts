// One guest as the daemon sees it: a set of connections to processes that outlive the daemon. The guard reports whether
// the guest runs and how it exited (process.ts). QEMU's monitor carries commands and machine events. guest-os.ts follows
// the guest's OS, and ending.ts ends the guest. Each connection is re-established if it breaks.

import { HoldfastError } from '../../model/errors.ts';
import type { MigrationLimits } from '../../model/ha/migration.ts';
import type { Epoch, HostId, VmId } from '../../model/ids.ts';
import type { DiskIo } from '../../model/monitoring/disk-io.ts';
import { pinningMs } from '../../model/passthrough/pinning.ts';
import type { CdromName } from '../../model/vm/vm.ts';
import { inTime, settlesWithin } from '../../ports/clock.ts';
import type {
  DiskActivity,
  Guest,
  GuestDiskSizes,
  GuestEvent,
  ServedDisk,
} from '../../ports/guests.ts';
import type { GuestDevices } from '../../ports/hypervisor/guest-devices.ts';
import type {
  GuestUsage,
  IncomingMigration,
  MachineState,
  OutgoingMigration,
  OutgoingRequest,
} from '../../ports/hypervisor/migration.ts';
import { Stalls } from '../../ports/hypervisor/stalls.ts';
import { AgentPort } from '../agent/agent-port.ts';
import { QemuBlockCopy } from '../block-copy/block-copy.ts';
import { LiveBitmaps } from '../capture/live-bitmaps.ts';
import { LiveFilters } from '../capture/live-filters.ts';
import { GuestCgroup } from '../cgroups/guest-cgroup.ts';
import type { GuestCgroups } from '../cgroups/guest-cgroups.ts';
import { createChecker } from '../checks/checker.ts';
import { guestMemory } from '../devices/balloon.ts';
import type { GuestAccess } from '../guest-access.ts';
import type { GuestMachine } from '../guest-machine.ts';
import { LiveDevices } from '../hotplug/live-devices.ts';
import { LiveDisks } from '../hotplug/live-disks.ts';
import { LiveLayers } from '../layers/live-layers.ts';
import { lackingCpuFlags } from '../migration/guest-cpu.ts';
import { GuestMigration, takesPending } from '../migration/guest-migration.ts';
import type { RunningMachine } from '../migration/machine-state.ts';
import { pendingOf } from '../migration/pending.ts';
import type { MigrationStreams } from '../migration/streams.ts';
import { GuestRules } from '../network/filter/guest-rules.ts';
import type { HostPassthrough } from '../passthrough/host-passthrough.ts';
import { mapsOf } from '../processes.ts';
import { blockActivity, blockIo } from '../qmp/block-activity.ts';
import { createDiskSizes } from '../qmp/disk-sizes.ts';
import { isHeld } from '../qmp/holds.ts';
import { Monitor } from '../qmp/monitor.ts';
import type { QmpClient } from '../qmp/qmp.ts';
import { deviceTimeout, type LaunchChange, type LaunchRecord } from '../run-files.ts';
import type { MemoryLoader, MemoryTransfers } from '../saved-memory/memory-transfers.ts';
import { filesTimeoutMs, GuestEnding } from './ending.ts';
import { GuestEventQueue } from './event-queue.ts';
import { hasLoggedSignal } from './exit.ts';
import type { GuardStatus } from './guard-client.ts';
import { GuestOs } from './guest-os.ts';
import { LaunchFacts } from './launch-facts.ts';
import { LaunchFile } from './launch-file.ts';
import { PowerButton } from './power-button.ts';
import { freeingMs, GuestProcess } from './process.ts';
import { sentFrames } from './sent-frames.ts';
import { processUsage } from './usage.ts';
import { QemuWatchdog } from './watchdog.ts';

interface GuestContext extends Pick<GuestAccess, 'host' | 'files' | 'guardPath' | 'clock' | 'log'> {
  /** How the guest was started; null if that record is lost. */
  readonly launch: LaunchRecord | null;
  readonly machine: GuestMachine;
  readonly streams: MigrationStreams | undefined;
  readonly memory: MemoryTransfers;
  readonly passthrough: HostPassthrough;
  readonly cgroups?: GuestCgroups;
  /** Called when the guest was killed or detached, and no longer belongs to the driver. `cleanup` is the removal of
   * its files if that is still in progress, else null. */
  gone(guest: QemuGuest, cleanup: Promise<unknown> | null): void;
}

export class QemuGuest extends LaunchFacts implements Guest {
  readonly vm: VmId;
  readonly name: string;
  readonly wasMigrating: boolean;
  readonly wasPoweredOff: boolean;
  readonly diskSizes: GuestDiskSizes;
  readonly blockCopy: QemuBlockCopy;
  readonly hotplug: LiveDisks;
  readonly layers: LiveLayers | undefined;
  readonly copyBeforeWrite: LiveFilters | undefined;
  readonly bitmaps: LiveBitmaps | undefined;
  readonly agent: AgentPort | undefined;
  readonly checker: Guest['checker'];
  readonly rules: GuestRules;
  readonly stalls: Stalls;
  readonly cpu: GuestCgroup;
  qemuVersion: string | null = null;
  readonly #firstEpoch: Epoch;
  readonly #context: GuestContext;
  readonly #events: GuestEventQueue;
  readonly #process: GuestProcess;
  readonly #watchdog: QemuWatchdog;
  readonly #os: GuestOs;
  readonly #monitor: Monitor;
  readonly #devices: LiveDevices;
  readonly #migration: GuestMigration;
  readonly #button: PowerButton;
  readonly #ending: GuestEnding;
  /** Settles when QEMU first responds, or the guest is paused or exits. */
  readonly #up = Promise.withResolvers<void>();
  #hasResponded = false;

  constructor(identity: Pick<Guest, 'vm' | 'name' | 'epoch'>, context: GuestContext) {
    super(new LaunchFile(context.files, context.launch));
    const { clock, machine } = context;
    this.vm = identity.vm;
    this.name = identity.name;
    this.wasMigrating = context.launch?.migration === 'stopped';
    this.wasPoweredOff = context.launch?.off === true;
    this.#firstEpoch = identity.epoch;
    this.#context = context;
    this.#up.promise.catch(() => undefined); // a guest may end while nobody waits for its start
    this.#events = new GuestEventQueue(clock);
    this.stalls = new Stalls(clock);
    this.#process = this.#createProcess(context);
    this.#watchdog = new QemuWatchdog({
      ...context,
      name: this.name,
      process: this.#process,
      pinningMs: pinningMs(this.settings ?? {}, this.memoryBytes),
      freeingMs: () => freeingMs(this.memoryBytes),
      isReleased: () => this.#ending.isReleased,
      killing: (evidence) => (this.#ending.evidence = evidence),
    });
    const access = this.#createAccess(context);
    const { cgroups = null } = context;
    this.cpu = new GuestCgroup({ ...access, id: this.vm, cgroups, pid: () => this.#process.pid });
    this.#os = this.#createOs(access);
    this.agent = this.#os.agent;
    this.checker = this.agent && createChecker(clock, this.agent, access.qmp);
    this.#monitor = this.#createMonitor(context);
    this.rules = new GuestRules(machine.packetFilter, access);
    this.#devices = new LiveDevices({
      ...access,
      rules: this.rules,
      canThrottle: machine.hasAgentPort,
      passthrough: context.passthrough,
      emit: (event) => this.#events.emit(event),
      save: (change) => (this.#ending.isReleased ? Promise.resolve() : this.launch.update(change)),
    });
    const bitmaps = machine.layerFormat && new LiveBitmaps(access);
    this.bitmaps = bitmaps;
    this.#migration = new GuestMigration({
      ...context,
      ...access,
      setDeadline: (deadlineMs) => this.#setDeadline(deadlineMs),
      settleBitmaps: () => (bitmaps?.tracks.length ? bitmaps.settle() : undefined),
      activated: () => this.#onActivated(),
      crash: (evidence) => {
        this.#ending.evidence = evidence;
        return this.#process.requireGuard().kill();
      },
    });
    this.blockCopy = new QemuBlockCopy(access);
    this.diskSizes = createDiskSizes(access.qmp, clock);
    this.hotplug = new LiveDisks({
      ...access,
      isQemu: machine.hasAgentPort,
      attachAbsent: (disk) => this.attachDisk(disk),
    });
    const isMigrating = () => this.#migration.isActive && !this.#migration.isSaving;
    this.layers = bitmaps && new LiveLayers({ ...access, isMigrating }, bitmaps);
    this.copyBeforeWrite = bitmaps && new LiveFilters({ ...access, isMigrating }, bitmaps);
    const client = () => this.#monitor.client;
    this.#button = new PowerButton({ ...access, agent: this.agent, client });
    this.#ending = this.#createEnding(context);
  }

  get epoch(): Epoch {
    return this.launch.record?.activatedEpoch ?? this.#firstEpoch;
  }

  get devices(): GuestDevices | undefined {
    return this.#context.machine.hasAgentPort ? this.#devices : undefined;
  }

  get incoming(): IncomingMigration | null {
    return this.#migration.incoming;
  }

  get state(): Guest['state'] {
    return this.#process.state;
  }

  get pid(): number | null {
    return this.#process.pid;
  }

  /** See `LiveDevices.reconnect`. */
  reconnect(): Promise<void> {
    return this.#devices.reconnect();
  }

  get pending(): MachineState {
    const pending = pendingOf(this.launch.record, this.#context.clock.now());
    return { ...pending, ...(this.#os.wasStalled && { wasStalled: true }) } as MachineState;
  }

  get isOutOfSpace(): boolean {
    return this.#monitor.isOutOfSpace;
  }

  excuseWatchdog(): void {
    this.#os.excuseWatchdog();
  }

  /** QEMU has answered this daemon, which it does only when it has opened all disks. */
  get hasResponded(): boolean {
    return this.#hasResponded;
  }

  /** See `GuestProcess.connect`. */
  connectGuard(): Promise<GuardStatus> {
    return this.#process.connect();
  }

  /** Resolves when QEMU has responded and has its taps and USB devices, or the guest has been paused. Rejects if the guest
   * exits first. */
  async waitUntilUp(): Promise<void> {
    this.#watchdog.isStarting = this.#monitor.client === null;
    await this.#up.promise;
    await this.#devices.attached;
  }

  /** See `GuestAccess.holdImages`. */
  async holdImages(): Promise<boolean> {
    return (await this.#process.guard?.holdImages().catch(() => false)) ?? false;
  }

  /** Records that none of its locks fences. */
  async distrustLocks(): Promise<void> {
    const disks = Object.keys(this.launch.record?.diskLocks ?? {});
    await this.#saveOrThrow({ diskLocks: Object.fromEntries(disks.map((it) => [it, 'plain'])) });
  }

  async lackingCpuFlags(): Promise<string[]> {
    return lackingCpuFlags(this.#requireQmp());
  }

  /** Takes over a guest from an earlier daemon, and restarts the timers that ran there. */
  adopt(): void {
    const { record } = this.launch;
    this.#watchdog.isStarting = record?.comesUp === true;
    this.#watchdog.watchStart();
    if (record?.ends !== undefined) this.#ending.watchExit();
    if (record?.restarts === true) this.#button.repeat();
    this.stalls.set('lease', this.state === 'paused');
    if (this.state === 'paused') this.stalls.noteUnseen();
    this.#os.takeOver();
    if (record?.ends !== undefined || this.state === 'exited') this.#os.onShutdown();
    this.rules.enforce().catch(() => undefined); // its devices repeat that
  }

  /** For an adopted guest whose processors a migration may have stopped. Only the holder of the lease may start them, so
   * the guest is paused, and continues at its next `resume`. Never waits long. */
  async pauseIfInterrupted(timeoutMs: number): Promise<void> {
    if (!this.wasMigrating || this.state !== 'running') return;
    const paused = this.pause();
    if (await settlesWithin(this.#context.clock, timeoutMs, paused)) return;
    paused.then(
      () => this.#events.emit({ type: 'paused' }),
      () => undefined, // the guard is connected again, and reports the pause
    );
  }

  /** For a guest that was started to receive a migration: admits the source's stream, or loads the saved memory. */
  async receive(source: HostId | MemoryLoader, machine: RunningMachine): Promise<void> {
    // Otherwise the guest would find its port disconnected when it arrives.
    this.#os.heartbeat.start();
    await this.#migration.receive(source, machine);
  }

  machineState(limits?: MigrationLimits): Promise<MachineState> {
    return this.#migration.machineState(limits);
  }

  async migrate(request: OutgoingRequest): Promise<OutgoingMigration> {
    if (!takesPending(request)) this.#os.assertMayLeave();
    return this.#migration.send(request);
  }

  async saveMemory(to: ServedDisk): Promise<OutgoingMigration> {
    this.#os.assertMayLeave();
    return this.#migration.save(to);
  }

  async usage(): Promise<GuestUsage | null> {
    const { pid } = this.#process;
    const usage = pid === null ? null : await processUsage(pid, this.#context.files);
    const { client } = this.#monitor;
    const hasBalloon = this.launch.record?.machine?.settings?.balloon === true;
    if (usage === null || client === null || !hasBalloon || this.state !== 'running') return usage;
    return { ...usage, ...(await guestMemory(client)) };
  }

  async diskIo(): Promise<DiskIo[] | null> {
    const { client } = this.#monitor;
    return this.state === 'running' && client !== null ? blockIo(client) : null;
  }

  /** See `GuestProcess.killUntilGone`. */
  killUntilGone(): void {
    void this.#process.killUntilGone();
  }

  handle(onEvent: (event: GuestEvent) => void): void {
    this.#events.setHandler(onEvent);
    if (this.state === 'exited' || this.#ending.isReleased) return;
    this.#os.heartbeat.start();
    if (this.incoming === null) this.agent?.start();
  }

  async pathActivity(): Promise<DiskActivity | null> {
    const { client } = this.#monitor;
    return this.state === 'running' && client !== null ? blockActivity(client) : null;
  }

  async sentFrames(): Promise<number | null> {
    if (this.endsAtDeadline) return null;
    const nics = this.#context.machine.hasAgentPort ? this.launch.record?.machine?.nics : [];
    return await sentFrames(this.#monitor.client, this.taps, nics ?? []);
  }

  async begin(): Promise<void> {
    await this.#migration.begin();
    this.#devices.announce().catch(() => undefined);
  }

  extend(deadlineMs: number): void {
    this.#process.extend(deadlineMs);
    // The answer to a resume may have been lost.
    if (this.state === 'running') this.stalls.set('lease', false);
  }

  async extendAndConfirm(deadlineMs: number): Promise<void> {
    const state = await this.#process.requireGuard().extend(deadlineMs);
    if (state !== 'running') throw new HoldfastError('not-running', `its guest is ${state}`);
  }

  get foundDeadlineMs(): number {
    return this.#process.foundDeadlineMs;
  }

  nudge(): void {
    if (!this.#context.machine.hasAgentPort || this.state !== 'running') return;
    // Not Shift, which opens the menu of GRUB.
    const keys = [{ type: 'qcode', data: 'ctrl' }];
    this.#monitor.client?.execute('send-key', { keys }).catch(() => undefined);
  }

  async pause(): Promise<void> {
    if (this.endsAtDeadline) this.cpu.release();
    await this.#process.pause();
    this.stalls.set('lease', this.state === 'paused');
  }

  async resume(deadlineMs: number): Promise<void> {
    await this.#setDeadline(deadlineMs);
    // If the lease lapsed while QEMU was starting, `start` no longer waits for its first response, so a timer has to.
    this.#watchdog.watchStart();
    if (this.#monitor.client !== null) this.#devices.reconcile();
    await this.#migration.resumed();
    await this.#monitor.continue();
  }

  powerDown(): Promise<void> {
    return this.#button.press();
  }

  async expectRestart(restarts: boolean): Promise<void> {
    if (this.#ending.isReleased) return;
    await this.#saveOrThrow({ restarts });
  }

  get isDrained(): boolean {
    return this.#ending.isDrained;
  }

  async notePowerOff(): Promise<void> {
    await this.#saveOrThrow({ off: true });
  }

  async reset(): Promise<void> {
    // A QEMU that lingers could run again after a reset, when its changes have been stored.
    if (this.#monitor.endReason !== null) {
      throw new HoldfastError('not-running', `VM ${this.name} has powered itself off`);
    }
    await this.#requireQmp().execute('system_reset');
  }

  setCdromEjected(ejected: boolean, drive?: CdromName): Promise<void> {
    return this.#devices.setCdromEjected(ejected, drive);
  }

  closeIso(drive: CdromName): Promise<void> {
    return this.#devices.closeIso(drive);
  }

  attachDisk(disk: ServedDisk): Promise<void> {
    return this.#devices.attachDisk(disk);
  }

  powerOff(): Promise<void> {
    return this.#ending.powerOff();
  }

  kill(): Promise<void> {
    return this.#ending.kill();
  }

  detach(): Promise<void> {
    return this.#ending.detach();
  }

  #logError(level: 'info' | 'warn', message: string, error: unknown): void {
    this.#context.log[level](message, { vm: this.name, error: String(error) });
  }

  async #setDeadline(deadlineMs: number): Promise<void> {
    await this.#process.requireGuard().resume(deadlineMs);
    this.#process.markResumed();
    this.stalls.set('lease', false);
    this.#monitor.ensureConnected();
  }

  /** A guest may let go of a device at any time: long after it was asked, on another host, or because its user ejects it. */
  #findLeftDevices(): void {
    if (!this.#context.machine.hasAgentPort) return;
    this.hotplug.findLeft().then(
      (names) => {
        for (const name of names) this.#events.emit({ type: 'deviceLeft', name });
      },
      (error: unknown) => this.#logError('info', "cannot compare the guest's devices", error),
    );
  }

  #identify(): void {
    const version = this.#monitor.client?.version ?? null;
    if (version === this.qemuVersion) return;
    this.qemuVersion = version;
    if (this.#events.hasHandler) this.#events.emit({ type: 'identified' });
  }

  #onActivated(): void {
    this.#os.onMigrated();
    if (this.#ending.isReleased || this.state === 'exited') return;
    this.#monitor.onHeartbeat();
    if (this.#events.hasHandler) this.agent?.start();
    // QEMU announces a migrated guest by itself, but it may have spent its repeats while it waited.
    this.#devices.announce().catch(() => undefined);
  }

  #requireQmp(): QmpClient {
    if (this.state !== 'running') {
      throw new HoldfastError('not-running', `VM ${this.name} is ${this.state}`);
    }
    if (this.#monitor.client !== null) return this.#monitor.client;
    throw new HoldfastError('unreachable', `QEMU of VM ${this.name} is not responding`);
  }

  /** Updates the launch record; rejects if the write fails or hangs. */
  #saveOrThrow(change: LaunchChange, limitMs = filesTimeoutMs): Promise<void> {
    const { files, clock } = this.#context;
    const late = () => deviceTimeout(this.name, files);
    return inTime(clock, limitMs, this.launch.update(change), late);
  }

  /** Updates the launch record in the background; a failure is only logged. */
  #save(change: LaunchChange): void {
    if (this.#ending.isReleased) return;
    this.launch.update(change).catch((error: unknown) => {
      this.#context.log.warn('cannot update the launch record of a guest', {
        error: String(error),
      });
    });
  }

  #createAccess(context: GuestContext): GuestAccess {
    return {
      ...context,
      vm: this.name,
      isRunning: () => !this.#ending.isReleased && this.state === 'running',
      isMigrating: () => this.#migration.isActive,
      qmp: () => this.#requireQmp(),
      record: () => this.launch.record,
      holdImages: () => this.holdImages(),
      save: (change, limitMs) =>
        this.#ending.isReleased ? Promise.resolve() : this.#saveOrThrow(change, limitMs),
      betweenChanges: (task) => this.#devices.betweenChanges(task),
    };
  }

  #createEnding(context: GuestContext): GuestEnding {
    return new GuestEnding({
      ...context,
      name: this.name,
      launch: this.launch,
      events: this.#events,
      process: this.#process,
      watchdog: this.#watchdog,
      os: this.#os,
      monitor: this.#monitor,
      migration: this.#migration,
      cpu: this.cpu,
      rules: this.rules,
      bitmaps: this.bitmaps,
      up: this.#up,
      save: (change) => this.#saveOrThrow(change),
      logError: (...entry) => this.#logError(...entry),
      gone: (cleanup) => context.gone(this, cleanup),
    });
  }

  #createOs(access: GuestAccess): GuestOs {
    return new GuestOs({
      ...access,
      hasAgentPort: this.#context.machine.hasAgentPort,
      stalls: this.stalls,
      cpu: this.cpu,
      state: () => this.state,
      isReleased: () => this.#ending.isReleased,
      saveInBackground: (change) => this.#save(change),
      emit: (event) => this.#events.emit(event),
      onHeartbeat: () => this.#monitor.onHeartbeat(),
    });
  }

  #createProcess(context: GuestContext): GuestProcess {
    return new GuestProcess({
      ...context,
      name: this.name,
      endsAtDeadline: this.endsAtDeadline,
      freeingMs: () => freeingMs(this.memoryBytes),
      isReleased: () => this.#ending.isReleased,
      isObserved: () => this.#events.hasHandler,
      on: {
        connected: () => this.#monitor.ensureConnected(),
        paused: () => {
          this.stalls.set('lease', true);
          this.stalls.noteUnseen(); // this daemon may have stalled since the deadline
          this.#up.resolve();
          this.#migration.paused();
          this.#events.emit({ type: 'paused' });
        },
        exited: (exit) => {
          this.#os.stopListening();
          void this.#ending.reportExit(exit);
        },
      },
    });
  }

  #createMonitor({ files, clock, log, machine }: GuestContext): Monitor {
    const { hasAgentPort } = machine;
    return new Monitor({
      path: files.qmpSocket,
      vm: this.name,
      clock,
      log,
      hasAgentPort,
      maps: async () => (this.#process.pid === null ? null : mapsOf(this.#process.pid)),
      wasSignalled: () => hasLoggedSignal(files, this.launch.record, clock),
      isHeld: (client) => isHeld(client, () => this.launch.record),
      isWanted: () => !this.#ending.isReleased && this.state === 'running',
      on: {
        connected: () => {
          this.#identify();
          this.#hasResponded = true;
          this.#watchdog.isStarting = false;
          if (this.launch.record?.comesUp === true) {
            this.#save({ comesUp: false });
            if (hasAgentPort) this.#devices.loadModules();
          } else this.#findLeftDevices();
          void this.#os.checkPanic();
          this.#devices.reconcile();
          this.#up.resolve();
        },
        portsClosed: () => this.#os.onPortsClosed(),
        panicked: (canContinue) => this.#os.onPanic(canContinue),
        dumpAnnounced: () => this.#os.onDumpAnnounced(),
        processors: (areStopped) => this.stalls.set('processors', areStopped),
        busy: (forMs) => this.stalls.begin('monitor', forMs),
        deviceDeleted: () => {
          this.#migration.onDeviceLeft();
          this.#findLeftDevices();
        },
        watchdogExpired: () => this.#os.onWatchdogExpired(),
        reset: () => this.#os.onReset(),
        ioError: (node, detail) =>
          this.#events.emit({ type: 'ioError', disk: this.#diskOf(node), detail }),
        writeFailed: (node, detail) =>
          this.#events.emit({ type: 'writeFailed', disk: this.#diskOf(node), detail }),
        space: () => this.#events.emit({ type: 'faultsChanged' }),
        migration: (status) => this.#migration.report(status),
        shutdown: (ends) => {
          this.#os.onShutdown();
          this.#save({ ends });
          this.#ending.watchExit();
          this.#ending.onLingering(ends);
        },
      },
    });
  }

  #diskOf(node: string): string {
    return this.disks?.find((it) => node === it || node.startsWith(`${it}-`)) ?? 'unknown';
  }
}
