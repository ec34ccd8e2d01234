// The checksum table of format 2. A flush appends the changed entries to a log, before its single sync. Two things happen in
// the background. *Vouching* stores the summary and the log's position in the `.head` file, so that a log which has become
// shorter is noticed. A *checkpoint* applies a full segment to the table, and so frees it (`checkpoint.ts`).
// docs/internals/protocols/checksums.md, "The chain of checksums".

import { allEnded } from '../../../model/primitives/all-ended.ts';
import { InFlight } from '../../../model/primitives/in-flight.ts';
import { batched, Mutex } from '../../../model/primitives/mutex.ts';
import { DiskError, type DiskFile, type Done, type LocalDisk } from '../../../ports/disk.ts';
import { promised, syncFile, writeTo } from '../../../ports/disk-calls.ts';
import { bytesOf, updated } from '../../block/entries.ts';
import type { Versions } from '../../block/messages.ts';
import type { ComponentHeader } from '../header.ts';
import { ownerOf } from '../layout.ts';
import type { LogPosition, Proof, ProvenMeta } from '../meta.ts';
import { Checkpoint } from './checkpoint.ts';
import { digestIn, encodeRecord, encodeSection, pageOf, recordHeaderWords } from './log-record.ts';
import { LoggedChanges } from './logged-changes.ts';
import { enterDigests, isBefore, nextSegment, segmentOffset } from './replay.ts';
import type { OnDamagedPage, StoredPages } from './stored-pages.ts';
import type { Summary } from './summary.ts';
import type { ChecksumTable, PageChange, PageRead } from './table.ts';

/** An idle component keeps no more than this in memory. */
const maxWhenIdle = { pages: 256, bytes: 64 * 1024 };

/** What the files held when they were opened. */
export interface LogState extends Versions {
  readonly summary: Summary;
  readonly changes: readonly LoggedChanges[];
  readonly lastStart: LogPosition;
  readonly end: LogPosition;
}

export interface LoggedTableParts {
  readonly data: DiskFile;
  readonly header: ComponentHeader;
  readonly pages: StoredPages;
  readonly crc32: LocalDisk['crc32'];
  readonly marksSequence: () => number;
  /** Syncs the data file, and calls `syncing`. */
  readonly sync: (done: Done) => void;
  readonly onDamage: OnDamagedPage;
}

export class LoggedTable implements ChecksumTable {
  readonly summary: Summary;
  /** Held while the `.head` file is brought up to date. */
  readonly vouching = new Mutex();
  /** The position and the version that are known to be durable. */
  durable: { readonly end: LogPosition; readonly version: number };
  readonly #parts: LoggedTableParts;
  readonly #owner: number;
  /** The segment that awaits the end of its checkpoint, if any, and the one that is being filled. */
  #sealed: { readonly changes: LoggedChanges; readonly checkpoint: Checkpoint } | null;
  #current: LoggedChanges;
  /** Behind the last record. */
  #end: LogPosition;
  /** The beginning of the segment that is being filled. */
  #currentStart: LogPosition;
  #version: number;
  #wantedVersion: number;
  #confirmed: number;
  #isAppending = false;
  readonly #inFlight = new InFlight();
  #isClosed = false;

