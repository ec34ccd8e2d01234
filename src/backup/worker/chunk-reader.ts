// Reads chunks from their packs, and checks each against its id.

import { chunkBytes } from '../../model/backup/backup.ts';
import { asHoldfastError } from '../../model/errors.ts';
import { copyBytes } from './codec.ts';
import { type Entries, type Entry, placesOf } from './disk-map.ts';
import { Damage, Unreadable, unlessDamaged } from './files.ts';
import { applyPatch } from './patches.ts';
import type { Repository } from './repository.ts';
import { type Place, ReadAhead } from './store/read-ahead.ts';
import type { Store } from './store/store.ts';
import { cellOf } from './threads/run-buffer.ts';

const fileOf = ({ pack }: Place): string => `packs/${pack}`;
const corrupt = (file: string, id: string): Damage => new Damage(file, 'is corrupt', id);

export class ChunkReader {
  readonly threads: Repository['threads'];
  readonly #repository: Repository;
  readonly #blobs: ReadAhead;

  constructor(repository: Repository, packs: Pick<Store, 'isRemote' | 'read'> = repository.store) {
    this.threads = repository.threads;
    this.#repository = repository;
    this.#blobs = new ReadAhead(packs);
  }

  /** Announces the next reads, in their order. */
  expect(entries: Entries): void {
    this.#blobs.expect(entries.flatMap((entry) => (entry === null ? [] : placesOf(entry))));
  }

  /** Fills `target`, which has the chunk's size, or throws `Damage`. */
  async read(entry: Entry, target: Buffer): Promise<void> {
    const { id, blob, patch } = entry;
    const { codec } = this.#repository;
    if (!codec.decode(fileOf(blob), await this.#fetch(blob, id), target))
      throw corrupt(fileOf(blob), id);
    if (patch !== null) {
      const file = fileOf(patch.place);
      const blocks = codec.unseal(file, await this.#fetch(patch.place, id), chunkBytes);
      if (blocks === null || !applyPatch(target, patch.mask, blocks)) throw corrupt(file, id);
    }
    if (codec.chunkId(target) !== id) throw corrupt(fileOf(blob), id);
  }

  /** Reads the blobs of a run, and has a thread fill it. `intact` says for which chunks that has worked. For the others,
   * `read` finds the reason. After a failed read, which may have taken long, the rest of the run is not tried. */
  async beginRun(
    entries: Entries,
    run: Uint8Array,
  ): Promise<{ readonly intact: Promise<boolean[]>; readonly hasFailed: boolean }> {
    let fetched = 0;
    await unlessDamaged(async () => {
      for (const entry of entries) {
        if (entry !== null)
          await this.fetchInto(entry.blob, entry.id, cellOf(run, fetched, 'base'));
        if (entry?.patch)
          await this.fetchInto(entry.patch.place, entry.id, cellOf(run, fetched, 'own'));
        fetched += 1;
      }
    });
    const input = entries.map((entry, at) => (at < fetched ? entry : null));
    const intact = this.#repository.compute({ name: 'decode', run, input });
    return { intact, hasFailed: fetched < entries.length };
  }

  /** Returns the length of the blob, or throws `Damage`. */
  async fetchInto(place: Place, id: string, cell: Buffer): Promise<number> {
    return copyBytes(await this.#fetch(place, id), cell);
  }

  async #fetch(place: Place, id: string): Promise<Buffer> {
    const file = fileOf(place);
    try {
      const blob = await this.#blobs.read(place);
      if (blob.length < place.length) throw new Damage(file, 'is truncated');
      return blob;
    } catch (error) {
      if (!(error instanceof Damage) || error instanceof Unreadable) throw error;
      throw new Damage(file, `is lost: ${error.message}`, id);
    }
  }
}

/** For a writer that checks what it would reuse. It has the disk, so no error of a pack is a reason to fail. */
export function checkingReader(repository: Repository): ChunkReader {
  const { store } = repository;
  return new ChunkReader(repository, {
    isRemote: store.isRemote,
    read: (file, ...range) =>
      store.read(file, ...range).catch((error: unknown) => {
        if (error instanceof Damage) throw error;
        throw new Unreadable(file, `cannot be read: ${asHoldfastError(error).message}`);
      }),
  });
}

/** Notes that the backup is damaged, and keeps later backups from using the pack, if the damage is in one. */
export async function markDamage(
  { store }: Repository,
  backup: string,
  damage: Damage,
): Promise<void> {
  if (damage instanceof Unreadable) return;
  await store.setNote(`backups/${backup}/damaged`, true);
  if (damage.chunk !== null) await store.setNote(damage.file.replace('packs/', 'damaged/'), true);
}
