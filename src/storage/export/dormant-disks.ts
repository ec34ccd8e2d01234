// Objects of a running VM that its guest does not use, such as a snapshot's memory, opened so that their replicas can
// move. Whoever opens such an object for another purpose comes first: it is closed here before that.

import type { Epoch, ObjectId, VmId } from '../../model/ids.ts';
import type { NamespaceRecord } from '../../model/record.ts';
import type { OpenDisksOptions } from '../api/disks.ts';
import type { OpenDisk } from '../disk/open-disk.ts';

type Open = (
  record: NamespaceRecord,
  object: ObjectId,
  request: OpenDisksOptions & { readonly isCancelled: () => boolean },
) => Promise<OpenDisk>;

interface Entry {
  readonly vm: VmId;
  /** Null: it could not be opened. */
  readonly opened: Promise<OpenDisk | null>;
  disk: OpenDisk | null;
  closed: Promise<void> | null;
}

export class DormantDisks {
  readonly #open: Open;
  readonly #entries = new Map<ObjectId, Entry>();

  constructor(open: Open) {
    this.#open = open;
  }

  /** Nobody else on this host may have the object open. Does nothing if it is open here already. */
  open(record: NamespaceRecord, object: ObjectId, epoch: Epoch): void {
    if (this.#entries.has(object)) return;
    const onWritesLost = (): void => void this.close(object);
    // The guest does not depend on this opening, so a fence here must not cost it its lock.
    const request = { epoch, guestRuns: false, onWritesLost, isCancelled: () => true };
    const opened = this.#open(record, object, request).catch(() => null);
    const entry: Entry = { vm: record.vm, opened, disk: null, closed: null };
    this.#entries.set(object, entry);
    void opened.then((disk) => {
      if (disk === null) void this.close(object);
      else if (entry.closed === null) entry.disk = disk;
    });
  }

  /** Null: the object is not open here, nor being opened or closed. Never rejects. */
  close(object: ObjectId): Promise<void> | null {
    const entry = this.#entries.get(object);
    if (entry === undefined) return null;
    entry.disk = null;
    entry.closed ??= entry.opened
      .then((disk) => disk?.close())
      .catch(() => undefined)
      .finally(() => this.#entries.delete(object));
    return entry.closed;
  }

  /** Does not wait: an opening may hang, and must not delay a stop or a migration. */
  closeAllOf(vm: VmId): void {
    for (const [object, entry] of this.#entries) if (entry.vm === vm) void this.close(object);
  }

  disksOf(vm: VmId): OpenDisk[] {
    return [...this.#entries.values()].flatMap((entry) => (entry.vm === vm && entry.disk) || []);
  }
}
