// An append-only journal with group commit. It makes an acceptor's answer true after a crash. While one batch is being
// written and synced, further entries collect for the next one, so many registers share one sync. Entries are opaque.
// The owner keeps the state that they build, and must be able to list it (`live`) for a compaction. See
// docs/internals/protocols/register.md, "The journal".
//
// This is not a log of operations: an entry that failed may still turn out to be durable. So repeating or keeping an
// entry that nobody was told of must do no harm, as is the case with whole states. An entry that builds upon earlier
// ones can be written as an `EntrySource`, which is asked for its content once it is known which of these the file has.

import { HoldfastError } from '../../model/errors.ts';
import type { Clock, Timer } from '../../ports/clock.ts';
import type { DiskError, DiskFile } from '../../ports/disk.ts';
import { chained, encodeBatch } from './batch.ts';
import { type Compacted, writeCompacted } from './compaction.ts';
import { damaged, fromDisk } from './disk-errors.ts';
import type { EndNote, JournalPosition } from './end-note.ts';
import type { Recovered } from './recovery.ts';
import type { SpareSpace } from './spare-space.ts';
import { journalFile, type StoreLocation, type Superblock } from './superblock.ts';

export type AppendDone = (error: HoldfastError | null) => void;

/** Decides what to write when its batch is formed. No other batch is in flight then. So everything that was appended
 * before is durable, or has failed, or stands before it in the same batch. */
export interface EntrySource {
  /** Returns nothing if everything is written already. Called once, and not at all if the append is refused. */
  encode(): readonly Uint8Array[];
}

export interface JournalBounds {
  /** A compaction is due when the file is larger than both this ... */
  readonly compactionBytes: number;
  /** ... and this many times the size that the last compaction left. */
  readonly compactionFactor: number;
  /** Size limit of one batch. A single larger entry makes a batch of its own. */
  readonly batchBytes: number;
  /** Space that the journal keeps for itself on its device. */
  readonly spareBytes: number;
  /** How long after the start, or after it was needed, that space is filled up. */
  readonly spareAfterMs: number;
}

export const defaultBounds: JournalBounds = {
  compactionBytes: 8 * 1024 * 1024,
  compactionFactor: 4,
  batchBytes: 1024 * 1024,
  spareBytes: 4 * 1024 * 1024,
  spareAfterMs: 600_000,
};

export interface Journal {
  readonly superblock: Superblock;
  /** Why everything is refused until the restart; null if the journal works. */
  readonly failure: HoldfastError | null;
  /** How long a batch has recently taken to become durable. */
  readonly commitMs: number;
  /** The last batch that is durable. */
  readonly position: JournalPosition;
  /** The device's generation, as the end note has it. */
  readonly notedAge: number;
  /** Keeps a generation that is durable in the end note too, as evidence against an older file `age`. */
  noteAge(age: number): void;
  /** Sets the one listener that is called whenever `position` has grown. */
  onAdvance(listener: () => void): void;
  /**
   * Must be called once, before the first append. Replays the entries that were found, in order. `live` lists entries
   * that rebuild the owner's state. The list may be read over many turns. At any time it must reflect every entry that
   * was handed to `append` before, whether durable or not.
   */
  begin(replay: (entry: Uint8Array) => void, live: () => Iterable<Uint8Array>): void;
  /** Calls back when the entry is durable or has failed, and never before `append` returns. Errors: `disk-full` (later
   * appends may succeed), `disk-error`, `stopped`. */
  append(entry: Uint8Array | EntrySource, done: AppendDone): void;
  /** Appends the entry with the next batch that somebody waits for, after a second at the latest, or at the close. The
   * entry may get lost. */
  appendLazily(entry: Uint8Array | EntrySource): void;
  /** Begins a compaction, whatever the file's size: the owner has dropped much of its state. */
  compact(): void;
  /** Rejects if somebody has removed the journal's file, and refuses everything from then on. */
  assertExists(): Promise<void>;
  /** Writes what is queued, and closes the journal. */
  close(): Promise<void>;
}

const longestIdleMs = 1000;
/** How much of the journal's own space is given back at a time until a full device takes the superblock again. */
export const superblockRoomBytes = 256 * 1024;

interface Entry {
  readonly what: Uint8Array | EntrySource;
  readonly done: AppendDone | null;
}

/** Entries that are written together, and their bytes. */
interface Batch {
  readonly entries: readonly Entry[];
  readonly bytes: readonly Uint8Array[];
}

export type JournalOptions = StoreLocation & {
  readonly clock: Clock;
  readonly bounds?: Partial<JournalBounds>;
};

