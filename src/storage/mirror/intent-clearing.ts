// Tells the replicas of a stripe which regions are no longer being written, after a flush that covers their last write.
// If that flush has reached every replica of the layout, and no retired one is tracked, the regions' marks are cleared. Otherwise
// the marks stay for the others, and the regions only stop being active: the next writer need not reconcile them.

import type { Stripe } from './copy/stripe.ts';
import type { PartialCopy } from './partial/partial-copy.ts';
import type { Replica } from './replica.ts';
import { mayBeInSet } from './replica-states.ts';
import { flushAll } from './to-all.ts';

export class IntentClearing {
  readonly #stripe: Stripe;
  readonly #keepsMarks: () => boolean;
  readonly #partial: () => PartialCopy | null;
  /** There is one flush at a time, or a region that becomes quiet during it would be taken for flushed. */
  #isUnderWay = false;

  constructor(
    stripe: Stripe,
    keepsMarks: () => boolean = () => false,
    partial: () => PartialCopy | null = () => null,
  ) {
    this.#partial = partial;
    this.#keepsMarks = keepsMarks;
    this.#stripe = stripe;
  }

  get isUnderWay(): boolean {
    return this.#isUnderWay;
  }

  get isPossible(): boolean {
    return this.#steadySet() !== null && this.#stripe.gate.isOpen();
  }

  /** Begins with the regions that had no write for `quietMs`. Returns false, and does not call back, if there are none
   * or the in-sync set is in doubt. */
  begin(quietMs: number, done: () => void = () => {}): boolean {
    const { dirty, gate, replicas } = this.#stripe;
    if (this.#isUnderWay) return false;
    const steady = this.#steadySet();
    if (steady?.length === replicas.length && !this.#keepsMarks()) dirty.reactivate();
    if (!dirty.settleQuiet(quietMs) || steady === null || !gate.isOpen()) return false;
    const partial = this.#partial();
    const counted = partial?.replica.facts.isCatchingUp === false ? [partial] : [];
    const flushed = [...replicas.filter(({ isCounted }) => isCounted), ...counted];
    const quiet = dirty.quietOnes();
    this.#isUnderWay = true;
    flushAll(flushed, () => {
      this.#isUnderWay = false;
      const inSync = this.#steadySet();
      if (inSync?.every((replica) => flushed.includes(replica))) {
        const isComplete = inSync.length === replicas.length && !this.#keepsMarks();
        const regions = dirty.removeQuiet(quiet, isComplete);
        for (const replica of regions.size > 0 ? inSync : []) {
          if (isComplete) replica.clearIntent(regions);
          else replica.markEqual(regions);
        }
        if (regions.size > 0) counted[0]?.markEqual(regions);
      }
      done();
    });
    return true;
  }

  /** The in-sync set, if all its replicas answer and are equal apart from the writes in flight. A device that refuses
   * writes is not flushed without need: if the sync failed, the replica could not even be read any more. */
  #steadySet(): Replica[] | null {
    const { replicas, closed } = this.#stripe;
    const partial = this.#partial();
    if (partial !== null && !(partial.behind.isEmpty && partial.replica.isReady)) return null;
    const set = replicas.filter(({ state }) => mayBeInSet(state));
    const isSteady = set.every((one) => one.state === 'inSync' && one.isReady && !one.isRefusing);
    return isSteady && set.length > 0 && closed.isEmpty ? set : null;
  }
}
