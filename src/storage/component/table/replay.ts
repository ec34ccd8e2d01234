// Reads the checksum log of a component. The log has two segments, and generation g uses segment g % 2 from its beginning.
// Each record names the checksum of the one before it, so a record that is torn, stale or foreign ends the log.

import { inBlocks, limits } from '../../../model/limits.ts';
import type { LocalDisk } from '../../../ports/disk.ts';
import { bytesOf } from '../../block/entries.ts';
import { type BlockReads, inTurnOn, readOrZeros } from '../block-reads.ts';
import { contentBytes, ownerOf } from '../layout.ts';
import type { LogPosition, Proof, ProvenMeta } from '../meta.ts';
import {
  decodeRecord,
  digestIn,
  hasRecordStart,
  type LogRecord,
  pageOf,
  recordEnd,
  recordHeaderWords,
  wordsOf,
} from './log-record.ts';
import { LoggedChanges } from './logged-changes.ts';
import type { Summary } from './summary.ts';

type LogPlace = Pick<ProvenMeta, 'sizeBytes' | 'log'>;
type Segments = readonly [Uint32Array, Uint32Array];

export interface ReplayedLog {
  /** The changes of the generation at `start`, and of the next one if that has begun. */
  readonly changes: readonly LoggedChanges[];
  /** The beginning of the last of these. */
  readonly lastStart: LogPosition;
  readonly end: LogPosition;
  /** The records after the position that the header vouches for. Null: the log does not reach that. */
  readonly newer: readonly LogRecord[] | null;
  /** Records before that position were left out. */
  readonly hasGaps: boolean;
}

/** In the view that `inUsualLayout` gives. */
export function segmentOffset({ sizeBytes, log }: LogPlace, generation: number): number {
  return contentBytes(sizeBytes) + (generation % 2) * log.segmentBytes;
}

/** So much of each segment is read first. An idle component's log is shorter. */
const beginningBytes = 256 * 1024;

/** Resolves to what `use` finds in the log. It is called again with all of the log if it has looked beyond the beginning. Its
 * result must not refer to the reader, which may have 32 MiB. */
export async function withLog<Result>(
  disk: LocalDisk,
  reads: Pick<BlockReads, 'read'>,
  meta: LogPlace & { readonly component: string },
  use: (reader: LogReader) => Result,
): Promise<Result> {
  const { segmentBytes } = meta.log;
  const readUpTo = async (bytes: number): Promise<LogReader> => {
    const segments = [new Uint32Array(bytes / 4), new Uint32Array(bytes / 4)] as const;
    await Promise.all(
      segments.map((words, at) => readOrZeros(reads, segmentOffset(meta, at), bytesOf(words))),
    );
    return new LogReader(segments, meta.component, disk.crc32);
  };
  const reader = await readUpTo(Math.min(segmentBytes, beginningBytes));
  const found = use(reader);
  if (segmentBytes <= beginningBytes || !reader.hasLookedBeyond) return found;
  return inTurnOn(disk, async () => use(await readUpTo(segmentBytes)));
}

/** A copy that keeps no segment in memory. */
const detached = (record: LogRecord): LogRecord => ({
  ...record,
  sections: record.sections.slice(),
});

const isSamePosition = (a: LogPosition, b: LogPosition): boolean =>
  a.generation === b.generation && a.offset === b.offset && a.link === b.link;

export const isBefore = (a: LogPosition, b: LogPosition): boolean =>
  (a.generation - b.generation || a.offset - b.offset) < 0;

/** Where the next generation begins, if this one ends here. */
export const nextSegment = ({ generation, link }: LogPosition): LogPosition => ({
  generation: generation + 1,
  offset: 0,
  link,
});

export class LogReader {
  /** An answer has depended on bytes beyond those that it was given. */
  hasLookedBeyond = false;
  readonly #segments: Segments;
  readonly #owner: number;
  readonly #crc32: LocalDisk['crc32'];
  /** The first record of each segment, whoever has written it. */
  readonly #first: readonly LogRecord[];

  constructor(segments: Segments, component: string, crc32: LocalDisk['crc32']) {
    this.#segments = segments;
    this.#owner = ownerOf(component);
    this.#crc32 = crc32;
    this.#first = segments.flatMap((segment) => this.#decode(segment, 0) ?? []);
  }

  get isForeign(): boolean {
    return this.#first.length > 0 && this.#own.length === 0;
  }

