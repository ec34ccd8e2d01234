// One partial replica of an open disk: its entry in the record, its link to the component, and the rules for its base.
// docs/internals/protocols/partial-replicas.md.

import type { HoldfastError } from '../../../model/errors.ts';
import type { Component, PartialRefusal, PartialReplica } from '../../../model/record.ts';
import { pause } from '../../../ports/clock.ts';
import { isDamage } from '../../block/messages.ts';
import type { Marks } from '../../mirror/marks.ts';
import type { Mirror } from '../../mirror/mirror.ts';
import { openOne } from '../../mirror/open-replicas.ts';
import { PartialCopy } from '../../mirror/partial/partial-copy.ts';
import { hasProof } from '../../mirror/partial/proof.ts';
import { Replica } from '../../mirror/replica.ts';
import { isRefusal } from '../../mirror/replica-errors.ts';
import type { DiskState } from '../disk-state.ts';
import type { RecordChanges } from '../record-changes.ts';
import { withPartialAs } from './partial-steps.ts';

const watchMs = 100;

export interface PartialContext {
  readonly state: DiskState;
  readonly changes: RecordChanges;
  /** Called when another writer has opened the disk. */
  readonly onFenced: (replica: Replica) => void;
}

export class StripePartial {
  readonly mirror: Mirror;
  readonly copy: PartialCopy;
  /** The link through which it is read: `copy`, except within `whilePaused`. */
  reader: PartialCopy;
  /** As this writer has last committed it. */
  entry: PartialReplica;
  /** The record is known to say `isBaseWritten`, and no change that removes it is under way. */
  mayWriteBase: boolean;
  /** A change of the entry, or a merge, is under way. */
  isBusy = false;
  /** The record is known to call it complete. */
  isSettled: boolean;
  /** The record may call it complete, or has done so. */
  isReliedOn: boolean;
  /** The record has stopped calling it complete, because no merge can succeed. */
  isRefused = false;
  /** Its last fault was a write that its device refused, so it may still be readable. */
  isRefusing = false;
  /** When an in-sync replica last ended its merge by coming back. */
  mergeEndedAtMs = Number.NEGATIVE_INFINITY;
  readonly #context: PartialContext;

  constructor(context: PartialContext, entry: PartialReplica, onFault: (why: string) => void) {
    const { state } = context;
    this.#context = context;
    this.entry = entry;
    this.mayWriteBase = entry.isBaseWritten === true;
    this.isSettled = entry.isComplete === true;
    this.isReliedOn = this.isSettled;
    this.mirror = state.mirror(entry.stripe);
    const onLinkFault = (error: HoldfastError | null): void => {
      this.isRefusing = error !== null && isRefusal(error);
      if (error?.code === 'disk-full') onFault('its device is full');
      else onFault(error?.message ?? 'it does not respond, or has lost writes');
    };
    this.copy = this.#link(onLinkFault, () => onFault('it has a bad block'));
    if (this.isSettled) this.copy.replica.note('caughtUp');
    this.reader = this.copy;
  }

