// Brings a stripe back whose in-sync replicas do not respond: its partial replica is copied onto the base, which then
// takes their place. docs/internals/protocols/partial-replicas.md, "The merge".

import type { Component } from '../../../model/record.ts';
import { isDamage } from '../../block/messages.ts';
import type { Marks } from '../../mirror/marks.ts';
import { openOne } from '../../mirror/open-replicas.ts';
import { mergeInto } from '../../mirror/partial/merge-copy.ts';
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

export class Merge {
  readonly #context: MergeContext;
  readonly #partial: StripePartial;
  readonly #component: Component;
  readonly #base: Replica;
  /** The in-sync set. */
  readonly #lost: readonly Replica[];

  constructor(context: MergeContext, partial: StripePartial, base: Component) {
    this.#context = context;
    this.#partial = partial;
    this.#component = base;
    const isThick = context.state.layout.blueprint.thick === true;
    this.#base = partial.beside(base, { isThick, isBehind: () => false }, () => this.#base.end());
    this.#lost = partial.mirror.replicas.filter(({ state }) => mayBeInSet(state));
  }

  /** For a disk that is being opened, and has to be opened anew afterwards. `isGuestAhead`: a running guest has seen writes
   * that the partial replica may have lost. It is given up only once the base fits, and waits for its replicas until then. */
  async beforeOpening(isGuestAhead: boolean): Promise<'merged' | 'lost'> {
    try {
      await this.#openBase();
      if (isGuestAhead) return 'lost';
      await this.#copyAndCommit();
      return 'merged';
    } finally {
      this.#base.end();
    }
  }

  /** For a disk whose requests wait. Those that the partial replica has got complete with the merge. */
  async whileOpen(): Promise<void> {
    const { inSync } = this.#context;
    const { mirror, base: absent } = this.#partial;
    if (absent !== undefined) {
      inSync.cancelResync(absent);
      absent.isLeaving = true;
    }
    try {
      const marks = await this.#openBase();
      const resume = this.#freeze();
      try {
        await this.#copyAndCommit();
        this.#takeOver(marks, absent);
      } finally {
        this.#thaw();
        resume();
        mirror.retryReads();
      }
    } finally {
      this.#base.end();
      if (absent !== undefined) {
        absent.isLeaving = false;
        absent.isStamped ||= this.#base.isStamped;
      }
    }
  }

  async #openBase(): Promise<Marks> {
    const { options } = this.#context.state;
    const partial = this.#partial;
    const { error, marks } = await openOne(this.#base, options);
    const base = `the replica on ${this.#component.host}`;
    if (error !== null) throw isDamage(error) ? await partial.refuse(`${base} is damaged`) : error;
    if (!(await partial.fits(this.#base, marks)))
      throw await partial.refuse(`${base} is not as its partial replica expects it`);
    await partial.allowWritesTo(this.#base);
    return marks;
  }

  /** From here on nothing is sent to the in-sync replicas, and no further write begins. */
  #freeze(): () => void {
    const { state } = this.#context;
    const { mirror } = this.#partial;
    const inSet = mirror.replicas.filter((one) => mayBeInSet(one.state));
    const isLost = (one: Replica): boolean =>
      this.#lost.includes(one) && one.state === 'inSync' && !one.isReady;
    if (!inSet.every(isLost)) throw state.conflict('an in-sync replica is back');
    for (const replica of inSet) {
      replica.isLeaving = true;
      replica.fail();
    }
    return mirror.holdWrites();
  }

  /** Without a merge, the replicas stay: they have missed nothing, because every write has waited for them. */
  #thaw(): void {
    for (const replica of this.#lost) replica.isLeaving = false;
    this.#context.inSync.removeFailing();
  }

  async #copyAndCommit(): Promise<void> {
    const { state, changes } = this.#context;
    const { name, onEvent, probe, object } = state.options;
    const partial = this.#partial;
    const { copy, entry, mirror } = partial;
    const base = this.#base;
    const lost = this.#lost.map(({ component }) => component.id);
    const from = `its partial replica on ${entry.host}`;
    const { host, id: component } = this.#component;
    onEvent(
      'resync',
      `No in-sync replica of ${name} responds. Completing the one on ${host} from ${from}`,
    );
    await partial.during(copy.landed(), base);
    mirror.versions.advance();
    probe.reached({ at: 'partial.merging', object, component });
    await partial.during(mergeInto(base, copy, state.layout.blueprint.thick !== true), base);
    if (base.lacksVersion) throw state.conflict(`the device of its replica on ${host} is full`);
    const record = await changes.commit((current) => merged(current, state.fence, entry, lost));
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
    serving.openedVersion = this.#base.durableVersion;
    serving.expectVersion(serving.openedVersion);
    state.joinedAtVersion.set(serving, serving.openedVersion);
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
