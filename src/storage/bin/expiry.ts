// Purges the items of the recycle bin whose time is over. An item ages by
// monotonic clocks alone, and its record keeps the sum, so no step of a wall clock shortens its time.

import { agingStepMs } from '../../model/primitives/aging.ts';
import { type NamespaceRecord } from '../../model/record.ts';
import {
  diskItemsOf,
  itemsBuiltOn,
  moveStateOf,
  requireItem,
  withMoveState,
} from '../../model/storage/disk-items.ts';
import { assertItem, isBinned, isKept } from '../../model/storage/recycle-bin.ts';
import type { Job } from '../../ports/jobs.ts';
import type { RecycleBinStore } from '../api/recycle-bin.ts';
import { objectAccessibility } from '../directory/accessibility.ts';
import type { ObjectParts } from '../objects/parts.ts';
import { firstReachableVoter } from '../repair/idle-vms.ts';
import { type BinItems, type Item } from './items.ts';

const intervalMs = 10_000;

interface ExpiryOptions
  extends Pick<ObjectParts, 'self' | 'jobs' | 'records' | 'remover' | 'members' | 'isReachable'> {
  readonly binItems: BinItems;
  readonly bin: RecycleBinStore;
}

export class BinExpiry {
  readonly #options: ExpiryOptions;

  constructor(options: ExpiryOptions) {
    this.#options = options;
  }

  start(): void {
    const { jobs, binItems } = this.#options;
    const job = jobs.start('bin-expiry', {
      intervalMs,
      isWanted: () => !binItems.isEmpty,
      run: (job) => this.#round(job),
    });
    binItems.onChange(() => job.wake());
  }

  async #round(job: Job): Promise<void> {
    const { binItems } = this.#options;
    const items = binItems.all().filter(({ record }) => isKept(record));
    for (const listed of items) {
      const { vm } = listed.record;
      const item = binItems.find(vm, listed.key);
      if (job.isStopped) return;
      if (item === null || !isKept(item.record) || !this.#isResponsible(item.record)) continue;
      const step = this.#stepFor(item);
      if (step !== null) await job.attempt(vm, step);
    }
  }

  #stepFor(item: Item): (() => Promise<unknown>) | null {
    const { binItems, bin, records, remover } = this.#options;
    const { record, key } = item;
    const isLost = remover.hasLostQuorum(record);
    // Nobody can change the record of a lost VM. Its disk items go when it is removed.
    if (isLost && !isBinned(record)) return null;
    if (this.#isOver(item)) return () => bin.purge(record.vm, key, 'its time is over');
    const passedMs = binItems.uncountedMs(item);
    if (passedMs < agingStepMs || isLost) return null;
    return () => records.changeNamespace(record.vm, (current) => aged(current, item, passedMs));
  }

  /** An item stays while it is being copied, and for as long as the items that build on it. */
  #isOver(item: Item): boolean {
    const { binItems, bin } = this.#options;
    const { record, key } = item;
    if (binItems.leftMs(item) > 0 || bin.isHeld(record.vm)) return false;
    return (typeof key === 'string' ? itemsBuiltOn(record, key) : [])
      .flatMap(({ mark }) => binItems.find(record.vm, mark.id) ?? [])
      .every((other) => binItems.leftMs(other) === 0);
  }

  #isResponsible(record: NamespaceRecord): boolean {
    const { self, remover, members, isReachable } = this.#options;
    if (remover.hasLostQuorum(record)) return members().toSorted()[0] === self;
    const isFirst = firstReachableVoter(record, isReachable) === self;
    return isFirst && objectAccessibility(record, isReachable).accessible;
  }
}

/** Changes nothing if another host has counted the same time. */
function aged(current: NamespaceRecord, { key, mark }: Item, passedMs: number): NamespaceRecord {
  const agedMs = mark.agedMs + passedMs;
  if (typeof key !== 'string') {
    assertItem(current, key);
    if (current.binned.agedMs !== mark.agedMs) return current;
    return { ...current, binned: { ...current.binned, agedMs } };
  }
  const state = moveStateOf(current);
  const item = requireItem(state, key);
  if (item.mark.agedMs !== mark.agedMs) return current;
  const items = diskItemsOf(current).map((one) =>
    one === item ? { ...item, mark: { ...item.mark, agedMs } } : one,
  );
  return withMoveState(current, { ...state, items });
}
