// What is known of a guest's operating system. The heartbeat port or the QEMU guest agent shows that it is alive; QEMU
// reports its panics, its resets and its watchdog. The launch record keeps all this for a later daemon.

import { HoldfastError } from '../../model/errors.ts';
import type { Timer } from '../../ports/clock.ts';
import type { Guest, GuestEvent } from '../../ports/guests.ts';
import { type GuestCpu, slowdownOf } from '../../ports/hypervisor/cpu-share.ts';
import { type Stalls, stallKinds } from '../../ports/hypervisor/stalls.ts';
import { AgentPort } from '../agent/agent-port.ts';
import { HeartbeatReader } from '../agent/heartbeat.ts';
import type { GuestAccess } from '../guest-access.ts';
import { readRequests } from '../qmp/block-activity.ts';
import { isAgentPortOpen } from '../qmp/report-ports.ts';
import { guestFailed, type LaunchChange } from '../run-files.ts';

interface GuestOsOptions extends GuestAccess {
  readonly hasAgentPort: boolean;
  readonly stalls: Stalls;
  readonly cpu?: GuestCpu;
  state(): Guest['state'];
  isReleased(): boolean;
  saveInBackground(change: LaunchChange): void;
  emit(event: GuestEvent): void;
  onHeartbeat(): void;
}

/** QEMU reopens the ports of a migrated guest one by one, after its processors have started. */
const portsReopenMs = 1000;
/** A stall that has ended this long ago has not made a watchdog expire. It is above the usual timeouts. */
const watchdogMemoryMs = 120_000;
/** A guest that waits so much for processors may miss its watchdog although it is healthy. */
const starvedSlowdown = 4;
/** Heartbeats from before a panic may be read this much later than its report. */
const lateHeartbeatMs = 5000;
/** Most commands have ended by then, and so cost no write of the launch record. */
const recordCommandAfterMs = 2000;

export class GuestOs {
  readonly heartbeat: HeartbeatReader;
  readonly agent: AgentPort | undefined;
  readonly #guest: GuestOsOptions;
  /** Until then closed ports say nothing about the guest. */
  #portsKnownAtMs = 0;
  #isPanicReported = false;
  #panickedAtMs = 0;
  #commandTimer: Timer | null = null;

  constructor(guest: GuestOsOptions) {
    this.#guest = guest;
    this.heartbeat = new HeartbeatReader({
      ...guest,
      path: guest.files.heartbeatSocket,
      onLine: (line) => this.#onHeartbeat(line),
    });
    this.agent = guest.hasAgentPort ? this.#createAgent(guest) : undefined;
  }

  stopListening(): void {
    this.heartbeat.stop();
    this.agent?.stop();
  }

  onMigrated(): void {
    this.#portsKnownAtMs = this.#guest.clock.now() + portsReopenMs;
    this.takeOver();
    void this.checkPanic();
  }

  /** Continues with what the launch record says, after a restart of the daemon or a move of the guest. */
  takeOver(): void {
    const { record, stalls, clock, emit } = this.#guest;
    const { watchdogExpired, mayBeFrozen, agentBusyUntilMs, wasStalled } = record() ?? {};
    if (wasStalled === true) {
      stalls.noteUnseen();
      this.#guest.saveInBackground({ wasStalled: false });
    }
    const leftMs = agentBusyUntilMs === undefined ? undefined : agentBusyUntilMs - clock.now();
    if (mayBeFrozen === true) this.#stall('freeze', leftMs);
    else if (leftMs !== undefined) this.#stall('command', leftMs);
    if (watchdogExpired === true) emit({ type: 'watchdog' });
  }

