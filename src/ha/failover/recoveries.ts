// The timelines of the failovers that this host carried out as master, one for each VM and failure. Times are in
// milliseconds from the failure. A VM that turns out to run elsewhere leaves no record, because that was no failover.

import { mapValues, pick } from 'es-toolkit/object';
import type { Recovery, VmRecovery } from '../../model/ha/recovery.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import { haLimits } from '../limits.ts';
import type { Note } from './io.ts';

type Step = Exclude<keyof Recovery, 'failedAtMs'>;

interface Timeline extends Pick<Note['candidate'], 'vm' | 'name' | 'from'> {
  readonly baseMs: number;
  readonly steps: Record<Step, number | null>;
  to: HostId | null;
}

const stepOf: Partial<Record<Note['type'], Step>> = {
  detected: 'detectedAtMs',
  lockFree: 'lockFreeAtMs',
  accessible: 'accessibleAtMs',
  placed: 'placedAtMs',
  started: 'startedAtMs',
};

export class Recoveries {
  #timelines: Timeline[] = [];
  /** Failovers in progress, and those whose guests have sent no heartbeat yet. */
  readonly #open = new Map<VmId, Timeline>();

  note(note: Note): void {
    const { candidate } = note;
    const step = stepOf[note.type];
    let timeline = this.#open.get(candidate.vm);
    if (note.type === 'detected') {
      timeline = {
        ...pick(candidate, ['vm', 'name', 'from']),
        baseMs: candidate.failedAtMs,
        steps: {
          detectedAtMs: null,
          lockFreeAtMs: null,
          accessibleAtMs: null,
          placedAtMs: null,
          startedAtMs: null,
          guestReadyAtMs: null,
        },
        to: null,
      };
      this.#open.set(candidate.vm, timeline);
    }
    if (timeline === undefined) return;
    if (note.type === 'over' && timeline.steps.startedAtMs === null) this.#drop(timeline);
    if (step === undefined) return;
    // For the lock and the objects the first time counts; for a repeated start, the last.
    if (step === 'placedAtMs' || step === 'startedAtMs' || timeline.steps[step] === null) {
      timeline.steps[step] = note.atMs;
    }
    if (step === 'placedAtMs') timeline.to = note.host;
    if (step === 'lockFreeAtMs' && !this.#timelines.includes(timeline)) this.#publish(timeline);
  }

  /** A guest has sent its first heartbeat. Returns the VM's name if that ends a failover, otherwise null. */
  ready(vm: VmId, on: HostId, nowMs: number): string | null {
    const timeline = this.#open.get(vm);
    if (timeline === undefined || timeline.to !== on || timeline.steps.startedAtMs === null)
      return null;
    timeline.steps.guestReadyAtMs = nowMs;
    this.#open.delete(vm);
    return timeline.name;
  }

  /** Restarted VMs whose guests have sent no heartbeat yet, with their hosts. Guests that stay silent for too long are
   * forgotten. */
  awaited(nowMs: number): ReadonlyMap<VmId, HostId> {
    const awaited = new Map<VmId, HostId>();
    for (const { vm, to, steps } of this.#open.values()) {
      if (steps.startedAtMs === null || to === null) continue;
      if (nowMs - steps.startedAtMs < haLimits.readyWithinMs) awaited.set(vm, to);
      else this.#open.delete(vm);
    }
    return awaited;
  }

  /** The master abdicated. VMs that it has not started are left to another master. */
  abandon(): void {
    for (const timeline of [...this.#open.values()]) {
      if (timeline.steps.startedAtMs === null) this.#drop(timeline);
    }
  }

  list(): VmRecovery[] {
    return this.#timelines.map(({ vm, name, from, to, baseMs, steps }) => {
      const since = (atMs: number | null) => (atMs === null ? null : Math.round(atMs - baseMs));
      return { vm, name, from, to, recovery: { failedAtMs: 0, ...mapValues(steps, since) } };
    });
  }

  #publish(timeline: Timeline): void {
    this.#timelines.push(timeline);
    if (this.#timelines.length > haLimits.recoveriesKept) this.#timelines.shift();
  }

  #drop(timeline: Timeline): void {
    if (this.#open.get(timeline.vm) === timeline) this.#open.delete(timeline.vm);
    this.#timelines = this.#timelines.filter((it) => it !== timeline);
  }
}
