// Copies that can not be brought up to date although their hosts are there: the device takes nothing, is too slow for
// everything, or has lost the files. Once that has lasted, the copies are made anew. This is remembered apart from the
// open disks, because a disk that nobody uses is only open for a moment at a time.

import type { ComponentId } from '../../model/ids.ts';
import { allComponents, type ObjectRecord } from '../../model/record.ts';
import type { Clock } from '../../ports/clock.ts';
import { objectOf } from '../block/orphans.ts';

/** `writeRejected`: the host gives the component, but its device does not take what the copy lacks. `openFailed`: the
 * component's files can not be used. `late`: the component may be in order, but does not answer in time. */
type FailureKind = 'writeRejected' | 'openFailed' | 'late';

interface Refusal {
  readonly sinceMs: number;
  readonly lastMs: number;
  readonly kind: FailureKind;
}

export class Refusals {
  readonly #clock: Clock;
  readonly #refusals = new Map<ComponentId, Refusal>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Notes how an attempt to bring the copy up to date has ended. */
  note(component: ComponentId, kind: FailureKind): void {
    const lastMs = this.#clock.now();
    const before = this.#refusals.get(component);
    this.#refusals.set(component, {
      sinceMs: before?.sinceMs ?? lastMs,
      lastMs,
      // A device that takes seconds to refuse what it is given lets the next attempt pass.
      kind: before?.kind === 'writeRejected' ? 'writeRejected' : kind,
    });
  }

  /** The host gives the component, which ends every refusal except `writeRejected`. */
  noteOpened(component: ComponentId): void {
    if (this.#refusals.get(component)?.kind !== 'writeRejected') this.forget(component);
  }

  forget(component: ComponentId): void {
    this.#refusals.delete(component);
  }

  /** Whether all attempts have been refused for at least `forMs`. */
  hasLasted(component: ComponentId, forMs: number): boolean {
    const refusal = this.#refusals.get(component);
    return refusal !== undefined && refusal.lastMs - refusal.sinceMs >= forMs;
  }

  isLate(component: ComponentId): boolean {
    return this.#refusals.get(component)?.kind === 'late';
  }

  /** Forgets refusals that this record has made obsolete: a copy that it counts was brought up to date, by whichever
   * writer, and a component that it does not name is not asked for any more. */
  notice(record: ObjectRecord): void {
    for (const component of this.#refusals.keys()) {
      if (objectOf(component) !== record.id) continue;
      const isAbsent =
        record.kind === 'disk' &&
        !record.inSync.includes(component) &&
        allComponents(record).some(({ id }) => id === component);
      if (!isAbsent) this.forget(component);
    }
  }
}