  /** For a new connection to the monitor. A reset may have been missed, but a guest that has read nothing has not booted. */
  async checkPanic(): Promise<void> {
    const { record, clock, emit } = this.#guest;
    if (!this.#hasCrashed) return;
    const reads = await this.#reads();
    if (!this.#hasCrashed) return;
    if (reads < 0 || reads !== (record()?.readsAtPanic ?? 0)) {
      this.#forgetPanic();
      return emit({ type: 'reset', isUnseen: true });
    }
    this.#panickedAtMs = clock.now();
    emit({ type: 'dumping', isAnnounced: record()?.isDumping === true });
  }

  /** -1: unknown. */
  async #reads(): Promise<number> {
    const ask = async (): Promise<number> => readRequests(this.#guest.qmp());
    return ask().catch(() => -1);
  }

  onPortsClosed(): void {
    const guest = this.#guest;
    if (!this.#isHeard || guest.isMigrating() || guest.clock.now() < this.#portsKnownAtMs) return;
    guest.saveInBackground({ mute: true });
    guest.emit({ type: 'mute' });
  }

  /** A stall may have kept the guest from serving its watchdog. */
  get wasStalled(): boolean {
    return this.#guest.stalls.mayHaveStarvedWatchdog(watchdogMemoryMs);
  }

  onWatchdogExpired(): void {
    const { saveInBackground, emit } = this.#guest;
    if (this.wasStalled || slowdownOf(this.#guest.cpu) > starvedSlowdown)
      return this.excuseWatchdog();
    saveInBackground({ watchdogExpired: true });
    emit({ type: 'watchdog' });
  }

  excuseWatchdog(): void {
    const { log, vm, saveInBackground, emit } = this.#guest;
    log.warn(`the watchdog of ${vm} has expired in or after a stall; ignoring it`);
    saveInBackground({ isWatchdogOff: true, watchdogExpired: false });
    emit({ type: 'faultsChanged' });
  }

  onReset(): void {
    const { record, saveInBackground, emit } = this.#guest;
    this.#forgetPanic();
    this.#onAgentFree();
    if (record()?.watchdogExpired === true) saveInBackground({ watchdogExpired: false });
    if (record()?.isWatchdogOff === true) saveInBackground({ isWatchdogOff: false });
    if (record()?.heard === true) saveInBackground({ heard: false, mute: false });
    emit({ type: 'reset' });
    this.agent?.onReset();
  }

  /** For a move that does not take along what is pending: nobody would thaw the guest, or know of its panic. */
  assertMayLeave(): void {
    if (this.#guest.record()?.hasPanicked === true) {
      throw new HoldfastError('conflict', `The guest of VM ${this.#guest.vm} has panicked`, {
        hint: '',
      });
    }
    if (this.agent?.mayBeFrozen !== true) return;
    const text = `The file systems of VM ${this.#guest.vm} may be frozen: its guest agent has not confirmed the thaw`;
    throw new HoldfastError('conflict', text, { hint: 'Wait for that, or reset the VM.' });
  }

  /** QEMU stops a guest at its report, so that no daemon misses it. Resolves with whether the guest is to go on: a kernel
   * reports first, and then writes its dump or reboots. */
  async onPanic(canContinue: boolean): Promise<boolean> {
    const { hasAgentPort, emit, save } = this.#guest;
    if (!canContinue || !hasAgentPort) {
      this.#reportPanic();
      return false;
    }
    this.#noteCrash({ hasPanicked: true });
    emit({ type: 'dumping', isAnnounced: false });
    // Without the record a later daemon goes by the guest's silence.
    await save({ readsAtPanic: await this.#reads() }).catch(() => undefined);
    return true;
  }

  onDumpAnnounced(): void {
    this.#noteCrash({ isDumping: true });
    void this.#reads().then((readsAtPanic) => this.#guest.saveInBackground({ readsAtPanic }));
    this.#guest.emit({ type: 'dumping', isAnnounced: true });
  }

  /** A guest that powers off after a panic has crashed. */
  onShutdown(): void {
    if (this.#guest.record()?.hasPanicked === true) this.#reportPanic();
  }

  get #hasCrashed(): boolean {
    const { hasPanicked, isDumping } = this.#guest.record() ?? {};
    return hasPanicked === true || isDumping === true;
  }

  #noteCrash(change: LaunchChange): void {
    const { clock, stalls, saveInBackground } = this.#guest;
    this.#panickedAtMs = clock.now();
    saveInBackground(change);
    this.#onAgentFree();
    stalls.set('freeze', false);
  }

  /** A guest that has crashed is silent for that reason, whatever its agent was asked. */
  #stall(kind: 'freeze' | 'command', forMs?: number): void {
    if (!this.#hasCrashed) this.#guest.stalls.set(kind, true, forMs);
  }

  #forgetPanic(): void {
    if (this.#hasCrashed) this.#guest.saveInBackground({ hasPanicked: false, isDumping: false });
  }

  #reportPanic(): void {
    if (!this.#isPanicReported) this.#guest.emit({ type: 'panicked' });
    this.#isPanicReported = true;
  }

  get #isHeard(): boolean {
    const record = this.#guest.record();
    return record?.heard === true && record.mute !== true;
  }

  #onHeartbeat(line: string): void {
    if (this.#guest.clock.now() > this.#panickedAtMs + lateHeartbeatMs) this.#forgetPanic();
    if (!this.#isHeard) this.#guest.saveInBackground({ heard: true, mute: false });
    this.#guest.emit({ type: 'heartbeat', line });
    this.#guest.onHeartbeat();
  }

  #createAgent(guest: GuestOsOptions): AgentPort {
    return new AgentPort({
      ...guest,
      path: guest.files.agentSocket,
      isRunning: () => guest.state() === 'running',
      onAddresses: (addresses) => guest.emit({ type: 'addresses', addresses }),
      isPortOpen: () => isAgentPortOpen(guest.qmp()),
      isGone: () => guest.isReleased() || guest.state() === 'exited',
      onAnswer: () => {
        this.#onAgentFree();
        this.#onHeartbeat('the guest agent answers');
      },
      onCommand: () => this.#onCommand(),
      onThawFailed: (detail) => {
        if (guest.record()?.thawProblem !== undefined) return;
        guest.saveInBackground({ thawProblem: detail });
        guest.emit({ type: 'thawFailed', detail });
      },
      mayBeFrozen: () => guest.record()?.mayBeFrozen === true,
      record: (mayBeFrozen) => this.#recordFreeze(mayBeFrozen),
    });
  }

  async #recordFreeze(mayBeFrozen: boolean): Promise<void> {
    const { record, isReleased, stalls, clock, save, emit } = this.#guest;
    if (record() === null || isReleased()) throw guestFailed('a freeze cannot be recorded');
    const wasOverdue = record()?.thawProblem !== undefined;
    const agentBusyUntilMs = mayBeFrozen ? clock.now() + stallKinds.freeze.maxMs : undefined;
    if (mayBeFrozen) this.#stall('freeze');
    else stalls.set('freeze', false);
    const saved = save({ mayBeFrozen, agentBusyUntilMs, thawProblem: undefined });
    if (wasOverdue) emit({ type: 'faultsChanged' });
    await saved;
  }

  #onCommand(): void {
    const { clock, saveInBackground } = this.#guest;
    const agentBusyUntilMs = clock.now() + stallKinds.command.maxMs;
    this.#onAgentFree();
    this.#stall('command');
    this.#commandTimer = clock.after(recordCommandAfterMs, () =>
      saveInBackground({ agentBusyUntilMs }),
    );
  }

  /** The agent carries out commands in order, so any answer ends an earlier command. */
  #onAgentFree(): void {
    const { stalls, record, saveInBackground } = this.#guest;
    this.#commandTimer?.cancel();
    stalls.set('command', false);
    if (record()?.agentBusyUntilMs !== undefined && record()?.mayBeFrozen !== true)
      saveInBackground({ agentBusyUntilMs: undefined });
  }
}
