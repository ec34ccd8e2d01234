// The index of the recycle bin's items, and how long this host has seen each of them wait.

import type { Epoch, ObjectId, VmId } from '../../model/ids.ts';
import { type Sighting, sighted, uncountedMs } from '../../model/primitives/aging.ts';
import { sum } from '../../model/primitives/totals.ts';
import type { BinMark, NamespaceRecord } from '../../model/record.ts';
import { diskItemsOf } from '../../model/storage/disk-items.ts';
import { keptSpare } from '../../model/storage/kept-spares.ts';
import { type BinnedRecord, isBinned } from '../../model/storage/recycle-bin.ts';
import type { Clock } from '../../ports/clock.ts';
import type { Directory } from '../directory/directory.ts';

/** A removed VM, or disks of a VM that exists. The disk items of a removed VM are part of it. */
export interface Item {
  readonly record: NamespaceRecord;
  /** The epoch of a VM's mark, or the id of a disk item. */
  readonly key: Epoch | string;
  readonly mark: Omit<BinMark, 'epoch'>;
  readonly sighting: Sighting;
}

export class BinItems {
  readonly #clock: Clock;
  readonly #entries = new Map<VmId, readonly Item[]>();
  readonly #listeners: (() => void)[] = [];

  constructor(directory: Directory, clock: Clock) {
    this.#clock = clock;
    for (const record of directory.namespaces()) this.#note(record.vm, record);
    directory.onChange(({ vm }) => this.#note(vm, directory.namespace(vm)));
  }

  get isEmpty(): boolean {
    return this.#entries.size === 0;
  }

  get count(): number {
    return sum([...this.#entries.values()].map(({ length }) => length));
  }

  all(): Item[] {
    return [...this.#entries.values()].flat();
  }

  find(vm: VmId, key: Item['key']): Item | null {
    return this.#entries.get(vm)?.find((one) => one.key === key) ?? null;
  }

  /** Null unless the VM itself is in the bin. */
  ofVm(vm: VmId): (Item & { readonly record: BinnedRecord }) | null {
    const [item] = this.#entries.get(vm) ?? [];
    return item && isBinned(item.record) ? { ...item, record: item.record } : null;
  }

  /** The item that this object is part of. */
  holding({ vm, id }: { readonly vm: VmId; readonly id: ObjectId }): Item | null {
    const [first] = this.#entries.get(vm) ?? [];
    if (first === undefined || isBinned(first.record)) return first ?? null;
    return this.find(vm, keptSpare(first.record, id)?.item ?? '');
  }

  /** The time that has surely passed beyond the mark's age. */
  uncountedMs({ sighting }: Item): number {
    return uncountedMs(sighting, this.#clock.now());
  }

  leftMs(item: Item): number {
    return Math.max(0, item.mark.keepMs - item.mark.agedMs - this.uncountedMs(item));
  }

  /** Called when any object of a VM with items has changed, and when an item has left. */
  onChange(listener: () => void): void {
    this.#listeners.push(listener);
  }

  #note(vm: VmId, record: NamespaceRecord | null): void {
    const items = (record === null ? [] : marksOf(record)).map((one): Item => {
      const before = this.find(vm, one.key)?.sighting;
      return { ...one, sighting: sighted(before, one.mark.agedMs, this.#clock.now()) };
    });
    if (items.length > 0) this.#entries.set(vm, items);
    else if (!this.#entries.delete(vm)) return;
    for (const listener of this.#listeners) listener();
  }
}

function marksOf(record: NamespaceRecord): Omit<Item, 'sighting'>[] {
  if (record.binned) return [{ record, key: record.binned.epoch, mark: record.binned }];
  if (record.lifecycle !== 'ready') return [];
  return diskItemsOf(record).map(({ mark }) => ({ record, key: mark.id, mark }));
}
