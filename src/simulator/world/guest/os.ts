// The operating system of a simulated guest, as far as verdicts on it are concerned: an agent whose freeze hook may be slow,
// or that may die before the thaw, and a kernel that may panic or ignore an unplug.
// It also keeps what a launch record has of these.

import { pause } from '../../../ports/clock.ts';
import type { GuestEvent } from '../../../ports/guests.ts';
import type { GuestAgent } from '../../../ports/hypervisor/guest-agent.ts';
import { type Stalls, stallKinds } from '../../../ports/hypervisor/stalls.ts';
import type { Process } from '../process.ts';
import type { VirtualTime } from '../time.ts';

/** How far it has come with the commands of a qualification, at the time `atMs`. */
export interface ExerciseMemory {
  readonly firstId: number;
  readonly lastId: number;
  readonly rounds: number;
  readonly wrong: number;
  /** Null: it does not write. */
  readonly pauseMs: number | null;
  readonly atMs: number;
}

/** Its times are true times, so it can be copied to another host. */
export interface OsMemory {
  /** Null: it has no agent. */
  agent: { readonly hookMs: number; readonly diesAtThaw: boolean } | null;
  /** When it was asked for a freeze whose thaw it has not confirmed. */
  frozenAtMs: number | null;
  /** It sends no heartbeat and does no disk I/O until then, but will go on. */
  quietUntilMs: number;
  panickedAtMs: number | null;
  /** It releases no disk until then. */
  keepsDisksUntilMs: number;
  exercise?: ExerciseMemory;
}

const freezeTimeoutMs = 30_000;
const thawOverdueMs = 60_000;
const pollMs = 500;
/** Kernels are usually told to reboot sooner after a panic. */
const longDownMs = 12_000;
/** Unlike infinity, JSON has it. */
const never = Number.MAX_SAFE_INTEGER;

export class VirtualOs {
  readonly memory: OsMemory = {
    agent: null,
    frozenAtMs: null,
    quietUntilMs: 0,
    panickedAtMs: null,
    keepsDisksUntilMs: 0,
  };
  readonly #time: VirtualTime;
  readonly #tell: (event: GuestEvent) => void;

  constructor(time: VirtualTime, tell: (event: GuestEvent) => void) {
    this.#time = time;
    this.#tell = tell;
  }

  get isQuiet(): boolean {
    return this.#time.now() < this.memory.quietUntilMs;
  }

  /** It is quiet for ever. */
  get isStuck(): boolean {
    return this.memory.quietUntilMs === never;
  }

  /** It has panicked long ago, and has not rebooted. */
  get isLongDown(): boolean {
    return this.#time.now() - (this.memory.panickedAtMs ?? never) >= longDownMs;
  }

  get willReboot(): boolean {
    return this.memory.panickedAtMs !== null && !this.isStuck;
  }

  get keepsDisks(): boolean {
    return this.#time.now() < this.memory.keepsDisksUntilMs;
  }

  keepDisks(forMs: number): void {
    this.memory.keepsDisksUntilMs = Math.min(never, this.#time.now() + forMs);
  }

  /** Its freeze hook ends, and it releases disks again. */
  endDelays(): void {
    const { memory } = this;
    memory.keepsDisksUntilMs = 0;
    memory.agent &&= { ...memory.agent, hookMs: 0 };
    if (memory.panickedAtMs === null) memory.quietUntilMs = 0;
  }

  get thawProblem(): string | null {
    const { agent, frozenAtMs } = this.memory;
    const isOverdue = frozenAtMs !== null && this.#time.now() - frozenAtMs >= thawOverdueMs;
    return isOverdue && agent !== null ? 'the guest agent has not confirmed the thaw' : null;
  }

  panic(rebootAfterMs: number): void {
    if (this.memory.panickedAtMs !== null) return;
    this.memory.panickedAtMs = this.#time.now();
    this.memory.quietUntilMs = Math.min(never, this.#time.now() + rebootAfterMs);
    this.#tell({ type: 'dumping', isAnnounced: false });
  }

  /** Called before each round of the guest's program. */
  run(): void {
    if (this.memory.panickedAtMs === null || this.isQuiet) return;
    Object.assign(this.memory, { panickedAtMs: null, frozenAtMs: null });
    this.#tell({ type: 'reset' });
  }

  /** A daemon continues with what is pending. */
  takeOver(daemon: Process, stalls: Stalls): void {
    if (this.memory.panickedAtMs !== null) this.#tell({ type: 'dumping', isAnnounced: false });
    if (this.memory.frozenAtMs !== null) void this.#thawUntilConfirmed(daemon, stalls);
  }

  agentSeenBy(daemon: Process, stalls: Stalls): GuestAgent | undefined {
    const { memory } = this;
    const { agent } = memory;
    if (agent === null) return undefined;
    return {
      get mayBeFrozen() {
        return memory.frozenAtMs !== null;
      },
      freeze: async (_maxMs, waitMs = freezeTimeoutMs) => {
        if (memory.frozenAtMs !== null || this.isQuiet) return 'the guest agent does not answer';
        memory.frozenAtMs = this.#time.now();
        memory.quietUntilMs = Math.min(never, this.#time.now() + agent.hookMs);
        stalls.set('freeze', true);
        await pause(daemon, Math.min(agent.hookMs, waitMs));
        return agent.hookMs < waitMs ? null : 'the guest agent does not answer';
      },
      thaw: async () => {
        void this.#thawUntilConfirmed(daemon, stalls);
        return memory.frozenAtMs === null ? null : 'the guest agent has not confirmed the thaw';
      },
      run: async () => ({ kind: 'refused', why: 'commands are not modelled' }),
    };
  }

  async #thawUntilConfirmed(daemon: Process, stalls: Stalls): Promise<void> {
    const { memory } = this;
    let isReported = false;
    while (memory.frozenAtMs !== null) {
      const leftMs = memory.frozenAtMs + stallKinds.freeze.maxMs - this.#time.now();
      stalls.set('freeze', memory.panickedAtMs === null, leftMs);
      if (!this.isQuiet && memory.agent?.diesAtThaw !== true) break;
      const detail = this.thawProblem;
      if (detail !== null && !isReported) this.#tell({ type: 'thawFailed', detail });
      isReported = detail !== null;
      await pause(daemon, pollMs);
    }
    memory.frozenAtMs = null;
    stalls.set('freeze', false);
    if (isReported) this.#tell({ type: 'faultsChanged' });
  }
}
