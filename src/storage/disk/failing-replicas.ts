// Tracks replicas whose resyncs keep failing although their hosts are up: the device rejects writes, is too slow, or
// has lost the files. Once that has lasted long enough, repair rebuilds them. This state outlives the open disk,
// because offline repair opens a disk only briefly.

import { layoutComponents } from '../../model/disk-copies.ts';
import type { ComponentId } from '../../model/ids.ts';
import { type ObjectRecord } from '../../model/record.ts';
import type { Clock } from '../../ports/clock.ts';
import { objectOf } from '../block/orphans.ts';

/** `writeRejected`: the component opens, but its device rejects the resync. `openFailed`: the component's files are
 * unusable. `late`: the component may be intact, but does not respond in time. `damaged`: its files are
 * known to be damaged or gone. */
export type FailureKind = 'writeRejected' | 'openFailed' | 'late' | 'damaged';

interface Refusal {
  readonly sinceMs: number;
  readonly lastMs: number;
  readonly kind: FailureKind;
}

export class FailingReplicas {
  /** Tells another thread's copy of a change, which calls `apply`. Null: the failure has ended. */
  onChange: (component: ComponentId, kind: FailureKind | null) => void = () => {};
  readonly #clock: Clock;
  readonly #refusals = new Map<ComponentId, Refusal>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Records a failed resync. */
  note(component: ComponentId, kind: FailureKind): void {
    this.apply(component, kind);
    this.onChange(component, kind);
  }

  apply(component: ComponentId, kind: FailureKind | null): void {
    if (kind === null) return void this.#refusals.delete(component);
    const lastMs = this.#clock.now();
    const before = this.#refusals.get(component);
    this.#refusals.set(component, {
      sinceMs: before?.sinceMs ?? lastMs,
      lastMs,
      // A device that needs seconds to reject a write makes the next attempt time out.
      kind: before?.kind === 'writeRejected' && kind !== 'damaged' ? 'writeRejected' : kind,
    });
  }

  /** The component could be opened, which ends every kind of failure except `writeRejected`. */
  noteOpened(component: ComponentId): void {
    if (this.#refusals.get(component)?.kind !== 'writeRejected') this.forget(component);
  }

  forget(component: ComponentId): void {
    this.apply(component, null);
    this.onChange(component, null);
  }

  /** Whether all attempts have failed for at least `forMs`. */
  hasFailedFor(component: ComponentId, forMs: number): boolean {
    const refusal = this.#refusals.get(component);
    return refusal !== undefined && refusal.lastMs - refusal.sinceMs >= forMs;
  }

  isDamaged(component: ComponentId): boolean {
    return this.#refusals.get(component)?.kind === 'damaged';
  }

  isLate(component: ComponentId): boolean {
    return this.#refusals.get(component)?.kind === 'late';
  }

  /** Forgets failures that this record makes obsolete: a replica in its in-sync set was resynced, by whichever writer,
   * and a component that it does not name is no longer needed. */
  onRecord(record: ObjectRecord): void {
    for (const component of this.#refusals.keys()) {
      if (objectOf(component) !== record.id) continue;
      const isAbsent =
        record.kind === 'disk' &&
        !record.inSync.includes(component) &&
        layoutComponents(record).some(({ id }) => id === component);
      if (!isAbsent) this.forget(component);
    }
  }
}
