// Turns the chunks of a run into entries. A chunk is not stored if an earlier backup has it at the same place, or it was
// seen recently. The threads encode the others, and their blobs join the open pack in the order of the disk.

import { chunkBytes } from '../../model/backup/backup.ts';
import { type ChunkReader, checkingReader } from './chunk-reader.ts';
import { type Entries, type Entry, placesOf } from './disk-map.ts';
import { Damage, Unreadable, unlessDamaged } from './files.ts';
import type { Packs } from './packs.ts';
import { PatchAttempts } from './patches.ts';
import type { Repository } from './repository.ts';
import type { ResumableDraft } from './resume/resumable-draft.ts';
import type { RunWindow } from './runs.ts';
import type { Place } from './store/read-ahead.ts';
import { cellOf, chunkOf } from './threads/run-buffer.ts';
import type { Encoded } from './threads/tasks.ts';

const recentChunks = 8192;

/** Finds chunks that repeat or have moved a little. */
export class RecentChunks {
  #young = new Map<string, Entry>();
  #old = new Map<string, Entry>();

  get(id: string): Entry | undefined {
    return this.#young.get(id) ?? this.#old.get(id);
  }

  add(entry: Entry): void {
    this.#young.set(entry.id, entry);
    if (this.#young.size >= recentChunks) [this.#old, this.#young] = [this.#young, new Map()];
  }
}

/** A segment in progress. */
export interface Work {
  readonly disk: string;
  readonly start: number;
  readonly entries: (Entry | null)[];
  /** What each base has there; null: its map is damaged. */
  readonly former: readonly (Entries | null)[];
  /** Those of `former` that are of other VMs. No slice has read them back, so each chunk is checked before it is reused. */
  readonly foreign: readonly (Entries | null)[];
  /** A chunk of the backup with this index in `foreign` has failed its check. */
  readonly onDamage: (base: number, damage: Damage) => Promise<void>;
}

interface Context {
  readonly repository: Repository;
  readonly draft: Pick<ResumableDraft, 'note'>;
  readonly packs: Packs;
  readonly recent: RecentChunks;
  readonly totals: { readBytes: number; changedBytes: number };
}

/** A chunk that is being encoded. */
interface Fresh {
  readonly id: string;
  /** Its position in the run. */
  readonly at: number;
  readonly base: Place | null;
  /** False if the repository has the chunk, but in a pack that this backup may not use. */
  readonly isChanged: boolean;
}

export class RunWriter {
  readonly #context: Context;
  readonly #window: RunWindow;
  readonly #chunks: ChunkReader;
  readonly #attempts = new PatchAttempts();
  /** The packs of other VMs that have given an error. */
  readonly #unreadable = new Set<string>();
  readonly #scratch = Buffer.allocUnsafe(chunkBytes);
  /** Keyed by the id of a chunk that is being encoded: the places of the disk that wait for its entry. */
  readonly #waiting = new Map<string, [work: Work, chunk: number][]>();

  constructor(context: Context, window: RunWindow) {
    this.#context = context;
    this.#window = window;
    this.#chunks = checkingReader(context.repository);
  }

  /** The first of a run's two steps in the window. It returns the second, after which `work` has the run's entries. */
  async begin(
    work: Work,
    first: number,
    run: Buffer,
    ids: readonly (string | null)[],
  ): Promise<() => Promise<void>> {
    const { draft, packs, totals } = this.#context;
    totals.readBytes += run.length;
    const fresh = await this.#findFresh(work, first, run, ids);
    const { encoded } = await this.#beginEncoding(run, fresh);
    return async () => {
      for (const [index, one] of (await encoded).entries())
        await this.#store(run, fresh[index] as Fresh, one);
      for (const [at, entry] of work.entries.slice(first, first + ids.length).entries())
        if (entry !== null) draft.note(work.disk, work.start / chunkBytes + first + at, entry);
      await packs.release(fresh.length);
    };
  }

  async #beginEncoding(
    run: Buffer,
    fresh: readonly Fresh[],
  ): Promise<{ encoded: Promise<Encoded[]> }> {
    const { repository, packs } = this.#context;
    if (fresh.length === 0) return { encoded: Promise.resolve([]) };
    while (packs.mayFill) await this.#window.completeOldest();
    const pack = await packs.claim(fresh.length);
    const chunks = fresh.map(({ at, base }) => ({ at, base }));
    const encoded = repository.compute({ name: 'encode', run, input: { pack, chunks } });
    encoded.catch(() => undefined); // the second step reports it
    return { encoded };
  }

