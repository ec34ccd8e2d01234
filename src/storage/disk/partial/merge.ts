// Brings a stripe back whose in-sync replicas do not respond: its partial replica is copied onto the base, which then
// takes their place. docs/internals/protocols/partial-replicas.md, "The merge".

import { HoldfastError } from '../../../model/errors.ts';
import type { Component } from '../../../model/record.ts';
import { pause } from '../../../ports/clock.ts';
import { isDamage } from '../../block/messages.ts';
import type { Marks } from '../../mirror/marks.ts';
import { openOne } from '../../mirror/open-replicas.ts';
import { hasUnsettled, mergeInto, readAll } from '../../mirror/partial/merge-copy.ts';
import type { Replica } from '../../mirror/replica.ts';
import { mayBeInSet } from '../../mirror/replica-states.ts';
import type { LayoutBuilder } from '../build-layout.ts';
import type { InSyncSet } from '../in-sync-set.ts';
import { merged } from './partial-steps.ts';
import type { PartialContext, StripePartial } from './stripe-partial.ts';

export interface MergeContext extends PartialContext {
  readonly inSync: InSyncSet;
  readonly builder: LayoutBuilder;
}

const watchMs = 250;

/** A replica that is only slow opens and flushes, and then stalls again. So it ends one merge in this time, and not the next. */
const endOnceInMs = 600_000;

class ReplicaBackError extends HoldfastError {}

export class Merge {
  readonly #context: MergeContext;
  readonly #partial: StripePartial;
  readonly #component: Component;
  readonly #base: Replica;
  /** The in-sync set. */
  readonly #lost: readonly Replica[];
  /** A replica with a lower version has gone back. */
  readonly #confirmed: number;
  #isOpening = false;

  constructor(context: MergeContext, partial: StripePartial, base: Component) {
    this.#context = context;
    this.#partial = partial;
    this.#component = base;
    const isThick = context.state.layout.blueprint.thick === true;
    this.#base = partial.beside(base, { isThick, isBehind: () => false }, () => this.#base.end());
    this.#lost = partial.mirror.replicas.filter(({ state }) => mayBeInSet(state));
    this.#confirmed = partial.mirror.versions.highestConfirmed;
  }

