// Reads chunks from their packs, and checks each against its id.

import { chunkBytes } from '../../model/backup/backup.ts';
import { type Entries, type Entry, placesOf } from './disk-map.ts';
import { Damage, Unreadable } from './files.ts';
import { applyPatch } from './patches.ts';
import type { Repository } from './repository.ts';
import { type Place, ReadAhead } from './store/read-ahead.ts';
import type { Store } from './store/store.ts';

const fileOf = ({ pack }: Place): string => `packs/${pack}`;
const corrupt = (file: string, id: string): Damage => new Damage(file, 'is corrupt', id);

export class ChunkReader {
  readonly #repository: Repository;
  readonly #blobs: ReadAhead;

  constructor(repository: Repository, packs: Pick<Store, 'isRemote' | 'read'> = repository.store) {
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
    await this.readBase(entry, target);
    if (patch !== null) {
      const file = fileOf(patch.place);
      const blocks = codec.unseal(file, await this.#fetch(patch.place, id), chunkBytes);
      if (blocks === null || !applyPatch(target, patch.mask, blocks)) throw corrupt(file, id);
    }
    if (codec.chunkId(target) !== id) throw corrupt(fileOf(blob), id);
  }

  /** The chunk without its patch, and not checked against any id. */
  async readBase({ id, blob }: Entry, target: Buffer): Promise<void> {
    const file = fileOf(blob);
    if (!this.#repository.codec.decode(file, await this.#fetch(blob, id), target))
      throw corrupt(file, id);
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
