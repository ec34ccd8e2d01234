// The process of a guest, controlled through its guard. Only the guard decides whether the guest counts as running,
// paused or exited. A lost connection is re-established; if the guard is dead, the guest is killed, and counts as
// exited only once all its processes are gone.

import { HoldfastError } from '../../model/errors.ts';
import { fastTimings } from '../../model/settings/timing-profile.ts';
import { pause as sleep } from '../../ports/clock.ts';
import type { Guest } from '../../ports/guests.ts';
import type { GuestAccess } from '../guest-access.ts';
import { hasNoListener } from '../line-socket.ts';
import { killGuardOf, killProcessesOf, stopProcess } from '../processes.ts';
import { GuardClient, type GuardState, type GuardStatus, type GuestExit } from './guard-client.ts';

/** A guard responds in microseconds; one that takes this long is stopped or starved. */
const guardTimeoutMs = 10_000;
/** How long `pause` waits for the guard before it stops the guest directly. Voters protect a lock for the safety
 * margin beyond its deadline, and the guest must have stopped by then, with or without its guard and in any profile. */
const guardLateMs = fastTimings.safetyMarginMs / 2;
const retryMs = 250;

/** How much longer a large guest may take to exit. The kernel frees small pages at about 10 GiB a second. */
export const freeingMs = (memoryBytes: number): number => Math.floor(memoryBytes / 2 ** 30) * 250;

export interface GuestProcessOptions extends Pick<GuestAccess, 'files' | 'clock' | 'log'> {
  readonly name: string;
  /** See `Guest.endsAtDeadline`. */
  readonly endsAtDeadline: boolean;
  freeingMs(): number;
  /** The guest was killed, powered off or detached. */
  isReleased(): boolean;
  /** Somebody handles the guest's events already. */
  isObserved(): boolean;
  readonly on: {
    /** A guard connection is up, and `state` follows its status. */
    connected(): void;
    /** The guest was paused, other than by a `pause` call that is still waiting. */
    paused(): void;
    /** `exit` is null if the guard is gone, and the exit status with it. */
    exited(exit: GuestExit | null): void;
  };
}

export class GuestProcess {
  readonly #options: GuestProcessOptions;
  #state: Guest['state'] = 'running';
  #guard: GuardClient | null = null;
  /** Null until the guard has reported it. */
  #pid: number | null = null;
  #killing: Promise<boolean> | null = null;
  #foundDeadlineMs = 0;
  readonly #ended = Promise.withResolvers<void>();

  constructor(options: GuestProcessOptions) {
    this.#options = options;
  }

  get state(): Guest['state'] {
    return this.#state;
  }

  /** See `Guest.foundDeadlineMs`. */
  get foundDeadlineMs(): number {
    return this.#foundDeadlineMs;
  }

  /** Null until the guard has reported it, and after the exit. */
  get pid(): number | null {
    return this.#hasExited() ? null : this.#pid;
  }

  /** Null while there is no connection. */
  get guard(): GuardClient | null {
    return this.#guard;
  }

