// Reports the steps of a master's failovers as events, with the details from which timelines are derived.

import type { EventDetails } from '../../model/events.ts';
import { type Subject } from '../../model/facts/subject.ts';
import { ruleSubjects } from '../../model/ha/rule-subjects.ts';
import type { VmId } from '../../model/ids.ts';
import type { FailureDetails } from '../../model/monitoring/history.ts';
import { type StorageCatalog } from '../../storage/api/storage.ts';
import type { HaContext } from '../context.ts';
import type { Note } from '../failover/io.ts';

interface FailoverEventsOptions extends Pick<HaContext, 'clock' | 'emit'> {
  readonly storage: StorageCatalog;
  readonly electionSinceMs: number;
}

export class FailoverEvents {
  readonly #options: FailoverEventsOptions;
  /** Shared by the notes of one turn. */
  #rules: { atMs: number; boundTo: ReturnType<typeof ruleSubjects> } | null = null;
  readonly #electedAtMs: number;
  /** The names of VMs whose failure was reported, and no outcome yet. */
  readonly #open = new Map<VmId, string>();

  /** Must be created when the master is elected. */
  constructor(options: FailoverEventsOptions) {
    this.#options = options;
    this.#electedAtMs = options.clock.now();
  }

  report(note: Note): void {
    const { type, text } = note;
    const { vm, name } = note.candidate;
    if (type === 'over') return this.#cancel(vm, text, this.#subjectsOf(note));
    if (type === 'detected') this.#open.set(vm, name);
    if (type === 'started' || type === 'abandoned') this.#open.delete(vm);
    this.#options.emit(
      `failover.${type}`,
      text,
      { id: vm, name },
      this.#detailsOf(note),
      this.#subjectsOf(note),
    );
  }

  /** The master has stepped down. */
  close(): void {
    for (const vm of [...this.#open.keys()]) this.#cancel(vm, 'this host is no longer master');
  }

  #cancel(vm: VmId, why: string, subjects: readonly Subject[] = []): void {
    const name = this.#open.get(vm);
    if (name === undefined) return;
    this.#open.delete(vm);
    const text = `The failover of VM ${name} has ended without a restart: ${why}`;
    this.#options.emit('failover.cancelled', text, { id: vm, name }, undefined, subjects);
  }

  /** A note that can quote a host's refusal or a wait for room may name the VMs that rules bind to this one. */
  #subjectsOf({ type, reason, candidate, atMs }: Note): Subject[] {
    const isRefusal = type === 'failed' || type === 'over' || type === 'abandoned';
    if (!isRefusal && reason !== 'capacity' && reason !== 'dependency' && reason !== 'retry')
      return [];
    if (this.#rules?.atMs !== atMs)
      this.#rules = { atMs, boundTo: ruleSubjects(this.#options.storage) };
    return this.#rules.boundTo({ vm: candidate.vm, spec: candidate });
  }

  #detailsOf({ type, candidate, atMs, host, reason }: Note): EventDetails | undefined {
    if (reason !== undefined) return { reason };
    if (type !== 'detected') return host === null ? undefined : { to: host };
    const offsetMs = this.#options.clock.wallTime() - this.#options.clock.now();
    const wall = (monotonicMs: number) => Math.round(monotonicMs + offsetMs);
    const { from, epoch, failedAtMs } = candidate;
    const election = {
      beganAt: wall(this.#options.electionSinceMs),
      endedAt: wall(this.#electedAtMs),
    };
    return {
      from,
      epoch,
      failedAt: wall(failedAtMs),
      detectedAt: wall(atMs),
      election: this.#electedAtMs > failedAtMs ? election : null,
    } satisfies FailureDetails;
  }
}
