// Reads chunks from their packs, and checks each against its id.

import { chunkBytes } from '../../../model/backup/backup.ts';
import { type Entry, maxBlobBytes, type Place } from './disk-map.ts';
import { attempt, Damage, InputFile, makeDirectory, mark } from './files.ts';
import { applyPatch } from './patches.ts';
import type { Repository } from './repository.ts';

const maxOpenPacks = 64;

const fileOf = ({ pack }: Place): string => `packs/${pack}`;
const corrupt = (file: string, id: string): Damage => new Damage(file, 'is corrupt', id);

export class ChunkReader {
  readonly #repository: Repository;
  readonly #packs = new Map<string, InputFile>();
  readonly #blob = Buffer.allocUnsafe(maxBlobBytes);

  constructor(repository: Repository) {
    this.#repository = repository;
  }

  /** Fills `target`, which has the chunk's size, or throws `Damage`. */
  read(entry: Entry, target: Buffer): void {
    const { id, blob, patch } = entry;
    const { codec } = this.#repository;
    this.readBase(entry, target);
    if (patch !== null) {
      const file = fileOf(patch.place);
      const blocks = codec.unseal(file, this.#fetch(patch.place, id), chunkBytes);
      if (blocks === null || !applyPatch(target, patch.mask, blocks)) throw corrupt(file, id);
    }
    if (codec.chunkId(target) !== id) throw corrupt(fileOf(blob), id);
  }

  /** The chunk without its patch, and not checked against any id. */
  readBase({ id, blob }: Entry, target: Buffer): void {
    const file = fileOf(blob);
    if (!this.#repository.codec.decode(file, this.#fetch(blob, id), target))
      throw corrupt(file, id);
  }

  close(): void {
    for (const pack of this.#packs.values()) pack.close();
    this.#packs.clear();
  }

  #fetch(place: Place, id: string): Buffer {
    const file = fileOf(place);
    try {
      return this.#open(file).read(this.#blob.subarray(0, place.length), place.offset);
    } catch (error) {
      throw error instanceof Damage ? new Damage(file, `is lost: ${error.message}`, id) : error;
    }
  }

  #open(file: string): InputFile {
    let pack = this.#packs.get(file);
    if (pack === undefined) {
      if (this.#packs.size >= maxOpenPacks) this.close();
      pack = new InputFile(this.#repository.root, file);
      this.#packs.set(file, pack);
    }
    return pack;
  }
}

/** Notes that the backup is damaged, and keeps later backups from using the pack, if the damage is in one. */
export function markDamage(repository: Repository, backup: string, { file, chunk }: Damage): void {
  attempt(() => mark(repository.path('backups', backup, 'damaged')));
  if (chunk === null) return;
  attempt(() => makeDirectory(repository.path('damaged')));
  attempt(() => mark(repository.path('damaged', file.slice('packs/'.length))));
}