  requireGuard(): GuardClient {
    if (this.#guard !== null) return this.#guard;
    throw new HoldfastError(
      'unreachable',
      `there is no connection to the guard of VM ${this.#options.name}`,
    );
  }

  /** Records that the guard has confirmed a resume. */
  markResumed(): void {
    if (!this.#hasExited()) this.#state = 'running';
  }

  /** Records that a kill has completed. */
  markKilled(): void {
    this.#state = 'exited';
    this.#ended.resolve();
  }

  /** Connects to the guard and adopts the state that it reports; rejects like `LineSocket.connect`. */
  async connect(): Promise<GuardStatus> {
    const { files, clock, isReleased, on } = this.#options;
    const options = { clock, timeoutMs: guardTimeoutMs, freeingMs: this.#options.freeingMs };
    let connected: GuardClient | null = null;
    const guard = await GuardClient.connect(files.guardSocket, options, {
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
    if (isReleased()) guard.close();
    this.#guard = guard;
    this.#pid = status.pid;
    this.#foundDeadlineMs = status.deadlineMs;
    // The guest may have exited right after the guard's reply. That exit has been reported by now, and is newer.
    if (this.#hasExited()) return status;
    this.#adopt(status, guard);
    on.connected();
    return status;
  }

  extend(deadlineMs: number): void {
    this.#guard?.extend(deadlineMs).then(
      (state) => {
        if (state === 'paused') this.#onPaused();
      },
      (error: unknown) =>
        this.#options.log.debug('the deadline was not extended', { error: String(error) }),
    );
  }

  async pause(): Promise<void> {
    if (this.#hasExited()) return;
    if (this.#guard === null) await this.#stopDirectly(() => this.#guard === null);
    let isWaiting = true;
    const { clock } = this.#options;
    const late = clock.after(guardLateMs, () => void this.#stopDirectly(() => isWaiting));
    let state: GuardState;
    try {
      state = await this.requireGuard().pause();
    } finally {
      isWaiting = false;
      late.cancel();
    }
    if (state === 'exiting' || state === 'exited') await this.#ended.promise;
    if (!this.#hasExited()) this.#state = 'paused';
  }

  /** Kills the guest's processes without the guard; resolves with whether they are gone. Only one search runs at a
   * time: a second one could still be killing processes when the VM's next guest starts. */
  killDirectly(): Promise<boolean> {
    this.#killing ??= killProcessesOf(
      this.#options.files,
      this.#options.clock,
      true,
      guardTimeoutMs + this.#options.freeingMs(),
    ).finally(() => {
      this.#killing = null;
    });
    return this.#killing;
  }

  /** For a guest without a working guard: kills it until it is gone, then reports the exit. */
  async killUntilGone(): Promise<void> {
    const { clock, isReleased } = this.#options;
    while (!isReleased() && !(await this.#tryKill())) await sleep(clock, retryMs);
    if (!isReleased()) this.#onExit(null);
  }

  #adopt(status: GuardStatus, guard: GuardClient): void {
    if (status.state === 'exited' && status.exit !== null) this.#onExit(status.exit);
    else if (status.state === 'running') this.#state = 'running';
    else if (status.state === 'pausing') void this.#pollUntilPaused(guard);
    else if (status.pause === 'deadline') this.#onPaused();
    else if (status.pause === 'command') {
      // The caller that requested the pause may have timed out, and must learn of it from an event.
      if (this.#options.isObserved()) this.#onPaused();
      else this.#state = 'paused';
    }
  }

  /** A guest that is blocked in the kernel, for example on hung storage, has received SIGSTOP but has not stopped yet,
   * and its lock must not be released before it has. The guard confirms a `pause` only to the client that sent it, so
   * a new client has to poll. */
  async #pollUntilPaused(guard: GuardClient): Promise<void> {
    while (this.#guard === guard && this.#state === 'running') {
      await sleep(this.#options.clock, retryMs);
      const state = await guard.status().then(
        ({ state }) => state,
        () => null,
      );
      if (state === 'paused') this.#onPaused();
      if (state !== 'pausing') return;
    }
  }

  /** Sends SIGSTOP without the guard, which may itself be stopped while the deadline passes. `state` still follows
   * only the guard. */
  async #stopDirectly(isWanted: () => boolean): Promise<void> {
    const { name, files, log, isReleased } = this.#options;
    // A detached guest may belong to another daemon by now.
    if (this.#pid === null || isReleased() || this.#hasExited()) return;
    if (this.#options.endsAtDeadline) {
      log.warn('the guard is not responding; killing it with its guest', { vm: name });
      return killGuardOf(files, this.#pid, isWanted);
    }
    log.warn('the guard is not responding; pausing the guest directly', { vm: name });
    await stopProcess(files, this.#pid, isWanted);
  }

  async #tryKill(): Promise<boolean> {
    const problem = await this.killDirectly().then(
      (isGone) => (isGone ? null : 'its processes do not exit'),
      String,
    );
    if (problem === null) return true;
    const { name, log } = this.#options;
    log.error('the guard is gone, but the guest may still be running', { vm: name, problem });
    return false;
  }

  #hasExited(): boolean {
    return this.#state === 'exited';
  }

  #onPaused(): void {
    if (this.#state !== 'running') return;
    this.#state = 'paused';
    this.#options.on.paused();
  }

  #onExit(exit: GuestExit | null): void {
    if (this.#hasExited()) return;
    this.markKilled();
    this.#options.on.exited(exit);
  }

  #onGuardClosed(guard: GuardClient | null): void {
    if (guard === null || this.#guard !== guard) return;
    this.#guard = null;
    if (!this.#options.isReleased() && !this.#hasExited()) void this.#reconnect();
  }

  /** The guard has either dropped this client for another one, or died and taken the guest with it. */
  async #reconnect(): Promise<void> {
    const { name, clock, log, isReleased } = this.#options;
    while (!isReleased()) {
      try {
        await this.connect();
        return;
      } catch (error) {
        if (hasNoListener(error)) break;
        log.error('the guard is not responding', { vm: name, error: String(error) });
      }
      await sleep(clock, retryMs);
    }
    await this.killUntilGone();
  }
}