  /** Gives the other chunks their entries. */
  async #findFresh(
    work: Work,
    first: number,
    run: Buffer,
    ids: readonly (string | null)[],
  ): Promise<Fresh[]> {
    const { packs, recent } = this.#context;
    const fresh: Fresh[] = [];
    const foreign = ids.map((id, at) =>
      work.foreign
        .map((base) => base?.[first + at])
        .filter((entry): entry is Entry => entry?.id === id),
    );
    if (work.foreign.length > 0) this.#chunks.expect(foreign.map(([entry = null]) => entry));
    for (const [at, id] of ids.entries()) {
      if (id === null) continue;
      const chunk = first + at;
      const former = work.former.map((base) => base?.[chunk]);
      const equal = [...former, recent.get(id)].filter((entry): entry is Entry => entry?.id === id);
      let entry: Entry | null = null;
      for (const one of equal) {
        if (entry !== null) break;
        const base = work.foreign.findIndex((entries) => entries?.[chunk] === one);
        const onDamage = (damage: Damage): Promise<void> => work.onDamage(base, damage);
        if (base >= 0 && !(await this.#isIntact(one, chunkOf(run, at), onDamage))) continue;
        if (await packs.acquire(one)) entry = one;
      }
      if (entry !== null) {
        work.entries[chunk] = entry;
        recent.add(entry);
      } else if (this.#waiting.has(id)) this.#waiting.get(id)?.push([work, chunk]);
      else {
        this.#waiting.set(id, [[work, chunk]]);
        const base = await this.#fetchBase(run, at, former.find(Boolean));
        fresh.push({ id, at, base, isChanged: equal.length === 0 });
      }
    }
    return fresh;
  }

  async #isIntact(
    entry: Entry,
    { length }: Uint8Array,
    onDamage: (damage: Damage) => Promise<void>,
  ): Promise<boolean> {
    const { packs } = this.#context;
    if (!placesOf(entry).every(({ pack }) => packs.mayAcquire(pack) && !this.#unreadable.has(pack)))
      return false;
    try {
      await this.#chunks.read(entry, this.#scratch.subarray(0, length));
      return true;
    } catch (error) {
      if (!(error instanceof Damage)) throw error;
      // Each further read of the pack might take as long to fail.
      if (error instanceof Unreadable)
        for (const { pack } of placesOf(entry)) this.#unreadable.add(pack);
      else await onDamage(error);
      return false;
    }
  }

  /** Reads the blob that was at the chunk's place; null if a patch of it is not possible or not worthwhile. */
  async #fetchBase(run: Buffer, at: number, former?: Entry | null): Promise<Place | null> {
    const { repository, packs } = this.#context;
    // A patch would cost a round trip and a download of the chunk, which take longer than its upload.
    if (repository.store.isRemote || !former || !packs.mayAcquire(former.blob.pack)) return null;
    if (chunkOf(run, at).length !== chunkBytes || !this.#attempts.isDue()) return null;
    const cell = cellOf(run, at, 'base');
    const bytes = await unlessDamaged(() => this.#chunks.fetchInto(former.blob, former.id, cell));
    if (bytes === null) this.#attempts.record(false);
    return bytes === null ? null : former.blob;
  }

  async #store(run: Buffer, fresh: Fresh, { length, mask }: Encoded): Promise<void> {
    const { packs, recent, totals } = this.#context;
    const { id, at, base } = fresh;
    const blob = cellOf(run, at, 'own', length);
    const storedBefore = packs.storedBytes;
    let entry: Entry;
    if (base === null || mask === null) entry = { id, blob: await packs.add(blob), patch: null };
    else if (await packs.acquire({ id, blob: base, patch: null }))
      entry = { id, blob: base, patch: mask === 0 ? null : { mask, place: await packs.add(blob) } };
    else entry = { id, blob: await packs.store(chunkOf(run, at)), patch: null };
    if (base !== null) this.#attempts.record(entry.blob === base);
    if (fresh.isChanged) totals.changedBytes += packs.storedBytes - storedBefore;
    for (const [work, chunk] of this.#waiting.get(id) ?? []) work.entries[chunk] = entry;
    this.#waiting.delete(id);
    recent.add(entry);
  }
}