export interface OpenedFile {
  readonly spare: SpareSpace;
  readonly file: DiskFile;
  readonly found: Recovered;
}

export class GroupCommitJournal implements Journal {
  readonly superblock: Superblock;
  failure: HoldfastError | null = null;
  readonly #at: StoreLocation;
  readonly #clock: Clock;
  readonly #bounds: JournalBounds;
  readonly #spare: SpareSpace;
  readonly #note: EndNote;
  #onAdvance: () => void = () => {};
  #file: DiskFile;
  #generation: number;
  #lastGeneration: number;
  #sequence: number;
  #digest: number;
  #offset: number;
  #recovered: Uint8Array[];
  #live: () => Iterable<Uint8Array> = () => [];

  #queue: Entry[] = [];
  /** Number of queued entries that somebody waits for; one more if the others have waited long enough. */
  #awaited = 0;
  /** Fires when entries that nobody waits for have to be written. */
  #idleTimer: Timer | null = null;
  #inFlight = false;
  /** When the batch in flight began, and how long the ones before it took. */
  #begunAtMs = 0;
  #lastCommitMs = 0;
  /** The size that the last compaction left, and the size at which a failed compaction is tried again. */
  #baseBytes = 0;
  #retryBytes = 0;
  /** Whether the device has been full since the last compaction. */
  #isShort = false;
  /** Whether the owner has asked for a compaction since the last one began. */
  #isWanted = false;
  /** Entries that became durable since the present compaction began; null if there is none. */
  #tail: Uint8Array[] | null = null;
  #compaction: Promise<void> = Promise.resolve();
  /** Resolves when the previous file has been put away. */
  #retired: Promise<void> = Promise.resolve();
  /** Called when no batch is in flight, while the compaction holds the next one back. */
  #idle: (() => void) | null = null;
  #held = false;
  #closing: (() => void) | null = null;

  constructor(
    options: StoreLocation & { readonly clock: Clock; readonly bounds?: Partial<JournalBounds> },
    superblock: Superblock,
    note: EndNote,
    { spare, file, found }: OpenedFile,
  ) {
    this.#at = options;
    this.#clock = options.clock;
    this.#bounds = { ...defaultBounds, ...options.bounds };
    this.superblock = superblock;
    this.#note = note;
    this.#spare = spare;
    spare.start();
    this.#file = file;
    this.#generation = superblock.state.journalGeneration;
    this.#lastGeneration = this.#generation;
    this.#recovered = found.entries;
    this.#sequence = found.sequence;
    this.#digest = found.digest;
    this.#offset = found.endOffset;
  }

