// The partial replicas of an open disk, from their creation to their removal or merge. One that is complete gets every
// write, or leaves the record first. docs/internals/protocols/partial-replicas.md.

import { mergeablePair } from '../../../model/disk-copies.ts';
import { asHoldfastError, isError } from '../../../model/errors.ts';
import type { ComponentId } from '../../../model/ids.ts';
import { type Component, type DiskRecord, type PartialReplica } from '../../../model/record.ts';
import type { Timer } from '../../../ports/clock.ts';
import { isDamage } from '../../block/messages.ts';
import type { RegionSet } from '../../block/region-set.ts';
import type { Marks } from '../../mirror/marks.ts';
import { type OpenResult, openOne } from '../../mirror/open-replicas.ts';
import { BackFill } from '../../mirror/partial/back-fill.ts';
import type { Replica } from '../../mirror/replica.ts';
import { mayBeInSet } from '../../mirror/replica-states.ts';
import { Merge, type MergeContext } from './merge.ts';
import { withoutPartial, withPartial } from './partial-steps.ts';
import { StripePartial } from './stripe-partial.ts';

/** For how many polls the in-sync replicas must have been unresponsive before a merge, at most before the next attempt, and
 * before a guest is given up. */
const pollsBefore = { merge: 3, retry: 30, restart: 60 };

export class Partials {
  readonly #context: MergeContext;
  readonly #all = new Set<StripePartial>();
  /** The last record that this writer has seen. */
  #record: DiskRecord | null = null;
  /** What the partial replicas answered when the disk was opened, and the regions that they have to catch up in. */
  readonly #opened = new Map<StripePartial, OpenResult & { readonly active: RegionSet }>();
  #adding = 0;
  readonly #evicting = new Set<StripePartial>();
  readonly #unservedPolls = new WeakMap<StripePartial, number>();
  readonly #merges = new WeakMap<StripePartial, number>();
  #timer: Timer | null = null;

  constructor(context: MergeContext) {
    this.#context = context;
  }