  constructor(parts: LoggedTableParts, state: LogState) {
    const { end, version, changes } = state;
    this.#parts = parts;
    this.#owner = ownerOf(this.#meta.component);
    this.summary = state.summary;
    const sealed = changes.at(-2);
    this.#sealed = sealed ? { changes: sealed, checkpoint: this.#checkpointOf(sealed) } : null;
    this.#current = changes.at(-1) as LoggedChanges;
    this.#currentStart = state.lastStart;
    this.#end = end;
    this.#version = this.#wantedVersion = version;
    this.#confirmed = state.confirmed;
    this.durable = { end: this.#meta.proof.end, version: this.#meta.proof.version };
  }

  get end(): LogPosition {
    return this.#end;
  }

  get hasNews(): boolean {
    return this.#wantedVersion > this.#version;
  }

  get versions(): Versions {
    return { version: this.#version, confirmed: Math.min(this.#confirmed, this.#version) };
  }

  /** The next `write` stores these. */
  note({ version = 0, confirmed = 0 }: Partial<Versions>): void {
    this.#wantedVersion = Math.max(this.#wantedVersion, version);
    this.#confirmed = Math.max(this.#confirmed, confirmed);
  }

  read(index: number, entries: Uint32Array, done: PageRead): void {
    const { pages, onDamage } = this.#parts;
    const changes = this.#sealed === null ? [this.#current] : [this.#sealed.changes, this.#current];
    pages.read({ index, entries, digest: this.summary.get(index) }, changes, onDamage, done);
  }

  write(changes: readonly PageChange[], done: Done): void {
    if (changes.length === 0 && !this.hasNews) return done(null);
    this.#append(changes.map(encodeSection), this.#wantedVersion, done);
  }

  syncing(): () => void {
    const covered = { end: this.#end, version: this.#version };
    const pagesSynced = this.#sealed?.checkpoint.syncing();
    return () => {
      pagesSynced?.();
      if (!isBefore(covered.end, this.durable.end)) this.durable = covered;
    };
  }

  async nextUsed(from: number, end: number): Promise<number> {
    return this.summary.next(from, end);
  }

  /** Whether the header vouches for less than is known. */
  get isUnvouched(): boolean {
    const { end, confirmed } = this.#meta.proof;
    return isBefore(end, this.#end) || confirmed < this.versions.confirmed;
  }

  /** Resolves when the header vouches for all that has been logged by now. */
  readonly vouch = batched(() => this.vouching.run(() => this.#vouch(null)));

  /** No region is being written. */
  onIdle(): void {
    const isLarge =
      this.#current.pageCount > maxWhenIdle.pages || this.#next.offset > maxWhenIdle.bytes;
    if (isLarge && this.#sealed === null && !this.#isAppending) this.#seal();
    this.#sealed?.checkpoint.finish().catch(() => undefined);
  }

  close(): Promise<void> {
    this.#isClosed = true;
    return new Promise((resolve) => this.#inFlight.idle(resolve));
  }

  get #meta(): ProvenMeta {
    return this.#parts.header.meta as ProvenMeta;
  }

  /** Where the next record goes. */
  get #next(): LogPosition {
    return isBefore(this.#end, this.#currentStart) ? this.#currentStart : this.#end;
  }

  /** Writes as many records as the sections need. Only the last has the new version, because that vouches for all of them. */
  #append(sections: readonly Uint32Array[], version: number, done: Done): void {
    const { offset } = this.#next;
    const { segmentBytes } = this.#meta.log;
    let end = offset + 4 * recordHeaderWords;
    if (end + (sections[0]?.byteLength ?? 0) > segmentBytes) {
      const again = (): void => this.#append(sections, version, done);
      if (this.#sealed !== null) return void this.#sealed.checkpoint.finish().then(again, done);
      this.#seal();
      return again();
    }
    let count = 0;
    for (const { byteLength } of sections) {
      if (end + byteLength > segmentBytes) break;
      end += byteLength;
      count += 1;
    }
    const isLast = count === sections.length;
    const write = (): void =>
      this.#writeRecord(sections.slice(0, count), isLast ? version : this.#version, (error) => {
        if (error !== null || isLast) done(error);
        else this.#append(sections.slice(count), version, done);
      });
    this.#isAppending = true;
    if (this.#sealed === null) write();
    else this.#sealed.checkpoint.makeWay(offset, end, write);
  }

  #writeRecord(sections: readonly Uint32Array[], version: number, done: Done): void {
    const { data, crc32, header, marksSequence } = this.#parts;
    let { root } = this.summary;
    for (const section of sections)
      root = updated(root, pageOf(section), this.summary.get(pageOf(section)), digestIn(section));
    const { generation, offset, link } = this.#next;
    const fields = {
      owner: this.#owner,
      previous: link,
      generation,
      headSequence: header.sequence,
      marksSequence: marksSequence(),
      root,
      version,
      confirmed: this.#confirmed,
    };
    const { words, crc } = encodeRecord(fields, sections, crc32);
    data.write(segmentOffset(this.#meta, generation) + offset, [bytesOf(words)], (error) => {
      this.#isAppending = false;
      if (error !== null) return done(error);
      const logged = words.subarray(recordHeaderWords);
      this.#current.add(logged);
      enterDigests(this.summary, logged);
      this.#end = { generation, offset: offset + words.byteLength, link: crc };
      this.#version = version;
      done(null);
    });
  }

  #seal(): void {
    this.#sealed = { changes: this.#current, checkpoint: this.#checkpointOf(this.#current) };
    this.#current = new LoggedChanges();
    this.#currentStart = nextSegment(this.#end);
  }

  #checkpointOf(sealed: LoggedChanges): Checkpoint {
    const { pages } = this.#parts;
    return new Checkpoint(sealed.pages(), this.#meta.log.segmentBytes, {
      begin: () => this.#makeDurable(),
      apply: async (batch) => {
        const images = await Promise.all(batch.map((index) => pages.unchecked(index, [sealed])));
        await this.#step(() =>
          allEnded(batch.map((index, at) => pages.write(index, images[at] as Uint32Array))),
        );
      },
      sync: () => this.#sync(),
      end: async () => {
        await this.vouching.run(() => this.#vouch(this.#currentStart));
        this.#sealed = null;
      },
    });
  }

  async #vouch(newStart: LogPosition | null): Promise<void> {
    const { header, marksSequence } = this.#parts;
    if (newStart === null && !this.isUnvouched) return;
    const start = newStart ?? this.#meta.proof.start;
    const end = isBefore(this.#end, start) ? start : this.#end;
    const { root } = this.summary;
    const proof: Proof = { start, end, root, ...this.versions, marksSequence: marksSequence() };
    const changed = this.summary.takeChanged();
    try {
      await this.#makeDurable();
      if (changed.length > 0) {
        await this.#step(async () => {
          await allEnded(changed.map(({ offset, bytes }) => writeTo(header.file, offset, bytes)));
          await syncFile(header.file);
        });
      }
    } catch (error) {
      this.summary.giveBack(changed);
      throw error;
    }
    await this.#step(() => header.change({ proof }));
  }

  async #makeDurable(): Promise<void> {
    if (isBefore(this.durable.end, this.#end)) await this.#sync();
  }

  #sync(): Promise<void> {
    return this.#step(() => promised(this.#parts.sync));
  }

  /** Closing waits for a step, but not for a whole checkpoint, nor for a read. */
  async #step(change: () => Promise<void>): Promise<void> {
    if (this.#isClosed) throw new DiskError('failed', 'the component is closed');
    this.#inFlight.began();
    await change().finally(() => this.#inFlight.ended());
  }
}