  #link(onFault: (error: HoldfastError | null) => void, onDamage = () => {}): PartialCopy {
    const isBehind = () => !this.copy.behind.isEmpty;
    return new PartialCopy(this.beside(this.entry, { isThick: false, isBehind }, onFault), {
      clock: this.#context.state.options.clock,
      dataBytes: this.mirror.stripe.sizeBytes(),
      salt: this.entry.salt,
      onDamage,
    });
  }

  /** Holds the requests of `copy` back, and opens `reader` anew. So `work` can read a partial replica that refuses writes or
   * has lost some, and no write lands meanwhile. */
  async whilePaused(work: (mayHaveLost: boolean) => Promise<void>): Promise<void> {
    const { replica } = this.copy;
    const resume = replica.pause();
    const reader: PartialCopy = this.#link(() => reader.end());
    try {
      const { options } = this.#context.state;
      const { error, marks, mayHaveLost } = await openOne(reader.replica, options);
      const isDamaged: boolean = isDamage(error);
      if (error !== null && !isDamaged) throw error;
      if (error !== null || reader.replica.opening.version < replica.durableVersion)
        throw await this.refuseAsDamaged();
      reader.opened(marks);
      this.reader = reader;
      await work(mayHaveLost);
    } finally {
      reader.end();
      this.reader = this.copy;
      resume();
    }
  }

  /** Undefined: the base is retired. */
  get base(): Replica | undefined {
    return this.mirror.replicas.find(({ component }) => component.id === this.entry.base);
  }

  /** A link to a component that is not in the mirror. After a fault it is retried until it is ended. */
  beside(
    component: Component,
    { isThick, isBehind }: { readonly isThick: boolean; readonly isBehind: () => boolean },
    onFault: (error: HoldfastError | null) => void,
  ): Replica {
    const { state, onFenced } = this.#context;
    const { peer, clock, timings } = state.options;
    return new Replica(component, 'syncing', {
      ...{ peer, clock, timings, isThick, fence: state.fence },
      versions: () => this.mirror.versions,
      isReconciling: isBehind,
      mustBeProven: () => true,
      isLast: () => false,
      onDamage: () => {},
      onMended: () => {},
      onFault(replica, fault, error) {
        if (fault === 'fenced') return onFenced(replica);
        replica.keepRetrying();
        onFault(error);
      },
      onLoss() {
        onFault(null);
        return 'wait';
      },
      onRefused: () => false,
      onIllegal: onFenced,
      onReady: () => {},
    });
  }

  async commit(entry: PartialReplica): Promise<void> {
    const { state, changes } = this.#context;
    await changes.commit((current) => withPartialAs(current, state.fence, entry));
    this.entry = entry;
  }

  /** Whether the base, which has just been opened, holds all that the partial replica lacks. */
  async fits(base: Replica, marks: Marks): Promise<boolean> {
    const { baseVersion = 0, proof } = this.entry;
    if (base.opening.version < baseVersion) return false;
    return (
      proof === undefined || (await this.during(hasProof(base, marks, this.reader, proof), base))
    );
  }

  /** No merge can succeed, so the record stops calling the disk accessible. It keeps the files. */
  async refuse(refusal: PartialRefusal, why: string): Promise<HoldfastError> {
    const { state } = this.#context;
    const { isComplete: _, ...entry } = this.entry;
    await this.commit({ ...entry, refusal });
    this.isSettled = false;
    this.isRefused = true;
    const { name, onEvent } = state.options;
    onEvent('partialRefused', `${name} cannot continue without an in-sync replica, because ${why}`);
    return state.conflict(why);
  }

  refuseAsDamaged(): Promise<HoldfastError> {
    return this.refuse('damaged', `its partial replica on ${this.entry.host} is damaged`);
  }

  /** Call this before a base that `fits` gets its first write, which voids the proof. */
  async allowWritesTo(base: Replica): Promise<void> {
    if (this.mayWriteBase) return;
    // What was checked may be only in its host's cache. A probe fails if that host has restarted since.
    if (!(await new Promise<boolean>((done) => base.probe(done))))
      throw this.#context.state.conflict('the base of its partial replica does not respond');
    const { proof: _, ...entry } = this.entry;
    await this.commit({ ...entry, baseVersion: base.opening.version, isBaseWritten: true });
    this.mayWriteBase = true;
  }

  /** The base has left, and gets no more writes. Once the partial replica has all that the base may have got, it can
   * outlast this writer. */
  async noteBaseLeft(): Promise<void> {
    const { isBaseWritten: _, ...entry } = this.entry;
    this.mayWriteBase = false;
    await this.copy.landed();
    await this.commit(entry);
  }

  /** The requests of `work` wait for ever for a replica that fails. So this rejects as soon as one does. */
  async during<Result>(work: Promise<Result>, base: Replica): Promise<Result> {
    const { state } = this.#context;
    const { copy, reader } = this;
    let isOver = false;
    const watch = async (): Promise<Result> => {
      while (
        !isOver &&
        base.isReady &&
        reader.replica.isReady &&
        !reader.hasLostBlock &&
        !copy.isEnded
      )
        await pause(state.options.clock, watchMs);
      throw state.conflict('its partial replica or the base of that does not respond');
    };
    try {
      return await Promise.race([work, watch()]);
    } finally {
      isOver = true;
    }
  }
}
