// The packs of a backup that is being written: those that it fills, and those of other backups that it reuses.

import { HoldfastError } from '../../model/errors.ts';
import { maxOverheadBytes } from './codec.ts';
import { type Entry, placesOf } from './disk-map.ts';
import type { Job } from './job.ts';
import type { PackUse } from './manifest.ts';
import type { Repository } from './repository.ts';
import type { Place } from './store/read-ahead.ts';
import type { Draft, Output } from './store/store.ts';

const writeBytes = 2 ** 20;

interface OpenPack {
  readonly use: { readonly id: string; sizeBytes: number; usedBytes: number };
  readonly output: Output;
}

export class Packs {
  storedBytes = 0;
  readonly #repository: Repository;
  readonly #draft: Draft;
  /** The sizes of the packs that the bases use. */
  readonly #offered = new Map<string, number>();
  readonly #referenced = new Map<string, PackUse>();
  readonly #refused: Set<string>;
  readonly #unwritten = Buffer.allocUnsafe(writeBytes);
  #unwrittenBytes = 0;
  #open: OpenPack | null = null;
  readonly #syncing: Promise<void>[] = [];

  constructor(repository: Repository, draft: Draft, damaged: readonly string[]) {
    this.#repository = repository;
    this.#draft = draft;
    this.#refused = new Set(damaged);
  }

  offer(packs: readonly PackUse[]): void {
    for (const { id, sizeBytes } of packs) this.#offered.set(id, sizeBytes);
  }

  /** Leaves out packs of which less than half is still used, so that prune can free them once older backups are gone.
   * Their chunks are stored again, up to `budgetBytes`. */
  retireSparse(packs: readonly PackUse[], budgetBytes: number): void {
    const share = ({ usedBytes, sizeBytes }: PackUse): number => usedBytes / sizeBytes;
    let leftBytes = budgetBytes;
    for (const pack of packs
      .filter((one) => share(one) < 0.5)
      .sort((a, b) => share(a) - share(b))) {
      if (pack.usedBytes > leftBytes) continue;
      leftBytes -= pack.usedBytes;
      this.#refused.add(pack.id);
    }
  }

  /** After the last offer. */
  reserve(job: Job): Promise<void> {
    return this.#draft.reserve([...this.#offered.keys()], job);
  }

  /** Whether the backup may use the entry. */
  async acquire({ blob, patch }: Entry): Promise<boolean> {
    return (await this.#acquire(blob.pack)) && (patch === null || this.#acquire(patch.place.pack));
  }

  async #acquire(pack: string): Promise<boolean> {
    if (this.#referenced.has(pack)) return true;
    const sizeBytes = this.#offered.get(pack);
    if (sizeBytes === undefined || this.#refused.has(pack)) return false;
    if (await this.#draft.reference(pack, sizeBytes)) {
      this.#referenced.set(pack, { id: pack, sizeBytes, usedBytes: 0 });
      return true;
    }
    this.#refused.add(pack);
    return false;
  }

  count(entry: Entry): void {
    for (const { pack, length } of placesOf(entry)) {
      (this.#referenced.get(pack) as PackUse).usedBytes += length;
    }
  }

  /** A patch is sealed, so that damage to it can be told from damage to its base. */
  async store(data: Buffer, as: 'chunk' | 'patch'): Promise<Place> {
    const { use } = (this.#open ??= await this.#create());
    if (this.#unwrittenBytes + data.length + maxOverheadBytes > writeBytes)
      await this.#write(this.#open);
    const { codec } = this.#repository;
    const file = `packs/${use.id}`;
    const blob = as === 'chunk' ? codec.encode(file, data) : codec.seal(file, data);
    this.#unwrittenBytes += blob.copy(this.#unwritten, this.#unwrittenBytes);
    const place = { pack: use.id, offset: use.sizeBytes, length: blob.length };
    use.sizeBytes += blob.length;
    this.storedBytes += blob.length;
    return place;
  }

  /** Closes the open pack if it is full. It is made durable while the next is filled. */
  async rotate(atBytes = this.#draft.fullPackBytes): Promise<void> {
    const pack = this.#open;
    if (pack === null || pack.use.sizeBytes < atBytes) return;
    await this.#write(pack);
    if (this.#syncing.length >= this.#draft.packsAtOnce) await this.#syncing.shift();
    this.#open = null;
    const syncing = pack.output.finish();
    syncing.catch(() => undefined); // a later rotation or `finish` reports it
    this.#syncing.push(syncing);
  }

  /** Makes the packs durable, and returns the list for the backup. */
  async finish(): Promise<PackUse[]> {
    await this.rotate(0);
    await Promise.all(this.#syncing);
    for (const id of await this.#repository.store.damagedPacks()) {
      if (!this.#referenced.has(id)) continue;
      const text = `packs/${id}, which this backup reuses, was found to be damaged`;
      throw new HoldfastError('backup-damaged', text, { hint: 'Run the backup again.' });
    }
    return [...this.#referenced.values()];
  }

  /** Waits until nothing is being written. */
  async settle(): Promise<void> {
    await Promise.allSettled(this.#syncing);
  }

  async #create(): Promise<OpenPack> {
    const { id, output } = await this.#draft.createPack();
    const use = { id, sizeBytes: 0, usedBytes: 0 };
    this.#referenced.set(id, use);
    return { use, output };
  }

  async #write({ output }: OpenPack): Promise<void> {
    await output.append(this.#unwritten.subarray(0, this.#unwrittenBytes));
    this.#unwrittenBytes = 0;
  }
}
