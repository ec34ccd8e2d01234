// One guest as the daemon sees it: a set of connections to processes that outlive the daemon. The guard says whether
// the guest may run and how it ended. QEMU's monitor reports what QEMU knows. The heartbeat port, or the QEMU guest
// agent, carries what the guest itself reports. Each connection may break and is made again. Only the guard's word
// decides `state`.

import { HoldfastError, isError } from '../model/errors.ts';
import type { Epoch, VmId } from '../model/ids.ts';
import type { Clock, Timer } from '../ports/clock.ts';
import type { DiskActivity, Guest, GuestEvent, ServedDisk } from '../ports/guests.ts';
import type { Log } from '../ports/log.ts';
import { GuestAgent } from './agent/guest-agent.ts';
import { HeartbeatReader } from './agent/heartbeat.ts';
import { LiveDevices } from './devices/live-devices.ts';
import { GuardClient, type GuardStatus, type GuestExit } from './guard/client.ts';
import { type Exited, exitEvent } from './guard/exit.ts';
import { nobodyListens } from './line-socket.ts';
import { endProcessesOf, stopProcess } from './processes.ts';
import { blockActivity } from './qmp/block-activity.ts';
import { Monitor } from './qmp/monitor.ts';
import type { QmpClient } from './qmp/qmp.ts';
import {
  endsInTime,
  guestFailed,
  type LaunchRecord,
  type RunFiles,
  removeRunFiles,
  unanswered,
  writeRecord,
} from './run-files.ts';

export interface GuestContext {
  /** This host's name, for messages. */
  readonly host: string;
  readonly files: RunFiles;
  readonly clock: Clock;
  readonly log: Log;
  /** How the guest was started; null if that record is lost. */
  readonly launch: LaunchRecord | null;
  readonly hasAgentPort: boolean;
  /** Called when the guest was killed or detached, and no longer belongs to the driver. `clearing` is the removal of
   * its files if that is still under way, else null. */
  gone(guest: QemuGuest, clearing: Promise<unknown> | null): void;
}

const powerDownAgainMs = 5000;
/** A guard answers in microseconds; one that does not within this time is stopped or starved. */
const guardTimeoutMs = 10_000;
/** How long `pause` waits for the guard before it stops the guest without it. Voters protect a lock for one second
 * (the safety margin) beyond its deadline, and the guest must have stopped by then, with or without its guard. */
const guardLateMs = 500;
const retryMs = 250;
/** How long QEMU may take to exit after it has announced that. QEMU 7.2 never exits if a command was under way at that
 * moment: it waits for its own monitor (`monitor_cleanup`). */
const endsWithinMs = 10_000;
/** How long ending a guest may wait for its run files. The VM's lock is kept until the guest has ended, and a guest
 * has ended even if its files are still there. */
const filesTimeoutMs = 3000;
/** How long QEMU may take to answer for the first time; on a loaded machine its start takes seconds. */
export const startTimeoutMs = 30_000;

export class QemuGuest implements Guest {
  readonly vm: VmId;
  readonly name: string;
  readonly epoch: Epoch;
  readonly #context: GuestContext;
  #launch: LaunchRecord | null;
  /** Settles when the last queued write of the launch record is done. */
  #written: Promise<void> = Promise.resolve();
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #heartbeat: HeartbeatReader;
  /** Null if the machine has no port for a guest agent. */
  readonly #agent: GuestAgent | null;
  readonly #monitor: Monitor;
  readonly #devices: LiveDevices;
  #answer: Timer | null = null;
  #state: Guest['state'] = 'running';
  #guard: GuardClient | null = null;
  /** Process id of the guest; null until the guard has told it. */
  #pid: number | null = null;
  /** QEMU has not answered since it was started. */
  #comesUp = false;
  /** Killed, switched off or detached: no more events, no more reconnects. */
  #over = false;
  #killing: Promise<void> | null = null;
  #ending: Promise<boolean> | null = null;
  #handler: ((event: GuestEvent) => void) | null = null;
  readonly #queue: GuestEvent[] = [];
  #delivering = false;
  readonly #contact: Promise<void>;
  #contactMade: () => void = () => {};
  #contactFailed: (error: HoldfastError) => void = () => {};