  /** For a disk that is being opened, and has to be opened anew afterwards. `isGuestAhead`: a running guest has seen writes
   * that the partial replica may have lost. It is given up only once a merge is possible, and waits for its replicas until then.
   * `again`: the merge is done, or an in-sync replica is back. */
  async beforeOpening(isGuestAhead: boolean): Promise<'again' | 'lost'> {
    this.#isOpening = true;
    const wasBaseWritten = this.#partial.mayWriteBase;
    try {
      await this.#withBase(async (marks) => {
        if (isGuestAhead) return;
        await this.#partial.allowWritesTo(this.#base);
        await this.#copyAndCommit(marks);
      });
    } catch (error) {
      if (!(error instanceof ReplicaBackError)) throw error;
      // The base has got only what the partial replica holds, so the next opening may keep that.
      if (this.#partial.mayWriteBase && !wasBaseWritten) await this.#partial.noteBaseLeft();
      return 'again';
    }
    return isGuestAhead ? 'lost' : 'again';
  }

  /** For a disk whose requests wait. The writes in flight complete with the merge. */
  whileOpen(): Promise<void> {
    const { mirror, base: absent } = this.#partial;
    return this.#ofOpenDisk(async (mayHaveLost) => {
      // The paused link finds out whether it has.
      if (mayHaveLost) throw this.#context.state.conflict('its partial replica may lack writes');
      await this.#withBase(async (marks) => {
        await this.#partial.allowWritesTo(this.#base);
        const resume = this.#freeze();
        try {
          await this.#copyAndCommit(marks);
          this.#takeOver(marks, absent);
        } finally {
          this.#thaw();
          resume();
          mirror.retryReads();
        }
      });
    });
  }

  /** For an open disk whose partial replica has lost unflushed writes. Gives the guest up, if the next opening can merge. */
  giveGuestUp(): Promise<void> {
    return this.#ofOpenDisk(() =>
      this.#withBase(async () => {
        this.#assertLost();
        this.#context.inSync.writesLost();
      }),
    );
  }

  /** Keeps the disk's own requests away from the partial replica and the base. */
  async #ofOpenDisk(work: (mayHaveLost: boolean) => Promise<void>): Promise<void> {
    const absent = this.#partial.base;
    if (absent !== undefined) {
      this.#context.inSync.cancelResync(absent);
      absent.note('leaves');
    }
    try {
      await this.#partial.whilePaused(work);
    } finally {
      if (absent !== undefined) {
        absent.note('stays');
        if (this.#base.facts.isStamped) absent.note('stamped');
      }
    }
  }

  /** Runs `work` once the base fits and all of the partial replica has been read. So a refusal leaves the base as it was. */
  async #withBase(work: (marks: Marks) => Promise<void>): Promise<void> {
    const partial = this.#partial;
    const base = `the replica on ${this.#component.host}`;
    try {
      const { error, marks } = await openOne(this.#base, this.#context.state.options);
      if (error !== null)
        throw isDamage(error) ? await partial.refuse('baseDamaged', `${base} is damaged`) : error;
      if (!(await partial.fits(this.#base, marks)))
        throw await partial.refuse(
          'baseDiffers',
          `${base} is not as its partial replica expects it`,
        );
      await this.#whileNeeded(readAll(partial.reader));
      await work(marks);
    } catch (error) {
      throw partial.isSettled && partial.reader.hasLostBlock
        ? await partial.refuseAsDamaged()
        : error;
    } finally {
      this.#base.end();
    }
  }

  /** Like `StripePartial.during`, and also rejects as soon as an in-sync replica is back. `work` takes as long as the partial
   * replica is large, and until the record is changed that replica has missed nothing. */
  async #whileNeeded<Result>(work: Promise<Result>): Promise<Result> {
    const { clock, name } = this.#context.state.options;
    const partial = this.#partial;
    if (clock.now() - partial.mergeEndedAtMs < endOnceInMs) return partial.during(work, this.#base);
    let isOver = false;
    const watch = async (): Promise<never> => {
      do await pause(clock, watchMs);
      while (
        !isOver &&
        !(await Promise.all(this.#lost.map((it) => this.#isBack(it)))).includes(true)
      );
      if (!isOver) partial.mergeEndedAtMs = clock.now();
      throw new ReplicaBackError('conflict', `${name}: an in-sync replica is back`);
    };
    try {
      return await Promise.race([partial.during(work, this.#base), watch()]);
    } finally {
      isOver = true;
    }
  }

  /** While the replica's own link is at rest, a second one asks. A replica that has lost a running guest's writes is not back,
   * because the merge saves that guest. */
  async #isBack(replica: Replica): Promise<boolean> {
    const { options, layout } = this.#context.state;
    if (!this.#isOpening && replica.state === 'inSync') return replica.isReady;
    if (!replica.isSound || !options.peer.isConnected(replica.component.host)) return false;
    const how = { isThick: layout.blueprint.thick === true, isBehind: () => true };
    const link: Replica = this.#partial.beside(replica.component, how, () => {});
    try {
      const { error, mayHaveLost } = await openOne(link, options);
      if (error !== null || link.opening.version < this.#confirmed) return false;
      const isIntact = this.#isOpening
        ? !(mayHaveLost && options.guestRuns)
        : replica.couldResume(link, mayHaveLost);
      // After a flush the replica would no longer report a loss.
      if (!isIntact || mayHaveLost) return isIntact;
      return await new Promise<boolean>((done) => link.probe(done));
    } finally {
      link.end();
    }
  }

  /** Returns the in-sync set. */
  #assertLost(): Replica[] {
    const inSet = this.#partial.mirror.replicas.filter((one) => mayBeInSet(one.state));
    const isLost = (one: Replica): boolean =>
      this.#lost.includes(one) && one.state === 'inSync' && !one.isReady;
    if (!inSet.every(isLost)) throw this.#context.state.conflict('an in-sync replica is back');
    return inSet;
  }

  /** From here on nothing is sent to the in-sync replicas, and no further write begins. */
  #freeze(): () => void {
    const { mirror } = this.#partial;
    for (const replica of this.#assertLost()) {
      replica.note('leaves');
      replica.fail();
    }
    return mirror.holdWrites();
  }

  /** Without a merge, the replicas stay: they have missed nothing, because every write has waited for them. */
  #thaw(): void {
    for (const replica of this.#lost) replica.note('stays');
    this.#context.inSync.removeFailing();
  }

  async #copyAndCommit(marks: Marks): Promise<void> {
    const { state, changes } = this.#context;
    const { name, onEvent, probe, object, isOnlyRepair } = state.options;
    const partial = this.#partial;
    const { copy, reader, entry, mirror } = partial;
    const base = this.#base;
    const lost = this.#lost.map(({ component }) => component.id);
    const from = `its partial replica on ${entry.host}`;
    const { host, id: component } = this.#component;
    onEvent(
      'resync',
      `No in-sync replica of ${name} responds. Completing the one on ${host} from ${from}`,
    );
    mirror.versions.advance();
    probe.reached({ at: 'partial.merging', object, component });
    const unmap = state.layout.blueprint.thick !== true;
    await this.#whileNeeded(mergeInto(base, reader, unmap, copy.unlanded()));
    if (await this.#whileNeeded(hasUnsettled(base, marks, copy.dataBytes)))
      throw await partial.refuse('baseDamaged', `the replica on ${host} has a corrupt block`);
    if (base.lacksVersion) throw state.conflict(`the device of its replica on ${host} is full`);
    // An opening for a client empties the list again before its first I/O.
    const upToDate = this.#lost
      .filter(({ isSound }) => isSound && (this.#isOpening || isOnlyRepair === true))
      .map((one) => ({ id: one.component.id, version: this.#confirmed }));
    const record = await changes.commit((it) => merged(it, state.fence, entry, lost, upToDate));
    const { inSync } = record;
    probe.reached({ at: 'disk.inSyncChanged', object, inSync, removed: lost, added: [component] });
    probe.reached({ at: 'partial.merged', object, component });
    onEvent(
      'partialMerged',
      `${name} continues from its replica on ${host}, which has got all that it had missed from ${from}`,
    );
  }

  #takeOver(marks: Marks, absent: Replica | undefined): void {
    const { state, builder, inSync } = this.#context;
    const { mirror, entry, copy } = this.#partial;
    if (state.isClosed || state.isSuspended) return;
    const serving = builder.replica(this.#component, state.layout, entry.stripe, 'inSync');
    serving.takeOverAt(this.#base.durableVersion);
    absent?.end();
    mirror.replace(absent ?? (this.#lost[0] as Replica), serving);
    mirror.markDirty(marks.regions, marks.active);
    mirror.markDirty(copy.written);
    serving.keepRetrying();
    for (const replica of this.#lost) {
      state.reconciling.delete(replica);
      inSync.cancelResync(replica);
    }
  }
}