  /** Fences the partial replicas. Call this before the in-sync replicas are opened, so that those have answered last. */
  async open(record: DiskRecord): Promise<void> {
    this.#record = record;
    const open = async (entry: PartialReplica): Promise<void> => {
      const one = this.#track(entry);
      const result = await openOne(one.copy.replica, this.#context.state.options);
      if (result.error?.code === 'fenced') throw result.error;
      this.#opened.set(one, { ...result, active: one.copy.opened(result.marks) });
    };
    await Promise.all((record.partials ?? []).map(open));
  }

  /** Throws if a partial replica shows that the in-sync replicas, which have been opened, have lost flushed writes. */
  assertNotNewer(stripe: number): void {
    const { state } = this.#context;
    const one = this.#usable(stripe);
    const { atOpening } = state.mirror(stripe).versions;
    if (one === undefined || one.copy.replica.opening.confirmed <= (atOpening ?? Infinity)) return;
    if (one.base?.state === 'inSync') return;
    throw state.inaccessible('its in-sync replica is older than its partial replica');
  }

  /** For a stripe that could not be opened. `again`: it may be now. `lost`: a running guest has seen writes that are lost. */
  async mergeBeforeOpening(stripe: number): Promise<'again' | 'lost' | 'impossible'> {
    const found = this.#of(stripe);
    if (found?.isSettled === true && isDamage(this.#opened.get(found)?.error))
      await found.refuseAsDamaged();
    const one = this.#usable(stripe);
    const base = one && this.#absentBase(one);
    if (one === undefined || base === undefined) return 'impossible';
    const { guestRuns } = this.#context.state.options;
    const isGuestAhead = guestRuns && this.#opened.get(one)?.mayHaveLost === true;
    try {
      return await new Merge(this.#context, one, base).beforeOpening(isGuestAhead);
    } catch (error) {
      if (isError(error, 'fenced')) throw error;
      this.#logFailure(error);
      return 'impossible';
    }
  }

  /** Once the in-sync replicas are open: removes each partial replica that cannot go on, before the first I/O.
   * `isAcceptedWhole`: an operator has accepted a damaged replica as it is, so the partial one may differ anywhere. */
  async dropUnusable(isAcceptedWhole: boolean): Promise<void> {
    const { state } = this.#context;
    const { change, object } = state.options;
    for (const [one, { mayHaveLost, marks }] of this.#opened) {
      const { entry, mirror, copy } = one;
      const confirmed = Math.max(...mirror.replicas.map((replica) => replica.opening.confirmed));
      const isIntact =
        !mayHaveLost && !marks.isUnsettled && copy.replica.opening.version >= confirmed;
      // The last writer may have died with a write that only the base has.
      const isUsable = this.#usable(entry.stripe) === one && entry.isBaseWritten !== true;
      if (isUsable && isIntact && !isAcceptedWhole) copy.replica.expectVersion(confirmed);
      else this.noteRecord(await change(object, (it) => withoutPartial(it, state.fence, entry.id)));
    }
  }

  /** The disk is open, and its reconciliation has begun. */
  begin(): void {
    const { budget } = this.#context.state.options;
    for (const [{ mirror, copy }, { active }] of this.#opened) {
      active.addAll(mirror.activeRegions());
      mirror.partial = copy;
      if (active.size === 0) continue;
      mirror.markDirty(active);
      void new BackFill(mirror.stripe, copy, budget).catchUp(active);
    }
    this.#opened.clear();
    this.#noteWholeOnes();
    this.#schedulePoll();
  }

  end(): void {
    this.#timer?.cancel();
    for (const { copy } of this.#all) copy.end();
  }

  /** Call this with each record that the writer has committed. */
  noteRecord(record: DiskRecord): void {
    this.#record = record;
    for (const one of this.#all)
      if (record.partials?.some(({ id }) => id === one.entry.id) !== true) this.#release(one);
  }

  /** See `OpenDisk.baseForPartial`. */
  chooseBase(stripe: number, candidates: readonly ComponentId[]): ComponentId | null {
    const { state } = this.#context;
    const mirror = state.mirrors[stripe];
    if (mirror === undefined || !state.isProven) return null;
    const inSet = mirror.replicas.filter((one) => mayBeInSet(one.state));
    const isSteady = inSet.every((one) => one.state === 'inSync' && one.isReady);
    if (!isSteady || !mirror.stripe.closed.isEmpty || this.#of(stripe) !== undefined) return null;
    const isWhole = (one: Replica): boolean =>
      one.state === 'inSync'
        ? state.options.isOnlyRepair !== true
        : !state.resyncs.has(one.component.id) && one.facts.wasWhole;
    const [best] = mirror.replicas
      .filter((one) => candidates.includes(one.component.id) && isWhole(one) && one.isSound)
      .sort((a, b) => (b.facts.leftWholeAt ?? -1) - (a.facts.leftWholeAt ?? -1));
    return best?.component.id ?? null;
  }

  /** See `OpenDisk.addPartial`. */
  async add(added: PartialReplica): Promise<void> {
    const { state, changes } = this.#context;
    const isPossible = (): boolean => this.chooseBase(added.stripe, [added.base]) !== null;
    if (!isPossible()) throw state.conflict('its replicas have changed');
    const isInSync = (): boolean =>
      state.replicas.some((one) => one.component.id === added.base && one.state === 'inSync');
    const entry = { ...added, ...(isInSync() && { isBaseWritten: true as const }) };
    this.#adding += 1;
    try {
      await changes.commit((current) => withPartial(current, state.fence, entry));
    } finally {
      this.#adding -= 1;
    }
    this.#schedulePoll();
    // The poll removes an entry that is not tracked.
    if (state.isClosed || state.isSuspended || !isPossible()) return;
    // The base has joined meanwhile, and the record does not say that it gets writes.
    if (isInSync() && entry.isBaseWritten !== true) return;
    const one = this.#track(entry);
    this.#fill(one).catch((error: unknown) => this.#evict(one, asHoldfastError(error).message));
  }

  /** Rejects if no in-sync replica responds. */
  async remove(id: ComponentId | null, why: string): Promise<void> {
    for (const one of [...this.#all].filter(({ entry }) => (id ?? entry.id) === entry.id)) {
      await this.#evict(one, why);
      if (this.#all.has(one)) throw this.#context.state.conflict('its partial replica is in use');
    }
  }

  /** A scrub has found a bad block in the component. */
  onBadBlock(id: ComponentId): void {
    this.remove(id, 'it has a bad block').catch(() => undefined);
  }

  /** The partial replica that has this replica as its base. */
  basedOn({ component }: Replica): ComponentId | null {
    return [...this.#all].find(({ entry }) => entry.base === component.id)?.entry.id ?? null;
  }

  /** Call this when a base has been opened for a resync, before it gets a write. Rejects if the resync has to wait. */
  async beforeResync(base: Replica, marks: Marks): Promise<void> {
    const one = [...this.#all].find(({ entry }) => entry.base === base.component.id);
    if (one === undefined) return;
    if (!one.isSettled) return this.remove(one.entry.id, 'its base is back');
    if (one.isBusy) throw this.#context.state.conflict('its partial replica is being changed');
    one.isBusy = true;
    one.copy.checkedBase = null;
    try {
      if (await one.fits(base, marks)) {
        await one.allowWritesTo(base);
        one.copy.checkedBase = base;
        return;
      }
    } finally {
      one.isBusy = false;
    }
    await this.remove(one.entry.id, 'its base is back, and has changed');
  }

  /** Of the replicas that were absent before this writer, those of a rebuild or a move may never have been filled. */
  #noteWholeOnes(): void {
    const { mirrors } = this.#context.state;
    for (const [stripe, { replicas }] of mirrors.entries()) {
      if (this.#record?.retired?.some((one) => one.isTracked && one.stripe === stripe)) continue;
      for (const one of replicas) if (one.facts.repairsBelow === undefined) one.note('inherited');
    }
  }

  #of(stripe: number): StripePartial | undefined {
    return [...this.#all].find(({ entry }) => entry.stripe === stripe);
  }

  #usable(stripe: number): StripePartial | undefined {
    const one = this.#of(stripe);
    return one?.isSettled === true && one.copy.replica.isReady ? one : undefined;
  }

  #absentBase(one: StripePartial): Component | undefined {
    if (one.base !== undefined) return mayBeInSet(one.base.state) ? undefined : one.base.component;
    return this.#record === null ? undefined : mergeablePair(this.#record, one.entry.stripe)?.[1];
  }

  #track(entry: PartialReplica): StripePartial {
    const one: StripePartial = new StripePartial(this.#context, entry, (why) => {
      void this.#evict(one, why);
    });
    this.#all.add(one);
    return one;
  }

  #release(one: StripePartial): void {
    this.#all.delete(one);
    this.#opened.delete(one);
    if (one.mirror.partial === one.copy) one.mirror.partial = null;
    const { isClosed, isSuspended } = this.#context.state;
    if (isClosed || isSuspended) one.copy.end();
    else one.copy.release();
  }

  async #fill(one: StripePartial): Promise<void> {
    const { state } = this.#context;
    const { budget, probe, object, name, onEvent } = state.options;
    const { mirror, copy } = one;
    const base = one.base as Replica;
    const { error } = await openOne(copy.replica, state.options);
    if (error !== null) throw error;
    const inSet = mirror.replicas.filter((replica) => mayBeInSet(replica.state));
    const markedFrom = Math.max(...inSet.map(({ facts }) => facts.joinedAtVersion));
    const wholeAt = (): number | undefined => {
      if (base.state !== 'absent') return base.durableVersion;
      const version = base.facts.leftWholeAt;
      return version !== undefined && version >= markedFrom ? version : undefined;
    };
    if (copy.isEnded) return;
    mirror.partial = copy;
    const proof = await new BackFill(mirror.stripe, copy, budget).fill(
      (offset, length, done) => mirror.emptyBytes(offset, length, 'source', done),
      wholeAt() === undefined ? (inSet[0] as Replica) : null,
    );
    const baseVersion = wholeAt();
    const check = proof !== undefined ? { proof } : baseVersion !== undefined && { baseVersion };
    if (copy.isEnded) return;
    if (check === false || copy.replica.lacksVersion)
      throw state.conflict('it cannot be completed');
    probe.reached({ at: 'partial.filled', object, component: one.entry.id });
    // From here on the record may call it complete, so no write completes without it.
    one.isReliedOn = true;
    await one.commit({ ...one.entry, ...check, isComplete: true }).catch((failure: unknown) => {
      one.isReliedOn = state.isClosed || isError(failure, 'fenced');
      throw failure;
    });
    one.isSettled = true;
    mirror.markDirty(copy.written);
    const what = `what its replica on ${base.component.host} misses`;
    const text = `${name} keeps a second copy of ${what}, in a partial replica on ${one.entry.host}`;
    onEvent('partialAdded', text);
  }

  /** Removes the partial replica from the record. A complete one stays, and writes wait for it, unless an in-sync replica
   * proves that it works: that may have failed first. */
  async #evict(one: StripePartial, why: string): Promise<void> {
    const { state, changes, inSync } = this.#context;
    const { gate, log, name, object, onEvent } = state.options;
    if (!this.#all.has(one) || this.#evicting.has(one) || this.#opened.has(one)) return;
    if (!one.isReliedOn) {
      log.info(`giving up the partial replica of ${name}: ${why}`, { object });
      return this.#release(one);
    }
    this.#evicting.add(one);
    try {
      const probe = (replica: Replica) => new Promise<boolean>((done) => replica.probe(done));
      const serving = one.mirror.replicas.filter((replica) => replica.state === 'inSync');
      if (!gate.isOpen() || !(await Promise.all(serving.map(probe))).includes(true)) return;
      if (changes.isBusy || state.isClosed || state.isSuspended || !this.#all.has(one)) return;
      const record = await new Promise<DiskRecord>((done, failed) =>
        changes.attempt((it) => withoutPartial(it, state.fence, one.entry.id), done, failed),
      );
      this.noteRecord(record);
      onEvent(
        'partialRemoved',
        `Removed the partial replica of ${name} on ${one.entry.host}: ${why}`,
      );
      inSync.removeFailing();
    } catch (error) {
      inSync.changeFailed(error);
    } finally {
      this.#evicting.delete(one);
    }
  }

  #schedulePoll(): void {
    const { state } = this.#context;
    const { clock, timings } = state.options;
    if (this.#timer !== null || this.#record?.partials === undefined) return;
    this.#timer = clock.after(timings.resyncRetryMs, () => {
      this.#timer = null;
      if (state.isClosed || state.isSuspended) return;
      if (state.options.gate.isOpen()) this.#poll();
      this.#schedulePoll();
    });
  }

  #poll(): void {
    const { state, changes } = this.#context;
    for (const one of this.#all) {
      if (one.isRefused && !one.isBusy) void this.#evict(one, 'it cannot be merged');
      const work = one.isBusy || !one.isSettled ? null : this.#workOf(one);
      if (work === null) continue;
      one.isBusy = true;
      void work.catch((error: unknown) => this.#logFailure(error)).then(() => (one.isBusy = false));
    }
    const left = this.#record?.partials?.find(({ stripe }) => this.#of(stripe) === undefined);
    if (left === undefined || this.#adding > 0 || changes.isBusy) return;
    changes.commit((it) => withoutPartial(it, state.fence, left.id)).catch(() => undefined);
  }

  #workOf(one: StripePartial): Promise<void> | null {
    const { state } = this.#context;
    const { base, mirror, copy, entry } = one;
    const inSet = mirror.replicas.filter((replica) => mayBeInSet(replica.state));
    const isLost = (replica: Replica) => replica.state === 'inSync' && replica.isUnresponsive;
    const polls = inSet.every(isLost) ? (this.#unservedPolls.get(one) ?? 0) + 1 : 0;
    this.#unservedPolls.set(one, polls);
    if (base?.isSound === false) return this.#evict(one, 'its base is damaged');
    const absent = base?.facts.isLeaving === true ? undefined : this.#absentBase(one);
    if (absent === undefined) return null;
    if (polls >= pollsBefore.merge && state.options.peer.isConnected(absent.host)) {
      if (copy.replica.lostSinceMs === null) {
        if (copy.replica.isReady || one.isRefusing) return this.#mergeWhileOpen(one, absent);
      } else if (polls >= pollsBefore.restart) {
        this.#unservedPolls.set(one, pollsBefore.restart - pollsBefore.merge);
        // It still has all flushed writes, so the next opening can merge it.
        return new Merge(this.#context, one, absent).giveGuestUp();
      }
    }
    const isAway = (base?.state ?? 'absent') === 'absent';
    return isAway && entry.isBaseWritten === true ? one.noteBaseLeft() : null;
  }

  async #mergeWhileOpen(one: StripePartial, base: Component): Promise<void> {
    const attempts = this.#merges.get(one) ?? 0;
    this.#merges.set(one, attempts + 1);
    this.#unservedPolls.set(one, pollsBefore.merge - Math.min(pollsBefore.retry, 2 ** attempts));
    await new Merge(this.#context, one, base).whileOpen();
  }

  #logFailure(error: unknown): void {
    const { log, name, object } = this.#context.state.options;
    log.debug(`the partial replica of ${name}: ${asHoldfastError(error).message}`, { object });
  }
}
