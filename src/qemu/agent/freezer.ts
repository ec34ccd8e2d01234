// Freezes and thaws a guest's file systems through the QEMU guest agent. The launch record says that the guest may be
// frozen before the agent is asked, and until it has confirmed the thaw. Whichever daemon finds that keeps asking. The
// agent carries out commands in order, so a thaw also undoes a freeze that was too slow to be waited for.

import { asHoldfastError } from '../../model/errors.ts';
import { pause, type Timer } from '../../ports/clock.ts';
import type { GuestFreezer } from '../../ports/hypervisor/guest-agent.ts';
import type { GuestAccess } from '../guest-access.ts';
import { type AgentReply, AgentSession } from './agent-session.ts';

const answerMs = 5000;
/** The guest first writes all that it has cached, and may run hooks. */
const freezeMs = 30_000;
/** The agent answers only when its hooks or the VSS writers have finished, long after the file systems are thawed. */
const thawMs = 180_000;
const repeatMs = 10_000;
const retryMs = 1000;
/** After so many attempts the thaw is overdue. It is still tried, but less often. */
const quickAttempts = 10;
const thawCommand = 'guest-fsfreeze-thaw';
const thawedEarly = 'the guest was thawed too early';

export interface FreezerOptions extends Pick<GuestAccess, 'vm' | 'clock' | 'log'> {
  readonly path: string;
  /** The port takes one connection at a time. */
  readonly polling: { start(): void; stop(): void };
  /** Whether a program in the guest has the agent's port open. */
  readonly isPortOpen: () => Promise<boolean>;
  /** The guest has ended, or this daemon has let go of it. */
  readonly isGone: () => boolean;
  readonly onAnswer: () => void;
  /** Called if the agent has ended, or keeps refusing or ignoring a thaw. */
  readonly onThawFailed: (why: string) => void;
  readonly mayBeFrozen: () => boolean;
  /** Takes effect in memory at once. */
  readonly record: (mayBeFrozen: boolean) => Promise<void>;
}

export class Freezer implements GuestFreezer {
  readonly #options: FreezerOptions;
  #session: AgentSession | null = null;
  /** Set while the guest is known to be frozen. */
  #deadline: Timer | null = null;
  /** The attempt to thaw that is in progress, or was the last. It resolves like `thaw`. */
  #attempt: Promise<string | null> = Promise.resolve(thawedEarly);
  #isThawing = false;

  constructor(options: FreezerOptions) {
    this.#options = options;
  }

  get mayBeFrozen(): boolean {
    return this.#options.mayBeFrozen();
  }

  async freeze(maxMs: number, waitMs = freezeMs): Promise<string | null> {
    const { clock, isPortOpen, record } = this.#options;
    if (this.mayBeFrozen || this.#isThawing) return 'the guest agent has not confirmed a thaw';
    try {
      if (!(await isPortOpen())) return 'the guest runs no guest agent';
      const status = await this.#ask('guest-fsfreeze-status', answerMs);
      if ('error' in status) return `the guest agent cannot freeze: ${status.error}`;
      if (status.value !== 'thawed') return 'somebody else has frozen the guest';
      await record(true);
      const reply = await this.#ask('guest-fsfreeze-freeze', waitMs);
      if ('error' in reply) return `the guest agent cannot freeze: ${reply.error}`;
      if (reply.value === 0) return 'the guest agent has found no file system to freeze';
      this.#deadline = clock.after(maxMs, () => void this.thaw());
      return null;
    } catch (error) {
      return asHoldfastError(error).message;
    }
  }

  /** Also for a guest that an earlier daemon has left. */
  async thaw(): Promise<string | null> {
    const wasFrozen = this.#deadline !== null;
    this.#deadline?.cancel();
    this.#deadline = null;
    if (!this.#isThawing) void this.#thawUntilConfirmed(wasFrozen ? thawMs : answerMs);
    const problem = await this.#attempt;
    return wasFrozen ? problem : thawedEarly;
  }

  /** To be called when the guest has been reset. */
  forget(): void {
    this.#deadline?.cancel();
    this.#deadline = null;
    if (this.mayBeFrozen) this.#recordThawed();
    this.disconnect();
  }

  /** To be called when this daemon lets go of the guest. */
  disconnect(): void {
    this.#session?.close();
    this.#session = null;
  }

  async #thawUntilConfirmed(firstTimeoutMs: number): Promise<void> {
    const { vm, clock, log, polling, isGone, onThawFailed } = this.#options;
    this.#isThawing = true;
    this.#attempt = Promise.resolve(thawedEarly);
    for (let attempts = 0; this.mayBeFrozen && !isGone(); attempts++) {
      if (attempts === 1) log.warn(`VM ${vm} may still be frozen; retrying the thaw`);
      this.#attempt = this.#tryThaw(attempts === 0 ? firstTimeoutMs : answerMs);
      const problem = await this.#attempt;
      if (problem !== null && this.mayBeFrozen && attempts + 1 === quickAttempts)
        onThawFailed(problem);
      if (this.mayBeFrozen) await pause(clock, attempts < quickAttempts ? retryMs : answerMs);
    }
    this.disconnect();
    this.#isThawing = false;
    if (!isGone()) polling.start();
  }

  /** Only the first answer tells whether the guest was still frozen, so it is awaited on one connection. */
  async #tryThaw(timeoutMs: number): Promise<string | null> {
    const { clock } = this.#options;
    const repeat = (): void => {
      this.#session?.repeat(thawCommand);
      void this.#reportIfEnded();
      timer = clock.after(repeatMs, repeat);
    };
    let timer = clock.after(repeatMs, repeat);
    const reply = await this.#ask(thawCommand, timeoutMs).catch(() => null);
    timer.cancel();
    if (reply === null) return 'the guest agent has not confirmed the thaw';
    if ('error' in reply) {
      // A hook that fails makes the agent report an error after it has thawed.
      const status = await this.#ask('guest-fsfreeze-status', answerMs).catch(() => null);
      if (status !== null && 'value' in status && status.value === 'thawed') this.#recordThawed();
      return `the guest agent has refused the thaw: ${reply.error}`;
    }
    this.#recordThawed();
    return reply.value === 0 ? thawedEarly : null;
  }

  async #reportIfEnded(): Promise<void> {
    const { isPortOpen, onThawFailed } = this.#options;
    const isOpen = await isPortOpen().catch(() => true);
    if (!isOpen && this.mayBeFrozen) onThawFailed('the guest agent has ended');
  }

  #recordThawed(): void {
    // If this is lost, a later daemon thaws once more.
    this.#options.record(false).catch(() => undefined);
  }

  async #ask(command: string, timeoutMs: number): Promise<AgentReply> {
    const { path, clock, polling, onAnswer } = this.#options;
    polling.stop();
    try {
      this.#session ??= await AgentSession.open(path, clock, answerMs);
      const reply = await this.#session.ask(command, timeoutMs);
      onAnswer();
      return reply;
    } catch (error) {
      this.disconnect();
      throw error;
    }
  }
}
