// Shows and purges the items of the recycle bin that hold disks. One change of the VM's record makes their spares garbage, so
// its register decides between a purge and the commit that brings them back.

import { reworded } from '../../model/errors.ts';
import type { EventType } from '../../model/events.ts';
import type { VmId } from '../../model/ids.ts';
import { allEnded } from '../../model/primitives/all-ended.ts';
import type { NamespaceRecord } from '../../model/record.ts';
import { diskItemText, namedItem } from '../../model/storage/bin-text.ts';
import {
  diskItemsOf,
  itemsBuiltOn,
  moveStateOf,
  requireItem,
  sparesOf,
  waitOf,
  withoutItem,
} from '../../model/storage/disk-items.ts';
import type { SpareDisk } from '../../model/storage/disk-move.ts';
import { assertNotBinned, itemsInTheWay } from '../../model/storage/recycle-bin.ts';
import type { SpareDisks } from '../api/disk-moves.ts';
import type { BinnedDisks } from '../api/recycle-bin.ts';
import { objectAccessibility } from '../directory/accessibility.ts';
import { assertSupported } from '../directory/needs.ts';
import type { ObjectParts } from '../objects/parts.ts';
import type { VmViews } from '../objects/vm-views.ts';
import type { BinItems, Item } from './items.ts';

export interface DiskItemsOptions
  extends Pick<ObjectParts, 'log' | 'directory' | 'records' | 'images' | 'isReachable' | 'emit'> {
  readonly binItems: BinItems;
  readonly vmViews: VmViews;
  readonly spareDisks: SpareDisks;
}

/** The type and the end of the event for a purge. `reason` is absent if a user has asked. */
export function purgeEvent(leftMs: number, reason?: string): [EventType, string] {
  const text = 'was purged from the recycle bin';
  if (reason === undefined) return ['bin.purged', text];
  return [leftMs > 0 ? 'bin.gaveWay' : 'bin.expired', `${text}, because ${reason}`];
}

export class DiskItems {
  readonly #options: DiskItemsOptions;

  constructor(options: DiskItemsOptions) {
    this.#options = options;
  }

  view(indexed: Item): BinnedDisks {
    const { binItems, vmViews } = this.#options;
    const { record, key } = indexed;
    const state = moveStateOf(record);
    const item = requireItem(state, key as string);
    const spares = sparesOf(state, item);
    const obstacle = waitOf(record, item) ?? this.#obstacle(record, spares);
    return { view: vmViews.vm(record), item, spares, obstacle, leftMs: binItems.leftMs(indexed) };
  }

  async purge(vm: VmId, id: string, reason?: string): Promise<void> {
    const { binItems, records, emit } = this.#options;
    const indexed = binItems.find(vm, id);
    const [type, text] = purgeEvent(indexed ? binItems.leftMs(indexed) : 1, reason);
    let before: NamespaceRecord | undefined;
    const after = await records.changeNamespace(vm, (current) => {
      assertNotBinned(current);
      assertSupported(current);
      // An earlier round of this very change may have been committed.
      if (before && diskItemsOf(current).every(({ mark }) => mark.id !== id)) return current;
      requireItem(moveStateOf(current), id);
      const others = reason === undefined ? itemsBuiltOn(current, id) : [];
      if (others.length > 0) {
        const refusal = itemsInTheWay(others.map((one) => namedItem(one, current.name)));
        throw reworded(refusal, (why) => `Other items build on this one, so ${why}`);
      }
      before = current;
      return withoutItem(current, id);
    });
    const left = diskItemsOf(after).map(({ mark }) => mark.id);
    const gone = diskItemsOf(before ?? after).filter(({ mark }) => !left.includes(mark.id));
    for (const item of gone) emit(type, `${diskItemText(item, after.name)} ${text}`, after);
    const isGone = ({ item }: SpareDisk) => gone.some(({ mark }) => mark.id === item);
    await Promise.all(
      moveStateOf(after)
        .spares.filter((one) => one.role === 'garbage' && isGone(one))
        .map((one) => this.#delete(after, one)),
    );
  }

  /** The sweep for garbage waits for the VM's operation, such as the merge of the snapshot that an item has built on. */
  async deletePurged(vm: VmId): Promise<void> {
    const { directory, spareDisks } = this.#options;
    const record = directory.namespace(vm);
    const purged = (record === null ? [] : moveStateOf(record).spares).filter(
      ({ role, item, object }) => role === 'garbage' && item && object,
    );
    await allEnded(
      purged.map((spare) =>
        spareDisks.removeObject(vm, spare).then(() => spareDisks.forget(vm, spare.id)),
      ),
    );
  }

  /** The sweep for garbage deletes what is left. Only that removes RBD snapshots, because a guest may have their image. */
  async #delete({ vm, name }: NamespaceRecord, spare: SpareDisk): Promise<void> {
    const { spareDisks, images, log } = this.#options;
    if (spare.keepsImage || (spare.object === undefined && images === undefined)) return;
    try {
      await (spare.object ? spareDisks.removeObject(vm, spare) : images?.removeSpare(vm, spare));
      await spareDisks.forget(vm, spare.id);
    } catch (error) {
      log.warn(`${name}: a purged disk will be deleted later: ${String(error)}`, { vm });
    }
  }

  #obstacle(record: NamespaceRecord, spares: readonly SpareDisk[]): string | null {
    const { directory, isReachable } = this.#options;
    const objects = spares.flatMap(({ object }) => (object ? [directory.disk(object.id)] : []));
    for (const object of [record, ...objects]) {
      if (object === null) return 'one of its disks is on no host that answers';
      const access = objectAccessibility(object, isReachable);
      if (!access.accessible) return access.text;
    }
    return null;
  }
}
