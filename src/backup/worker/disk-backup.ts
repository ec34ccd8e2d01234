// Backs up one disk, segment by segment. A chunk is not read if the dirty bitmap or the allocation says what it holds.
// The others pass a pipeline in runs: they are read, hashed by a thread, looked up, encoded by a thread, and written. No index
// of the repository is needed, so memory hardly depends on the size of the disk.

import { chunkBytes } from '../../model/backup/backup.ts';
import { type LostRange, overlaps, rangesOn } from '../../model/backup/losses.ts';
import type { SourceDisk } from '../../ports/backup-repositories.ts';
import type { NbdClient } from '../../ports/nbd/client.ts';
import type { UnreadableRanges } from '../../ports/nbd/unreadable-ranges.ts';
import { baseAllocation, dirtyFlag } from '../../ports/nbd/wire.ts';
import {
  chunksIn,
  type Entry,
  type Inherited,
  MapReader,
  MapWriter,
  segmentBytes,
} from './disk-map.ts';
import { type Damage, unlessDamaged } from './files.ts';
import type { Job } from './job.ts';
import type { StoredBackup } from './manifest.ts';
import type { Packs } from './packs.ts';
import type { Repository } from './repository.ts';
import type { ResumableDraft } from './resume/resumable-draft.ts';
import { type RecentChunks, RunWriter, type Work } from './run-writer.ts';
import { RunWindow, runsOf } from './runs.ts';
import { chunksPerRun } from './threads/run-buffer.ts';

/** For fewer chunks, reading them is cheaper than asking whether they are allocated. */
const minChunksToAsk = 4 * chunksPerRun;
/** One question to the bitmap covers so much. The end of a long dirty range is dear to find. */
const maxCleanBytes = 16 * segmentBytes;

export interface Bases {
  /** Backups of the same VM. */
  readonly own: readonly StoredBackup[];
  /** Empty unless `own` is. */
  readonly others: readonly StoredBackup[];
}

export interface Totals {
  readonly totalBytes: number;
  doneBytes: number;
  readBytes: number;
  changedBytes: number;
  mapBytes: number;
}

type DiskSource = Pick<
  NbdClient,
  'hasContext' | 'blockStatus' | 'zeroBytes' | 'cleanBytes' | 'readInto' | 'close'
>;
/** `context` is the NBD metadata context that `blockStatus` answers for. */
export type Connect = (
  disk: SourceDisk,
  signal: AbortSignal,
  context: string,
) => Promise<DiskSource>;

export interface Destination {
  readonly repository: Repository;
  readonly draft: ResumableDraft;
  readonly packs: Packs;
  readonly job: Job;
}

interface Context extends Destination {
  readonly connect: Connect;
  readonly totals: Totals;
  readonly bases: Bases;
  readonly recent: RecentChunks;
  readonly unreadable: UnreadableRanges;
  /** What was found in the backups of other VMs, keyed by the backup's id. */
  readonly foreignDamage: Map<string, Damage>;
}

export class DiskBackup {
  readonly #context: Context;
  readonly #disk: SourceDisk;
  /** The parent is the first, if there is one. */
  readonly #maps: MapReader[];
  readonly #hasParent: boolean;
  /** What the parent lacks is read again: a repair makes a block readable without dirtying it. */
  readonly #lacked: readonly LostRange[];
  readonly #window: RunWindow;
  readonly #runs: RunWriter;
  /** The end of the last range that the bitmap has called clean. */
  #cleanUntil = 0;

  constructor(context: Context, disk: SourceDisk) {
    const { own, others } = context.bases;
    const parent = own.find(({ id }) => id === disk.changes?.parent);
    const bases = parent === undefined ? [...own, ...others] : [parent];
    this.#context = context;
    this.#disk = disk;
    this.#lacked = rangesOn(parent?.manifest.lacks, disk.name);
    this.#window = new RunWindow(context.repository.threads);
    this.#runs = new RunWriter(context, this.#window);
    this.#maps = bases.flatMap((base) => MapReader.of(base, disk.name) ?? []);
    this.#hasParent = parent !== undefined && this.#maps[0]?.disk.sizeBytes === disk.sizeBytes;
  }

