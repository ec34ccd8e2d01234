// The packs of a backup that is being written: those that it fills, and those of other backups that it reuses.

import { chunkBytes } from '../../model/backup/backup.ts';
import { HoldfastError } from '../../model/errors.ts';
import { copyBytes, maxOverheadBytes } from './codec.ts';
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
  /** The packs that this backup has found damaged itself. */
  readonly #failed = new Set<string>();
  readonly #unwritten = Buffer.allocUnsafe(writeBytes);
  #unwrittenBytes = 0;
  #open: OpenPack | null = null;
  /** Bytes of the open pack that are reserved for chunks which are still being encoded. */
  #claimedBytes = 0;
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

  /** For a pack that is damaged. If the backup uses it already, `finish` fails. */
  refuse(pack: string): void {
    this.#refused.add(pack);
    this.#failed.add(pack);
  }

  /** After the last offer. */
  reserve(job: Job): Promise<void> {
    return this.#draft.reserve([...this.#offered.keys()], job);
  }

  /** Whether the backup may use the entry. */
  async acquire({ blob, patch }: Entry): Promise<boolean> {
    return (await this.#acquire(blob.pack)) && (patch === null || this.#acquire(patch.place.pack));
  }

  /** Whether `acquire` is likely to succeed. This call makes no reference to the pack. */
  mayAcquire(pack: string): boolean {
    if (this.#failed.has(pack)) return false;
    return this.#referenced.has(pack) || (this.#offered.has(pack) && !this.#refused.has(pack));
  }

  /** Counts the bytes that a frame keeps, which are keyed by pack. Returns false, and counts none, if a pack is refused. */
  async acquireAll(usedBytes: ReadonlyMap<string, number>): Promise<boolean> {
    for (const pack of usedBytes.keys()) if (!(await this.#acquire(pack))) return false;
    for (const [pack, bytes] of usedBytes)
      (this.#referenced.get(pack) as PackUse).usedBytes += bytes;
    return true;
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

  /** Whether the claims may fill the open pack, so that the next must wait for them. */
  get mayFill(): boolean {
    const bytes = (this.#open?.use.sizeBytes ?? 0) + this.#claimedBytes;
    return this.#claimedBytes > 0 && bytes >= this.#draft.fullPackBytes;
  }

  /** Returns the pack for which so many chunks are to be encoded: a blob's key depends on it. It stays open until `release`. */
  async claim(chunks: number): Promise<string> {
    this.#open ??= await this.#create();
    this.#claimedBytes += chunks * (chunkBytes + maxOverheadBytes);
    return this.#open.use.id;
  }

  async release(chunks: number): Promise<void> {
    this.#claimedBytes -= chunks * (chunkBytes + maxOverheadBytes);
    if (this.#claimedBytes === 0) await this.rotate();
  }

  /** Encodes a chunk of a claim on this thread, and adds it. */
  store(data: Buffer): Promise<Place> {
    const file = `packs/${(this.#open as OpenPack).use.id}`;
    return this.add(Buffer.from(this.#repository.codec.encode(file, data)));
  }

  /** Adds a blob of a claim. */
  async add(blob: Buffer): Promise<Place> {
    const pack = this.#open as OpenPack;
    const { use } = pack;
    if (this.#unwrittenBytes + blob.length > writeBytes) await this.#write(pack);
    this.#unwrittenBytes += copyBytes(blob, this.#unwritten, this.#unwrittenBytes);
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
    for (const id of [...this.#failed, ...(await this.#repository.store.damagedPacks())]) {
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
