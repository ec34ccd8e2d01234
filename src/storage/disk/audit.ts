// The audit of an open disk: has each in-sync replica check its files, converts those of format 1, and compares them.
// docs/internals/protocols/checksums.md, "The audit".

import { isRetiredPartial, placedPartials } from '../../model/disk-copies.ts';
import { asHoldfastError, type HoldfastError } from '../../model/errors.ts';
import type { HostId } from '../../model/ids.ts';
import { limits } from '../../model/limits.ts';
import { type DiskRecord } from '../../model/record.ts';
import { isDamage } from '../block/messages.ts';
import { diskOffset } from '../block/stripe-map.ts';
import type { Mirror } from '../mirror/mirror.ts';
import type { Replica } from '../mirror/replica.ts';
import { toAll } from '../mirror/to-all.ts';
import { asWrittenIn } from './accepted-overlay.ts';
import type { DiskState } from './disk-state.ts';
import type { InSyncSet } from './in-sync-set.ts';
import type { RecordChanges } from './record-changes.ts';
import { assertFence } from './record-steps.ts';
import { acceptFromRetired } from './retired-blocks.ts';
import type { Layout } from './target-layout.ts';

export class DiskAudit {
  readonly #state: DiskState;
  readonly #changes: RecordChanges;
  readonly #inSync: InSyncSet;
  #running: Promise<void> | null = null;
  #layout: Layout | null = null;
  #end: () => void = () => {};

  constructor(state: DiskState, changes: RecordChanges, inSync: InSyncSet) {
    this.#state = state;
    this.#changes = changes;
    this.#inSync = inSync;
  }

  /** See `OpenDisk.audit`. */
  run(acceptFrom?: HostId): Promise<void> {
    // Requests of a closed disk, or of a layout that has been replaced, never call back.
    if (this.#layout !== this.#state.layout) this.#end();
    this.#layout = this.#state.layout;
    this.#running ??= new Promise<void>((resolve, reject) => {
      this.#end = resolve;
      const work = acceptFrom === undefined ? this.#audit() : this.#accept(acceptFrom);
      work.then(resolve, reject);
    }).finally(() => {
      this.#running = null;
    });
    return this.#running;
  }

  end(): void {
    this.#end();
  }

  /** All in-sync replicas of a stripe are damaged. No later request would report that, or end a decision to accept them. */
  async onUnopenable({ acceptFrom }: DiskRecord): Promise<void> {
    await this.#state.unreadable.addAll();
    if (acceptFrom !== undefined) await this.#endAcceptance(acceptFrom).catch(() => undefined);
  }

  async #audit(): Promise<void> {
    const state = this.#state;
    const { layout } = state;
    const isOpen = (): boolean => !state.isClosed && !state.isSuspended && state.layout === layout;
    let failure: HoldfastError | null = null;
    for (const replica of state.replicas) {
      const isSound = isOpen() && isServing(replica) && (await this.#inspect(replica));
      // One at a time, because each keeps the guest waiting for a moment.
      if (isSound && isOpen() && isServing(replica) && !replica.opening.isProven)
        failure = (await replica.upkeep.convert()) ?? failure;
    }
    let isCompared = true;
    for (const [stripe, mirror] of layout.mirrors.entries())
      if (!(await this.#compare(mirror, stripe, isOpen))) isCompared = false;
    if (failure !== null) throw failure;
    const isWhole = (): boolean =>
      state.replicas.every((one) => isServing(one) && one.opening.isProven);
    if (state.isProven || !isCompared || !isWhole()) return;
    // From now on versions are compared, so each replica needs one.
    await new Promise<void>((resolve) =>
      toAll(layout.mirrors, (mirror, next) => mirror.flush(next), resolve),
    );
    if (!isOpen() || state.target !== null || !isWhole()) return;
    await this.#changes.commit((current) => {
      assertFence(current, state.fence);
      return { ...current, format: 2 };
    });
    state.isProven = true;
  }

  /** The decision ends here, whatever is left: it must not apply to blocks that are lost later. */
  async #accept(host: HostId): Promise<void> {
    const state = this.#state;
    const { unreadable, layout } = state;
    // This saves the list, which ends the decision if it has grown.
    const record = await this.#changes.commit((current) => {
      assertFence(current, state.fence);
      return current;
    });
    if (record.acceptFrom !== host) return;
    const retired = (record.retired ?? []).filter((one) => !isRetiredPartial(one));
    const kept = [...retired, ...placedPartials(record)];
    for (let piece = unreadable.next(0); piece !== null; piece = unreadable.next(piece.end)) {
      // A target layout would not get the blocks.
      if (state.isClosed || state.target !== null || state.layout !== layout) return;
      const mirror = state.mirror(piece.stripe);
      const source = mirror.replicas.find((one) => one.component.host === host && isServing(one));
      await acceptFromRetired(state, kept, piece, source ? null : host);
      if (source !== undefined && state.target === null)
        await mirror.accept(source, piece, asWrittenIn(state, piece));
    }
    await this.#endAcceptance(host);
  }

  async #endAcceptance(host: HostId): Promise<void> {
    await this.#changes.commit((current) => {
      assertFence(current, this.#state.fence);
      const { acceptFrom, ...rest } = current;
      return acceptFrom === host ? rest : current;
    });
  }

  async #inspect(replica: Replica): Promise<boolean> {
    const { name, onEvent } = this.#state.options;
    const { host } = replica.component;
    try {
      const { mended } = await replica.upkeep.inspect();
      if (mended !== null) onEvent('replicaDamaged', `${name} on ${host}: ${mended}`);
      return true;
    } catch (error) {
      // Any other fault shows in the next request.
      if (isDamage(error)) this.#inSync.onDamage(replica, error);
      else
        this.#state.options.log.debug(`cannot inspect ${name}: ${asHoldfastError(error).message}`);
      return false;
    }
  }

  #compare(mirror: Mirror, stripe: number, isOpen: () => boolean): Promise<boolean> {
    const { options, layout, unreadable } = this.#state;
    const { name, onEvent, budget } = options;
    let isTold = false;
    return mirror.findDivergence({
      budget,
      isOpen,
      onOutvoted: (replica) => {
        const { host } = replica.component;
        onEvent(
          'diverged',
          `The replica of ${name} on ${host} differs from the others, and is repaired from them`,
        );
        replica.note('outvoted');
        this.#inSync.evict(replica, 'it differs from the other replicas');
      },
      onUndecided: (offset, replicas) => {
        const at = diskOffset(layout.mirrors.length, layout.blueprint.stripeBytes, stripe, offset);
        unreadable.add(at - (at % limits.blockBytes));
        if (isTold) return;
        isTold = true;
        const hosts = replicas.map(({ component }) => component.host).join(' and ');
        onEvent(
          'diverged',
          `The replicas of ${name} on ${hosts} differ at offset ${at}, and perhaps elsewhere. Nothing shows which is right, so reads of such a block fail until it is overwritten or you choose a replica`,
        );
      },
    });
  }
}

const isServing = ({ state, isReady }: Replica): boolean => state === 'inSync' && isReady;