  get commitMs(): number {
    // A batch that takes longer than the ones before counts while it is still in flight, not only when it has ended.
    const soFarMs = this.#inFlight ? this.#clock.now() - this.#begunAtMs : 0;
    return Math.max(this.#lastCommitMs, soFarMs);
  }

  get position(): JournalPosition {
    return [this.#generation, this.#sequence];
  }

  get notedAge(): number {
    return this.#note.end.age;
  }

  noteAge(age: number): void {
    this.#note.advance({ age });
  }

  onAdvance(listener: () => void): void {
    this.#onAdvance = listener;
  }

  begin(replay: (entry: Uint8Array) => void, live: () => Iterable<Uint8Array>): void {
    for (const entry of this.#recovered) replay(entry);
    this.#recovered = [];
    this.#live = live;
  }

  append(entry: Uint8Array | EntrySource, done: AppendDone): void {
    const refusal = this.failure ?? (this.#closing === null ? null : stopped());
    if (refusal !== null) {
      this.#clock.defer(() => done(refusal));
      return;
    }
    this.#queue.push({ what: entry, done });
    this.#awaited += 1;
    this.#pump();
  }

  appendLazily(entry: Uint8Array | EntrySource): void {
    if (this.failure !== null || this.#closing !== null) return;
    this.#queue.push({ what: entry, done: null });
    this.#idleTimer ??= this.#clock.after(longestIdleMs, () => {
      this.#idleTimer = null;
      if (this.#queue.length === 0) return;
      this.#awaited += 1;
      this.#pump();
    });
  }

  compact(): void {
    this.#isWanted = true;
    this.#considerCompaction();
  }

  close(): Promise<void> {
    if (this.#closing !== null) return Promise.resolve();
    this.#idleTimer?.cancel();
    return new Promise((resolve) => {
      let finishing = false;
      this.#closing = () => {
        if (finishing) return;
        finishing = true;
        void this.#finish().finally(resolve);
      };
      this.#pump();
    });
  }

  #pump(): void {
    if (this.#inFlight) return;
    if (this.#held) {
      this.#idle?.();
      return;
    }
    if (this.failure !== null) this.#failQueue(this.failure);
    const wanted = this.#closing === null ? this.#awaited > 0 : this.#queue.length > 0;
    if (wanted) this.#writeBatch(this.#takeBatch());
    else if (this.#closing !== null) this.#closing();
  }

  #takeBatch(): Batch {
    const bytes: Uint8Array[] = [];
    let total = 0;
    let count = 0;
    while (count < this.#queue.length) {
      const { what } = this.#queue[count] as Entry;
      if (what instanceof Uint8Array) {
        if (count > 0 && total + what.length + 4 > this.#bounds.batchBytes) break;
        bytes.push(what);
        total += what.length + 4;
      } else {
        // The length is only known after `encode`, and then the entry must stay in this batch.
        if (count > 0 && total > this.#bounds.batchBytes / 2) break;
        for (const piece of what.encode()) {
          bytes.push(piece);
          total += piece.length + 4;
        }
      }
      count += 1;
    }
    const entries = count === this.#queue.length ? this.#queue : this.#queue.slice(0, count);
    this.#queue = this.#queue.slice(count);
    this.#awaited = this.#queue.reduce((sum, entry) => sum + (entry.done === null ? 0 : 1), 0);
    return { entries, bytes };
  }

  #writeBatch(batch: Batch): void {
    this.#inFlight = true;
    this.#begunAtMs = this.#clock.now();
    const { crc32 } = this.#at.disk;
    this.#write(batch, encodeBatch(this.#generation, this.#sequence + 1, batch.bytes, crc32));
  }

  #write(batch: Batch, bytes: Uint8Array): void {
    this.#file.write(this.#offset, [bytes], (error) => {
      if (error === null) {
        this.#file.sync((error) => this.#synced(batch, bytes, error));
        return;
      }
      // Nothing was synced, so the same place may be written again: there is no batch after it.
      const refused = () => this.#settle(batch, this.#explain(error));
      if (error.kind !== 'full' || !this.#spare.isThere) return refused();
      this.#isShort = true;
      void this.#spare
        .give(bytes.length)
        .then((isGiven) => (isGiven ? this.#write(batch, bytes) : refused()));
    });
  }

  #synced(batch: Batch, bytes: Uint8Array, error: DiskError | null): void {
    if (error !== null) {
      // It is unknown which parts of the file are on the disk, and stays so: a second sync would prove nothing.
      this.failure = this.#explain(error);
      this.#at.log.error(
        'the journal refuses all writes until the daemon restarts: a sync failed',
        {
          reason: error.message,
        },
      );
      this.#settle(batch, this.failure);
      return;
    }
    this.#sequence += 1;
    this.#digest = chained(this.#digest, bytes);
    this.#offset += bytes.length;
    this.#advanced();
    // One fast batch does not mean that the disk is fast again.
    this.#lastCommitMs = Math.max(this.#clock.now() - this.#begunAtMs, this.#lastCommitMs / 2);
    if (this.#tail !== null) for (const one of batch.bytes) this.#tail.push(one);
    this.#settle(batch, null);
    this.#considerCompaction();
  }

  #advanced(): void {
    this.#note.advance({ position: this.position, digest: this.#digest });
    this.#onAdvance();
  }

  #settle(batch: Batch, error: HoldfastError | null): void {
    for (const entry of batch.entries) entry.done?.(error);
    // This comes after the callbacks, so that everything they append shares the next batch.
    this.#inFlight = false;
    this.#pump();
  }

  #failQueue(error: HoldfastError): void {
    const queue = this.#queue;
    this.#queue = [];
    this.#awaited = 0;
    for (const entry of queue) entry.done?.(error);
  }

  #explain(error: unknown): HoldfastError {
    return fromDisk(error, `writing ${journalFile(this.#at.folder, this.#generation)}`);
  }