  /** -1: no segment begins with a record of this component. */
  get newestGeneration(): number {
    return Math.max(-1, ...this.#own.map(({ generation }) => generation));
  }

  /** The beginning of the last two generations, or of the last one if the one before is gone. */
  get oldestStart(): LogPosition {
    const newest = this.newestGeneration;
    const firstOf = (wanted: number): LogRecord | undefined =>
      this.#own.find(({ generation }) => generation === wanted);
    const { generation = 0, previous = 0 } = firstOf(newest - 1) ?? firstOf(newest) ?? {};
    return { generation, offset: 0, link: previous };
  }

  get #own(): LogRecord[] {
    return this.#first.filter(({ owner }) => owner === this.#owner);
  }

  /** Goes on behind a damaged record as long as `vouched` lies ahead: all up to there has once been durable. */
  replay({ start, end: vouched }: Pick<Proof, 'start' | 'end'>): ReplayedLog {
    const changes = [new LoggedChanges()];
    let newer: LogRecord[] | null = null;
    let hasGaps = false;
    let lastStart = start;
    for (let end = start; ;) {
      if (isSamePosition(end, vouched)) newer = [];
      // The next generation comes first: a write that has failed may have left a record at the end of this one.
      const places = end.generation === start.generation ? [nextSegment(end), end] : [end];
      let place = places.find((one) => this.#recordAt(one)?.previous === one.link);
      if (place === undefined && newer === null) {
        place = this.#nextWhole(end, vouched);
        hasGaps = true;
      }
      if (place === undefined) return { changes, lastStart, end, newer, hasGaps };
      const record = this.#recordAt(place) as LogRecord;
      if (place.generation > lastStart.generation) {
        changes.push(new LoggedChanges());
        lastStart = place;
      }
      changes.at(-1)?.add(record.sections);
      newer?.push(detached(record));
      end = { generation: place.generation, offset: place.offset + record.bytes, link: record.crc };
    }
  }

  /** The whole records beyond the position that the header vouches for, if the log does not reach that. */
  recordsBeyond({ start, end, version }: Proof): LogRecord[] {
    const limit = { generation: start.generation + 2, offset: 0, link: 0 };
    const records: LogRecord[] = [];
    for (let place = this.#nextWhole(end, limit); place !== undefined;) {
      const record = this.#recordAt(place) as LogRecord;
      // An earlier crash may have left a stale record.
      if (record.version > version) records.push(detached(record));
      place = this.#nextWhole({ ...place, offset: place.offset + record.bytes }, limit);
    }
    return records;
  }

  /** Whether a log that ends before `vouched` breaks off in a record or at a blank sector. That of an older file ends cleanly. */
  breaksOff(end: LogPosition, vouched: LogPosition): boolean {
    const { generation, offset, link } =
      end.generation < vouched.generation ? nextSegment(end) : end;
    const segment = this.#segments[generation % 2] as Uint32Array;
    if (hasRecordStart(segment, offset, { owner: this.#owner, previous: link, generation }))
      return true;
    const isBlank = (from: number): boolean =>
      segment.subarray(from / 4, (from + limits.blockBytes) / 4).every((word) => word === 0);
    const next = inBlocks(offset + 4 * recordHeaderWords);
    this.hasLookedBeyond ||= next >= segment.byteLength;
    return isBlank(next - limits.blockBytes) && (vouched.offset <= next || !isBlank(next));
  }

  #recordAt({ generation, offset }: LogPosition): LogRecord | null {
    const record = this.#decode(this.#segments[generation % 2] as Uint32Array, offset);
    return record?.owner === this.#owner && record.generation === generation ? record : null;
  }

  #decode(segment: Uint32Array, offset: number): LogRecord | null {
    this.hasLookedBeyond ||= recordEnd(segment, offset) > segment.byteLength;
    return decodeRecord(segment, offset, this.#crc32);
  }

  #nextWhole(from: LogPosition, limit: LogPosition): LogPosition | undefined {
    for (let place = from; isBefore(place, limit);) {
      if (this.#recordAt(place) !== null) return place;
      const offset = place.offset + 4;
      place = offset < this.#segments[0].byteLength ? { ...place, offset } : nextSegment(place);
    }
    return undefined;
  }
}

export function enterDigests(summary: Summary, sections: Uint32Array): void {
  for (let at = 0; at < sections.length; at += wordsOf(sections, at))
    summary.set(pageOf(sections, at), digestIn(sections, at));
}
