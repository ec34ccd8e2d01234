// The times in which Holdfast itself, or Ceph, keeps a guest from answering. Whatever pauses, freezes or throttles a guest holds
// a stall for that long, and the watch for hangs counts only the time without one. Most stalls have a bound, so that
// a lost handle cannot hide a hang for ever. See docs/internals/protocols/ha.md, "Hung guests".

import type { Clock } from '../clock.ts';

const minuteMs = 60_000;

/** `silences`: only the guest agent, also some of the guest's work, or all of the guest. */
export const stallKinds = {
  lease: { silences: 'all', maxMs: Number.POSITIVE_INFINITY, text: 'it is paused' },
  processors: { silences: 'all', maxMs: 10 * minuteMs, text: 'its processors are stopped' },
  switchover: { silences: 'all', maxMs: 10 * minuteMs, text: 'a migration has stopped it' },
  save: { silences: 'all', maxMs: 24 * 60 * minuteMs, text: 'its memory is being saved' },
  throttle: { silences: 'work', maxMs: 24 * 60 * minuteMs, text: 'a migration throttles it' },
  restore: { silences: 'work', maxMs: 30 * 24 * 60 * minuteMs, text: 'it waits for its backup' },
  ceph: { silences: 'work', maxMs: Number.POSITIVE_INFINITY, text: 'it waits for Ceph' },
  monitor: { silences: 'work', maxMs: 10 * minuteMs, text: 'its QEMU is busy with a command' },
  freeze: { silences: 'work', maxMs: 15 * minuteMs, text: 'it was asked to freeze' },
  command: { silences: 'agent', maxMs: 5 * minuteMs, text: 'its agent is busy with a command' },
} as const;

export type StallKind = keyof typeof stallKinds;

export interface Stall {
  readonly kind: StallKind;
  readonly sinceMs: number;
  readonly untilMs: number;
}

/** A shorter stall makes no watchdog expire. */
const longMs = 5000;

/** QEMU's timers stop with its processors, but not with its process. */
const runsWatchdog = ({ kind }: Stall): boolean =>
  kind === 'lease' || stallKinds[kind].silences === 'work';

export class Stalls {
  readonly #clock: Pick<Clock, 'now'>;
  readonly #held = new Set<Stall>();
  readonly #states = new Map<StallKind, () => void>();
  #countedAtMs = 0;
  #totalMs = 0;
  #lastLongAtMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Pick<Clock, 'now'>) {
    this.#clock = clock;
  }

  /** Returns the function that ends the stall. It may be called more than once. */
  begin(kind: StallKind, forMs: number = stallKinds[kind].maxMs): () => void {
    this.#count();
    const sinceMs = this.#clock.now();
    const stall = { kind, sinceMs, untilMs: sinceMs + forMs };
    this.#held.add(stall);
    return () => {
      this.#count();
      this.#held.delete(stall);
    };
  }

  /** For a stall that follows a state. Setting it again does not extend it. */
  set(kind: StallKind, isOn: boolean, forMs?: number): void {
    if (!isOn) {
      this.#states.get(kind)?.();
      this.#states.delete(kind);
    } else if (!this.#states.has(kind)) this.#states.set(kind, this.begin(kind, forMs));
  }

  /** Oldest first. */
  get current(): readonly Stall[] {
    this.#count();
    return [...this.#held];
  }

  silences(what: (typeof stallKinds)[StallKind]['silences']): boolean {
    return this.current.some(({ kind }) => stallKinds[kind].silences === what);
  }

  /** The time so far in which there was any stall. */
  get totalMs(): number {
    this.#count();
    return this.#totalMs;
  }

  /** A stall has just ended, or goes on, whose beginning this daemon has not seen. */
  noteUnseen(): void {
    this.#lastLongAtMs = this.#clock.now();
  }

  /** Whether a stall in the last `ms` may have kept the guest from serving its watchdog. */
  mayHaveStarvedWatchdog(ms: number): boolean {
    this.#count();
    return this.#clock.now() - this.#lastLongAtMs <= ms;
  }

  #count(): void {
    const nowMs = this.#clock.now();
    let endMs = this.#countedAtMs;
    for (const stall of this.#held) {
      const atMs = Math.min(nowMs, stall.untilMs);
      endMs = Math.max(endMs, atMs);
      if (runsWatchdog(stall) && atMs - stall.sinceMs >= longMs)
        this.#lastLongAtMs = Math.max(this.#lastLongAtMs, atMs);
      if (stall.untilMs <= nowMs) this.#held.delete(stall);
    }
    this.#totalMs += endMs - this.#countedAtMs;
    this.#countedAtMs = nowMs;
  }
}
