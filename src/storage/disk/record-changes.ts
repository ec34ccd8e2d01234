// Serializes the writer's changes of an open disk's record. A change with an unknown outcome is retried until the
// outcome is known. Each change also saves the unreadable blocks, so no replica joins without the report of what it lacks.

import { HoldfastError, isError } from '../../model/errors.ts';
import type { DiskRecord } from '../../model/record.ts';
import { pause } from '../../ports/clock.ts';
import { type DiskState, stopped } from './disk-state.ts';

/** The record is not in the state that the change needs, and will not be again. */
export class RefusedError extends HoldfastError {}

export class RecordChanges {
  private readonly state: DiskState;
  private changing = false;
  /** Called when a change by `commit` has ended, because another one may wait for that. */
  onFree: () => void = () => {};

  constructor(state: DiskState) {
    this.state = state;
  }

  get isBusy(): boolean {
    return this.changing;
  }

  /** Tries a change once. Must not be called while another change is under way. */
  attempt(
    step: (current: DiskRecord) => DiskRecord,
    done: (record: DiskRecord) => void,
    failed: (error: unknown) => void,
  ): void {
    const { object, change } = this.state.options;
    this.changing = true;
    change(object, (current) => this.state.unreadable.applyTo(step(current))).then(
      (record) => {
        this.changing = false;
        done(record);
      },
      (error: unknown) => {
        this.changing = false;
        failed(error);
      },
    );
  }

  /** Tries a change until it is known whether it was made, and rejects if it was not. `step` returns null if the change
   * cannot be made any more; then this rejects with `RefusedError`. */
  async commit(step: (current: DiskRecord) => DiskRecord | null): Promise<DiskRecord> {
    const { object, name, change, clock, timings } = this.state.options;
    const pauseMs = timings.heartbeatIntervalMs / 2;
    const why = `${name}: the disk's record does not allow this change any more`;
    const refused = new RefusedError('conflict', why);
    let mayBeDone = false;
    for (;;) {
      while (this.changing && !this.state.isClosed) await pause(clock, pauseMs);
      if (this.state.isClosed) throw stopped();
      this.changing = true;
      try {
        const record = await change(object, (current) => {
          const next = step(current);
          if (next === null) throw refused;
          return this.state.unreadable.applyTo(next);
        });
        this.state.noteRecord(record);
        return record;
      } catch (error) {
        // After a try of unknown outcome, only the record itself can tell that the change was not made.
        mayBeDone ||= isError(error, 'outcome-unknown');
        const isOver = isError(error, 'fenced') || isError(error, 'unknown-vm');
        if (error === refused || isOver || !mayBeDone) throw error;
      } finally {
        this.changing = false;
        this.onFree();
      }
      await pause(clock, pauseMs);
    }
  }
}