  async write(
    backup: string,
    index: number,
  ): Promise<{ map: MapWriter['summary']; usedBitmap: boolean }> {
    const { repository, draft, connect, job, totals } = this.#context;
    const disk = this.#disk;
    const map = new MapWriter(repository, draft, backup, index);
    // A request for block status covers all contexts of its connection, and allocation is the slow one.
    let data: DiskSource | null = null;
    let bitmap: DiskSource | null = null;
    try {
      data = await connect(disk, job.signal, baseAllocation.name);
      const changes = `qemu:dirty-bitmap:${disk.changes?.bitmap}`;
      if (this.#hasParent) bitmap = await connect(disk, job.signal, changes);
      const usedBitmap = bitmap?.hasContext === true;
      for (let segment = 0; segment * segmentBytes < disk.sizeBytes;) {
        await job.step();
        const skipped = await this.#skipEmpty(segment, data, usedBitmap ? bitmap : null);
        if (skipped === 0) await this.#queueSegment(segment, map, data, usedBitmap ? bitmap : null);
        segment += Math.max(1, skipped);
      }
      await this.#window.drain();
      await map.finish();
      totals.mapBytes += map.sizeBytes;
      return { map: map.summary, usedBitmap };
    } finally {
      data?.close();
      bitmap?.close();
    }
  }

  /** Returns how many segments from `index` on are empty, and so get no frame in the map. */
  async #skipEmpty(index: number, data: DiskSource, bitmap: DiskSource | null): Promise<number> {
    const { job, totals } = this.#context;
    const start = index * segmentBytes;
    const left = this.#disk.sizeBytes - start;
    const empty = (await this.#stillEmpty(index, bitmap)) ?? (await data.zeroBytes(start, left));
    const bytes = empty === left ? left : empty - (empty % segmentBytes);
    if (bytes === 0) return 0;
    totals.doneBytes += bytes;
    const { doneBytes } = totals;
    await this.#window.take(0);
    this.#window.add(Promise.resolve(), () => job.progress(doneBytes, totals.totalBytes));
    return Math.ceil(bytes / segmentBytes);
  }

  /** The bytes from this segment on that were empty in the parent and have not changed; null if only the disk can tell. */
  async #stillEmpty(index: number, bitmap: DiskSource | null): Promise<number | null> {
    const [parent] = this.#maps;
    if (bitmap === null || parent === undefined) return null;
    const next = await unlessDamaged(() => parent.nextWithData(index));
    if (next === null) return null;
    const start = index * segmentBytes;
    const gap = Math.min(next * segmentBytes, this.#disk.sizeBytes) - start;
    if (gap === 0) return 0;
    if (this.#lacked.some((range) => overlaps(range, start, start + gap))) return null;
    // A short question first: the end of a long dirty range is dear to find, and of no use.
    const first = Math.min(gap, segmentBytes);
    return (await bitmap.cleanBytes(start, first)) < first ? null : bitmap.cleanBytes(start, gap);
  }

  /** The chunks that have changed, or that the parent lacks. */
  async #dirtyChunks(index: number, bitmap: DiskSource): Promise<boolean[]> {
    const { sizeBytes } = this.#disk;
    const start = index * segmentBytes;
    const end = Math.min(start + segmentBytes, sizeBytes);
    if (this.#cleanUntil <= start)
      this.#cleanUntil =
        start + (await bitmap.cleanBytes(start, Math.min(sizeBytes - start, maxCleanBytes)));
    const dirty =
      this.#cleanUntil >= end
        ? filled(chunksIn(sizeBytes, index), false)
        : await chunksWith(bitmap, start, end, (flags) => (flags & dirtyFlag) !== 0);
    for (const range of this.#lacked.filter((one) => overlaps(one, start, end))) {
      const at = range.offsetBytes - start;
      dirty.fill(
        true,
        Math.max(0, Math.floor(at / chunkBytes)),
        Math.ceil((at + range.lengthBytes) / chunkBytes),
      );
    }
    return dirty;
  }

  /** Marks another VM's backup, unless a prune has removed it. Its pack stays in use, because this backup checks each chunk. */
  async #noteDamage({ backup }: MapReader, damage: Damage): Promise<void> {
    const { repository, foreignDamage } = this.#context;
    if (foreignDamage.has(backup) || !(await repository.store.hasBackup(backup))) return;
    foreignDamage.set(backup, damage);
    await repository.store.setNote(`backups/${backup}/damaged`, true);
  }

  /** Acquires and counts what the segment keeps of the parent's frame. Null if that frame is damaged. */
  async #inherit(index: number, bitmap: DiskSource): Promise<Inherited | null> {
    const { packs } = this.#context;
    const frame = await unlessDamaged(
      async () => (await this.#maps[0]?.frameOf(index)) ?? undefined,
    );
    if (frame === null) return null;
    const replaced = await this.#dirtyChunks(index, bitmap);
    if (frame === undefined || (await packs.acquireAll(frame.usedBytes(replaced))))
      return { frame, replaced };
    // A clean chunk is read again if one of its packs is lost, damaged or retired.
    for (const [chunk, entry] of frame.entries.entries()) {
      if (entry === null || replaced[chunk]) continue;
      if (await packs.acquire(entry)) packs.count(entry);
      else replaced[chunk] = true;
    }
    return { frame, replaced };
  }

  async #queueSegment(
    index: number,
    map: MapWriter,
    data: DiskSource,
    bitmap: DiskSource | null,
  ): Promise<void> {
    const { repository, packs, job, totals } = this.#context;
    const start = index * segmentBytes;
    const end = Math.min(start + segmentBytes, this.#disk.sizeBytes);
    const count = chunksIn(this.#disk.sizeBytes, index);
    const inherited = bitmap && (await this.#inherit(index, bitmap));
    const former = inherited
      ? [inherited.frame?.entriesAt(inherited.replaced) ?? []]
      : await Promise.all(this.#maps.map((base) => unlessDamaged(() => base.entriesOf(index))));
    const foreign = this.#context.bases.others.length > 0 ? [...former] : [];
    former.push(await this.#context.draft.earlierEntries(this.#disk.name, index));
    const work: Work = {
      disk: this.#disk.name,
      start,
      former,
      foreign,
      onDamage: (base, damage) => this.#noteDamage(this.#maps[base] as MapReader, damage),
      entries: filled<Entry | null>(count, null),
    };
    let wanted = inherited?.replaced ?? filled(count, true);
    if (data.hasContext && wanted.filter(Boolean).length >= Math.min(count, minChunksToAsk)) {
      const hasData = await chunksWith(
        data,
        start,
        end,
        (flags) => (flags & baseAllocation.zero) === 0,
      );
      wanted = wanted.map((isWanted, chunk) => isWanted && hasData[chunk] === true);
    }
    const doneBefore = totals.doneBytes;
    totals.doneBytes += end - start;
    for (const { first, chunks } of runsOf(wanted)) {
      const offset = start + first * chunkBytes;
      const buffer = await this.#window.take(Math.min(chunks * chunkBytes, end - offset));
      const hashed = this.#read(data, offset, buffer).then(() =>
        repository.compute({ name: 'identify', run: buffer, input: null }),
      );
      this.#window.addInTwoSteps(hashed, async (ids) => {
        const store = await this.#runs.begin(work, first, buffer, ids);
        return async () => {
          await store();
          job.progress(doneBefore + offset - start + buffer.length, totals.totalBytes);
          await job.step();
        };
      });
    }
    await this.#window.take(0);
    this.#window.add(Promise.resolve(), async () => {
      for (const entry of work.entries) if (entry !== null) packs.count(entry);
      await map.add({ index, entries: work.entries }, inherited);
      job.progress(doneBefore + end - start, totals.totalBytes);
    });
  }

  #read(data: DiskSource, offset: number, run: Buffer): Promise<void> {
    const { unreadable, job } = this.#context;
    return data.readInto(offset, run).catch((cause: unknown) =>
      unreadable.reread(this.#disk.name, cause, offset, run, async (at, block) => {
        await job.step();
        await data.readInto(at, block);
      }),
    );
  }
}

function filled<Value>(length: number, value: Value): Value[] {
  return Array<Value>(length).fill(value);
}

/** For each chunk, whether the flags of any part of it match. */
async function chunksWith(
  client: DiskSource,
  start: number,
  end: number,
  matches: (flags: number) => boolean,
): Promise<boolean[]> {
  const found = filled(Math.ceil((end - start) / chunkBytes), false);
  for (let at = 0; start + at < end;) {
    for (const { length, flags } of await client.blockStatus(start + at, end - start - at)) {
      const last = Math.ceil((at + length) / chunkBytes);
      if (matches(flags)) found.fill(true, Math.floor(at / chunkBytes), last);
      at += length;
      if (start + at >= end) break;
    }
  }
  return found;
}
