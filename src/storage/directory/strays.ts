// Deletes strays: disks that their VM does not name. Only a device that was restored from an image brings one back, after its
// tombstone was dropped. See docs/internals/protocols/register.md, "Stray disks".

import { unsupportedIn } from '../../model/feature-level.ts';
import type { ObjectId } from '../../model/ids.ts';
import type { DiskRecord } from '../../model/record.ts';
import { namedObjects } from '../../model/storage/kept-spares.ts';
import type { DirectoryParts } from './parts.ts';

type StraysOptions = Pick<DirectoryParts, 'clock' | 'log' | 'timings' | 'directory' | 'records'>;

export class Strays {
  readonly #options: StraysOptions;
  /** The disks that each look has found unnamed, and since when. */
  #sinceMs = new Map<ObjectId, number>();

  constructor(options: StraysOptions) {
    this.#options = options;
  }

  /** To be called in place of `look` when a member is away. */
  reset(): void {
    this.#sinceMs.clear();
  }

  look(): void {
    const { clock, log, timings, directory } = this.#options;
    const before = this.#sinceMs;
    this.#sinceMs = new Map();
    for (const { record } of directory.entries()) {
      if (record.kind !== 'disk') continue;
      const vm = directory.namespace(record.vm);
      if (vm === null || vm.disks.includes(record.id) || namedObjects(vm).includes(record.id))
        continue;
      const sinceMs = before.get(record.id) ?? clock.now();
      this.#sinceMs.set(record.id, sinceMs);
      if (clock.now() - sinceMs < timings.tombstoneAgeMs) continue;
      this.#delete(record).catch((error: unknown) =>
        log.debug(`the stray disk ${record.id} stays for now: ${String(error)}`),
      );
    }
  }

  async #delete(disk: DiskRecord): Promise<void> {
    const { log, directory, records } = this.#options;
    const vm = await records.changeNamespace(disk.vm, (current) => current);
    // A newer build may name it in a field that this one does not know.
    if (unsupportedIn(vm) !== null || JSON.stringify(vm).includes(disk.id)) return;
    if (directory.disk(disk.id) === null) return;
    log.warn(`an old record of the deleted object ${disk.id} has reappeared; deleting it again`);
    records.abandon(disk.id, disk.vm, disk);
  }
}