  #considerCompaction(): void {
    const { compactionBytes, compactionFactor, spareBytes } = this.#bounds;
    if (this.#tail !== null || this.#closing !== null || this.failure !== null) return;
    // On a device that stays full the journal lives on its spare space, so it must soon take back what it can.
    const dueBytes = this.#isShort
      ? this.#baseBytes + spareBytes / 4
      : Math.max(compactionBytes, compactionFactor * this.#baseBytes);
    if (this.#offset < dueBytes && !this.#isWanted) return;
    if (this.#offset < this.#retryBytes) return;
    this.#tail = [];
    this.#compaction = this.#runCompaction().finally(() => {
      this.#tail = null;
      this.#held = false;
      this.#idle = null;
      this.#pump();
      if (this.#isWanted) this.#considerCompaction();
    });
  }

  /** Never rejects. A failure before the switch leaves everything as it was. */
  async #runCompaction(): Promise<void> {
    const wasWanted = this.#isWanted;
    this.#isWanted = false;
    this.#lastGeneration += 1;
    const generation = this.#lastGeneration;
    const name = journalFile(this.#at.folder, generation);
    const { disk, log } = this.#at;
    let written: Compacted;
    try {
      written = await writeCompacted({
        disk,
        name,
        generation,
        batchBytes: this.#bounds.batchBytes,
        live: this.#live(),
        takeTail: () => (this.#tail as Uint8Array[]).splice(0),
        hold: () => this.#hold(),
        spare: this.#spare,
      });
    } catch (error) {
      const { compactionBytes, spareBytes } = this.#bounds;
      this.#retryBytes = this.#offset + (this.#isShort ? spareBytes / 8 : compactionBytes / 4);
      this.#isWanted ||= wasWanted;
      log.warn('a compaction of the journal was aborted', { reason: String(error) });
      await this.#spare.take(name).catch(() => {});
      return;
    }
    // If somebody has emptied the store, the new file must not pass for the one that was removed.
    await this.assertExists().catch(() => {});
    // A batch may have failed meanwhile. Then only the restart can find out what the files hold.
    if (this.failure !== null) {
      await written.file.close().catch(() => {});
      await disk.remove(name).catch(() => {});
      return;
    }
    try {
      const { sequence } = written;
      const next = { journalGeneration: generation, journalSequence: sequence };
      await this.#spare.withSpace(superblockRoomBytes, () => this.superblock.update(next));
    } catch (error) {
      this.failure = fromDisk(error, 'switching to the new journal');
      log.error('the journal refuses all writes until the daemon restarts', {
        reason: String(error),
      });
      return;
    }
    const old = { file: this.#file, name: journalFile(this.#at.folder, this.#generation) };
    this.#file = written.file;
    this.#generation = generation;
    this.#sequence = written.sequence;
    this.#digest = written.digest;
    this.#advanced();
    this.#offset = written.offset;
    this.#baseBytes = written.offset;
    this.#retryBytes = 0;
    this.#isShort = false;
    log.debug('the journal was compacted', { generation, bytes: written.offset });
    // The old journal goes once both copies of the superblock name the new one: if one is damaged later, the other must
    // not name what is gone. If this fails, the next start removes what is left over.
    this.#retired = this.#spare
      .withSpace(superblockRoomBytes, () => this.superblock.writeOther())
      .catch(() => {})
      .then(() => old.file.close())
      .then(() => this.#spare.take(old.name))
      .catch(() => {});
  }

  /** Resolves when no batch is in flight; none begins until the compaction has ended. */
  #hold(): Promise<void> {
    this.#held = true;
    if (!this.#inFlight) return Promise.resolve();
    return new Promise((resolve) => {
      this.#idle = resolve;
    });
  }

  async assertExists(): Promise<void> {
    const { disk, folder, log } = this.#at;
    const generation = this.#generation;
    const names = await disk.list(folder).catch(() => null);
    const isReplaced = generation !== this.#generation;
    if (names === null || isReplaced || names.includes(journalFile(folder, generation))) return;
    const what = `${journalFile(folder, generation)} was deleted`;
    this.failure ??= damaged(
      `${what}; once the remaining files are removed, a new store is created`,
    );
    log.error('the journal refuses all writes until the daemon restarts', {
      reason: this.failure.message,
    });
    throw this.failure;
  }

  async #finish(): Promise<void> {
    await this.#compaction;
    await this.#retired;
    await this.#spare.stop();
    this.#failQueue(stopped());
    const known = this.failure === null && this.#sequence > this.superblock.state.journalSequence;
    // An orderly end records the number of the last batch, so that its loss would be noticed. But if somebody has
    // emptied the store, a superblock alone would make it a damaged one.
    const name = () => this.superblock.update({ journalSequence: this.#sequence });
    if (known)
      await this.assertExists()
        .then(name)
        .catch(() => {});
    this.failure ??= stopped();
    await this.#note.close();
    await this.#file.close().catch(() => {});
  }
}

function stopped(): HoldfastError {
  return new HoldfastError('stopped', 'The journal is closed');
}