  constructor(
    identity: { readonly vm: VmId; readonly name: string; readonly epoch: Epoch },
    context: GuestContext,
  ) {
    this.vm = identity.vm;
    this.name = identity.name;
    this.epoch = identity.epoch;
    this.#context = context;
    this.#launch = context.launch;
    this.#clock = context.clock;
    this.#log = context.log;
    this.#heartbeat = new HeartbeatReader({
      path: context.files.heartbeatSocket,
      clock: context.clock,
      log: context.log,
      onLine: (line) => this.#onHeard(line),
    });
    this.#monitor = this.#monitorOf(context);
    this.#agent = context.hasAgentPort ? this.#agentOf(context) : null;
    this.#devices = this.#devicesOf(context);
    this.#contact = new Promise((resolve, reject) => {
      this.#contactMade = resolve;
      this.#contactFailed = reject;
    });
    this.#contact.catch(() => {});
  }

  #agentOf({ files, clock }: GuestContext): GuestAgent {
    return new GuestAgent({
      ...{ path: files.agentSocket, clock },
      isRunning: () => this.#state === 'running',
      onAnswer: () => this.#onHeard('the guest agent answers'),
      onAddresses: (addresses) => this.#emit({ type: 'addresses', addresses }),
    });
  }

  #devicesOf({ host, clock, log }: GuestContext): LiveDevices {
    return new LiveDevices({
      ...{ vm: this.name, host, clock, log },
      qmp: () => this.#needQmp(),
      isRunning: () => !this.#over && this.#state === 'running',
      record: () => this.#launch,
      remember: (change) => (this.#over ? Promise.resolve() : this.#remember(change)),
    });
  }

  #monitorOf({ files, clock, log, hasAgentPort }: GuestContext): Monitor {
    return new Monitor({
      ...{ path: files.qmpSocket, vm: this.name, clock, log, hasAgentPort },
      isWanted: () => !this.#over && this.#state === 'running',
      on: {
        connected: () => {
          this.#comesUp = false;
          if (this.#launch?.comesUp === true) this.#note({ comesUp: false });
          this.#devices.reconcile();
          this.#contactMade();
        },
        mute: () => {
          if (!this.wasHeard || this.isMute) return;
          this.#note({ mute: true });
          this.#emit({ type: 'mute' });
        },
        panicked: () => this.#emit({ type: 'panicked' }),
        reset: () => {
          if (this.wasHeard) this.#note({ heard: false, mute: false });
          this.#emit({ type: 'reset' });
          this.#agent?.forgetAddresses();
        },
        ioError: (node, detail) => {
          const disk = this.disks?.includes(node) ? node : 'unknown';
          this.#emit({ type: 'ioError', disk, detail });
        },
        ending: (ends) => {
          this.#note({ ends });
          this.#mustEnd();
        },
      },
    });
  }

  get state(): Guest['state'] {
    return this.#state;
  }

  get memoryBytes(): number {
    return this.#launch?.memoryBytes ?? 0;
  }

  get disks(): readonly string[] | null {
    return this.#launch?.disks ?? null;
  }

  get wasHeard(): boolean {
    return this.#launch?.heard === true;
  }

  get isMute(): boolean {
    return this.#launch?.mute === true;
  }

  async pathActivity(): Promise<DiskActivity | null> {
    const { client } = this.#monitor;
    return this.#state === 'running' && client !== null ? blockActivity(client) : null;
  }

  /** Connects to the guard and adopts the state that it reports; rejects like `LineSocket.connect`. */
  async connectGuard(): Promise<GuardStatus> {
    const options = { clock: this.#clock, timeoutMs: guardTimeoutMs };
    let connected: GuardClient | null = null;
    const guard = await GuardClient.connect(this.#context.files.guardSocket, options, {
      pausedByDeadline: () => this.#onPaused(),
      exited: (exit) => this.#onExit(exit),
      closed: () => this.#onGuardClosed(connected),
    });
    connected = guard;
    let status: GuardStatus;
    try {
      status = await guard.status();
    } catch (error) {
      guard.close();
      throw error;
    }
    if (this.#over) guard.close();
    this.#guard = guard;
    this.#pid = status.pid;
    // The guest may have ended right after the guard's answer. If so, the exit has been reported by now, and is newer.
    if (this.#hasExited()) return status;
    if (status.state === 'exited' && status.exit !== null) this.#onExit(status.exit);
    else if (status.state === 'running') this.#state = 'running';
    else if (status.state === 'pausing') void this.#seekPause(guard);
    else if (status.pause === 'deadline') this.#onPaused();
    else if (status.pause === 'command') {
      // Whoever asked for the pause may have given up waiting, and must learn of it from an event.
      if (this.#handler === null) this.#state = 'paused';
      else this.#onPaused();
    }
    this.#monitor.seek();
    return status;
  }

  /** Polls until a pausing guest has stopped. A guest that waits in the kernel, for example for storage that hangs,
   * has received SIGSTOP but is not stopped yet, and its lock must not be given to others before it is. The guard
   * answers a `pause` only to the client that asked for it. */
  async #seekPause(guard: GuardClient): Promise<void> {
    while (this.#guard === guard && this.#state === 'running') {
      await this.#wait(retryMs);
      const state = await guard.status().then(
        ({ state }) => state,
        () => null,
      );
      if (state === 'paused') this.#onPaused();
      if (state !== 'pausing') return;
    }
  }

  /** Resolves when QEMU has answered and its taps are attached, or the guest has been paused; rejects if the guest ends
   * first. */
  async contact(): Promise<void> {
    this.#comesUp = this.#monitor.client === null;
    await this.#contact;
    await this.#devices.network;
  }

  extend(deadlineMs: number): void {
    this.#guard?.extend(deadlineMs).then(
      (state) => {
        if (state === 'paused' && this.#state === 'running') this.#onPaused();
      },
      (error: unknown) =>
        this.#log.debug('the deadline was not extended', { error: String(error) }),
    );
  }

  async pause(): Promise<void> {
    if (this.#state === 'exited') return;
    if (this.#guard === null) await this.#stopUnguarded(() => this.#guard === null);
    let isWaiting = true;
    const late = this.#clock.after(guardLateMs, () => void this.#stopUnguarded(() => isWaiting));
    try {
      await this.#needGuard().pause();
    } finally {
      isWaiting = false;
      late.cancel();
    }
    if (this.state !== 'exited') this.#state = 'paused';
  }

  /** Stops the guest without its guard: a guard that is itself stopped stops nobody, and the deadline does not wait.
   * `state` still follows the guard's word alone. */
  async #stopUnguarded(isWanted: () => boolean): Promise<void> {
    // If this guest was detached, another daemon may own it by now.
    if (this.#pid === null || this.#over || this.#hasExited()) return;
    this.#log.warn('the guard of a guest does not answer: it is stopped without it', {
      vm: this.name,
    });
    await stopProcess(this.#context.files, this.#pid, isWanted);
  }

  async resume(deadlineMs: number): Promise<void> {
    await this.#needGuard().resume(deadlineMs);
    if (this.#state !== 'exited') this.#state = 'running';
    this.#monitor.seek();
    // The lease lapsed while QEMU came up, so `start` no longer waits for its first answer: a timer has to.
    if (this.#comesUp) this.#mustAnswer();
    if (this.#monitor.client !== null) this.#devices.reconcile();
    await this.#monitor.continue();
  }

  async powerDown(): Promise<void> {
    try {
      await this.#needQmp().execute('system_powerdown');
    } catch (error) {
      // A QEMU that is slow to answer is asked again, too.
      if (!isError(error, 'timeout') && !isError(error, 'unreachable')) throw error;
    }
    this.#askAgain();
  }

  async expectRestart(restarts: boolean): Promise<void> {
    if (this.#over) return;
    const kept = this.#remember({ restarts });
    if (!(await endsInTime(kept, this.#clock, filesTimeoutMs))) {
      throw unanswered(this.name, this.#context.files);
    }
    await kept;
  }

  /** Repeats the power-down request: a guest that was still booting has missed it, and one that got it takes the
   * repeat for the same request. */
  #askAgain(): void {
    this.#clock.after(powerDownAgainMs, () => {
      if (this.#state !== 'running') return;
      this.#monitor.client?.execute('system_powerdown').catch(() => undefined);
      this.#askAgain();
    });
  }

  async reset(): Promise<void> {
    await this.#needQmp().execute('system_reset');
  }

  setCdromEjected(ejected: boolean): Promise<void> {
    return this.#devices.setCdromEjected(ejected);
  }

  attachDisk(disk: ServedDisk): Promise<void> {
    return this.#devices.attachDisk(disk);
  }

  /** Updates the launch record, for a later daemon that finds this guest. Writes are queued, one at a time. */
  #remember(news: Partial<Omit<LaunchRecord, 'vm'>>): Promise<void> {
    if (this.#launch === null) return Promise.resolve();
    const launch = { ...this.#launch, ...news };
    this.#launch = launch;
    const write = () => writeRecord(this.#context.files, launch);
    const written = this.#written.then(write);
    this.#written = written.catch(() => undefined);
    return written;
  }

  #onHeard(line: string): void {
    if (!this.wasHeard || this.isMute) this.#note({ heard: true, mute: false });
    this.#emit({ type: 'heartbeat', line });
    this.#monitor.heard();
  }

  #note(news: Partial<Omit<LaunchRecord, 'vm'>>): void {
    if (this.#over) return;
    this.#remember(news).catch((error: unknown) => {
      this.#log.warn('what was heard of a guest is not kept', { error: String(error) });
    });
  }

  async switchOff(): Promise<void> {
    this.#over = true;
    this.#queue.length = 0;
    this.#heartbeat.stop();
    this.#agent?.stop();
    try {
      await this.#needGuard().kill();
      this.#state = 'exited';
      const kept = this.#remember({ off: true });
      if (!(await endsInTime(kept, this.#clock, filesTimeoutMs))) {
        throw unanswered(this.name, this.#context.files);
      }
      await kept;
    } catch (error) {
      this.#log.warn('that a guest was switched off is known to this daemon only', {
        vm: this.name,
        error: String(error),
      });
      try {
        await this.kill();
      } catch (problem) {
        // Every process of the guest has received SIGKILL. It ends when its storage lets it, maybe under another
        // daemon.
        await endsInTime(this.#remember({ off: true }), this.#clock, filesTimeoutMs);
        throw problem;
      }
    }
  }

  kill(): Promise<void> {
    this.#killing ??= this.#kill().catch((error: unknown) => {
      this.#killing = null; // it can be tried again
      throw error;
    });
    return this.#killing;
  }

  handle(onEvent: (event: GuestEvent) => void): void {
    this.#handler = onEvent;
    this.#deliver();
    if (this.#state === 'exited' || this.#over) return;
    this.#heartbeat.start();
    this.#agent?.start();
  }

  detach(): void {
    this.#letGo();
    this.#context.gone(this, null);
  }

  #letGo(): void {
    this.#over = true;
    this.#queue.length = 0;
    this.#guard?.close();
    this.#monitor.close();
    this.#heartbeat.stop();
    this.#agent?.stop();
    this.#answer?.cancel();
  }

  async #kill(): Promise<void> {
    this.#over = true;
    this.#queue.length = 0;
    // Reject this at once: nobody connects to QEMU any more, and ending the guest may fail or take long.
    this.#contactFailed(guestFailed(`VM ${this.name} was killed`));
    try {
      const guard = this.#needGuard();
      await guard.kill();
      await guard.release();
    } catch (error) {
      this.#log.info('the processes of the guest are ended without its guard', {
        vm: this.name,
        error: String(error),
      });
      if (!(await this.#endProcesses())) {
        throw new HoldfastError('timeout', `processes of VM ${this.name} do not end`);
      }
    }
    this.#state = 'exited';
    this.#letGo();
    // Leftover files do no harm: the guest has ended, and whoever finds the files will notice that.
    const stay = (error: unknown) =>
      this.#log.warn('the run files of a guest that has ended stay', {
        vm: this.name,
        error: String(error),
      });
    const cleared = this.#written.then(() => removeRunFiles(this.#context.files)).catch(stay);
    const isCleared = await endsInTime(cleared, this.#clock, filesTimeoutMs);
    if (!isCleared) stay(unanswered(this.name, this.#context.files));
    this.#context.gone(this, isCleared ? null : cleared);
  }

  #hasExited(): boolean {
    return this.#state === 'exited';
  }

  #needGuard(): GuardClient {
    if (this.#guard !== null) return this.#guard;
    throw new HoldfastError(
      'unreachable',
      `there is no connection to the guard of VM ${this.name}`,
    );
  }

  #needQmp(): QmpClient {
    if (this.#state !== 'running') {
      throw new HoldfastError('not-running', `VM ${this.name} is ${this.#state}`);
    }
    if (this.#monitor.client !== null) return this.#monitor.client;
    throw new HoldfastError('unreachable', `QEMU of VM ${this.name} does not answer`);
  }

  #emit(event: GuestEvent): void {
    if (this.#over) return;
    this.#queue.push(event);
    this.#deliver();
  }

  /** Hands events to the handler, in order and never inside a caller's call. */
  #deliver(): void {
    if (this.#handler === null || this.#delivering || this.#queue.length === 0) return;
    this.#delivering = true;
    this.#clock.defer(() => {
      this.#delivering = false;
      for (const event of this.#queue.splice(0)) {
        if (!this.#over) this.#handler?.(event);
      }
    });
  }

  #onPaused(): void {
    if (this.#state !== 'running') return;
    this.#state = 'paused';
    this.#contactMade();
    this.#emit({ type: 'paused' });
  }

  /** `exit` is null if the guard is gone, and with it the knowledge of how the guest ended. */
  #onExit(exit: GuestExit | null): void {
    if (this.#state === 'exited') return;
    this.#state = 'exited';
    this.#heartbeat.stop();
    this.#agent?.stop();
    void this.#concludeExit(exit);
  }

  /** Waits for QEMU's last events before it reports the exit: SHUTDOWN and its reason may still be in the socket. */
  async #concludeExit(exit: GuestExit | null): Promise<void> {
    await this.#monitor.lastWords();
    const { files } = this.#context;
    const logOffset = this.#launch?.logOffset ?? 0;
    const endReason = this.#monitor.endReason ?? this.#launch?.ends ?? null;
    const event: Exited =
      this.#launch?.off === true
        ? { type: 'exited', clean: true, detail: 'its user wanted it off' }
        : await exitEvent(exit, endReason, files, logOffset, this.#clock);
    this.#contactFailed(guestFailed(`VM ${this.name}: ${event.detail}`));
    const isReboot = event.clean && this.#launch?.restarts === true && this.#launch.off !== true;
    this.#emit(isReboot ? { ...event, clean: false, detail: 'it shut down for a reboot' } : event);
  }

  #onGuardClosed(guard: GuardClient | null): void {
    if (guard === null || this.#guard !== guard) return;
    this.#guard = null;
    if (!this.#over && this.#state !== 'exited') void this.#regainGuard();
  }

  /** Reconnects to the guard. It either gave this client's place to another one, or is dead and the guest with it. */
  async #regainGuard(): Promise<void> {
    while (!this.#over) {
      try {
        await this.connectGuard();
        return;
      } catch (error) {
        if (nobodyListens(error)) break;
        this.#log.error('the guard does not answer', { vm: this.name, error: String(error) });
      }
      await this.#wait(retryMs);
    }
    await this.#outlast();
  }

  /** For a guest that has no working guard and did not end when it was killed: kills it again until it has ended. */
  outlast(): void {
    void this.#outlast();
  }

  async #outlast(): Promise<void> {
    while (!this.#over && !(await this.#hasEnded())) await this.#wait(retryMs);
    if (!this.#over) this.#onExit(null);
  }

  async #hasEnded(): Promise<boolean> {
    const problem = await this.#endProcesses().then(
      (ended) => (ended ? null : 'its processes do not end'),
      String,
    );
    if (problem === null) return true;
    this.#log.error('the guard of a guest is gone, and the guest not for certain', {
      vm: this.name,
      problem,
    });
    return false;
  }

  /** Runs one search at a time: a second one could still be killing processes when the VM's next guest starts. */
  #endProcesses(): Promise<boolean> {
    this.#ending ??= endProcessesOf(this.#context.files, this.#clock).finally(() => {
      this.#ending = null;
    });
    return this.#ending;
  }

  /** Takes over a guest that an earlier daemon started, and sets the time limits that applied there again. */
  found(): void {
    this.#comesUp = this.#launch?.comesUp === true;
    if (this.#comesUp) this.#mustAnswer();
    if (this.#launch?.ends !== undefined) this.#mustEnd();
    if (this.#launch?.restarts === true) this.#askAgain();
  }

  #mustEnd(): void {
    this.#clock.after(endsWithinMs, () => this.#endHanging('while it ends'));
  }

  /** Kills QEMU if it has not answered within `startTimeoutMs` from now. Time in which the guest is paused does not
   * count. */
  #mustAnswer(): void {
    this.#answer?.cancel();
    this.#answer = this.#clock.after(startTimeoutMs, () => {
      if (this.#comesUp && this.#state === 'running') this.#endHanging('while it comes up');
    });
  }

  /** Kills a QEMU that hangs. If it hangs while it ends, the guest is down and its disks are flushed by then. The
   * guard reports the exit as usual. */
  #endHanging(when: string): void {
    if (this.#over || this.#hasExited()) return;
    this.#log.warn(`QEMU hangs ${when}, and is killed`, { vm: this.name });
    this.#guard?.kill().catch((error: unknown) => {
      this.#log.error(`QEMU hangs ${when}`, { vm: this.name, error: String(error) });
    });
  }

  #wait(delayMs: number): Promise<void> {
    return new Promise((resolve) => {
      this.#clock.after(delayMs, resolve);
    });
  }
}
