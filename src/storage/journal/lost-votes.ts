// The failure of a store whose identity is intact, but whose journal lacks entries that it has acknowledged. Such a
// store can get a new journal. See docs/internals/protocols/register.md, "Lost votes".

import { HoldfastError } from '../../model/errors.ts';
import type { StoreId } from '../../model/ids.ts';
import { writeCompacted } from './compaction.ts';
import { damaged } from './disk-errors.ts';
import type { NotedEnd } from './end-note.ts';
import {
  generationOfFile,
  journalFile,
  type StoreLocation,
  type Superblock,
} from './superblock.ts';

const batchBytes = 1024 * 1024;

export class LostVotes extends HoldfastError {
  readonly store: StoreId;
  /** The generation that the device has had, according to the end note. */
  readonly notedAge: number;
  readonly #at: StoreLocation;
  readonly #superblock: Superblock;
  readonly #notedGeneration: number;

  constructor(what: string, at: StoreLocation, superblock: Superblock, noted: NotedEnd | null) {
    super('store-damaged', what);
    this.store = superblock.state.store;
    this.#at = at;
    this.#superblock = superblock;
    this.#notedGeneration = noted?.position[0] ?? 0;
    this.notedAge = noted?.age ?? 0;
  }

  /** Gives the store a journal with only these entries, for its next opening. The damaged file is kept under another
   * name. A crash leaves either the new journal, or a store that still counts as damaged. */
  async replaceJournal(entries: Iterable<Uint8Array>): Promise<void> {
    const { disk, folder } = this.#at;
    const names = await this.#files();
    const { journalGeneration } = this.#superblock.state;
    const old = journalFile(folder, journalGeneration);
    if (names.includes(old)) await disk.rename(old, `${folder}/damaged-journal`);
    // The position must exceed all that the note and other hosts remember.
    const generation =
      1 + Math.max(journalGeneration, this.#notedGeneration, ...names.map(generationOfFile));
    const name = journalFile(folder, generation);
    let journalSequence: number;
    try {
      const { file, sequence } = await writeCompacted({
        disk,
        name,
        generation,
        batchBytes,
        live: entries,
        takeTail: () => [],
        hold: () => Promise.resolve(),
        spare: { withSpace: (_bytes, action) => action() },
      });
      journalSequence = sequence;
      await file.close();
      await this.#files();
    } catch (error) {
      await disk.remove(name);
      throw error;
    }
    await this.#superblock.update({ journalGeneration: generation, journalSequence });
    await this.#superblock.writeOther();
  }

  /** Rejects if somebody has emptied the store: its id must not come back without its components. */
  async #files(): Promise<string[]> {
    const { disk, folder } = this.#at;
    const names = await disk.list(folder);
    if (names.some((name) => name.startsWith(`${folder}/superblock.`))) return names;
    throw damaged(`${folder} was emptied`);
  }
}
