// The map of a disk says where each of its chunks is stored. It is a sequence of sealed frames, one for each segment that
// has data, and is read and written a frame at a time.

import { chunkBytes } from '../../model/backup/backup.ts';
import { maxOverheadBytes } from './codec.ts';
import { Damage } from './files.ts';
import type { StoredBackup, StoredDisk } from './manifest.ts';
import type { Repository } from './repository.ts';
import type { Place } from './store/read-ahead.ts';
import type { Draft, Output, Source } from './store/store.ts';

export const chunksPerSegment = 1024;
export const segmentBytes = chunksPerSegment * chunkBytes;
/** The offsets of an entry's fields. */
const [blobAt, maskAt, patchAt, entryBytes] = [32, 52, 54, 74];
const maxFrameBytes = 4 + chunksPerSegment * entryBytes;
const readBytes = 2 ** 20;
const cachedSegments = 4;
const nothing: { start: number; data: Buffer } = { start: 0, data: Buffer.alloc(0) };
const maxBlobBytes = chunkBytes + maxOverheadBytes;

export interface Entry {
  /** Of the chunk's content, after the patch. */
  readonly id: string;
  readonly blob: Place;
  readonly patch: { readonly mask: number; readonly place: Place } | null;
}

export function placesOf({ blob, patch }: Entry): Place[] {
  return patch === null ? [blob] : [blob, patch.place];
}

/** Null, or beyond the end: the chunk is all zeros. */
export type Entries = readonly (Entry | null)[];

export interface Segment {
  readonly index: number;
  readonly entries: Entries;
}

export function chunksIn(sizeBytes: number, segment: number): number {
  return Math.ceil(Math.min(segmentBytes, sizeBytes - segment * segmentBytes) / chunkBytes);
}

export class MapWriter {
  frames = 0;
  sizeBytes = 0;
  readonly #repository: Repository;
  readonly #place: string;
  readonly #output: Output;
  readonly #frame = Buffer.alloc(maxFrameBytes);

  constructor(repository: Repository, draft: Draft, backup: string, disk: number) {
    this.#repository = repository;
    this.#place = `${backup}/map-${disk}`;
    this.#output = draft.createFile(`map-${disk}`);
  }

  /** In ascending order. */
  async add({ index, entries }: Segment): Promise<void> {
    if (entries.every((entry) => entry === null)) return;
    const frame = this.#frame.subarray(0, 4 + entries.length * entryBytes).fill(0);
    frame.writeUInt32BE(index);
    for (const [chunk, entry] of entries.entries()) {
      if (entry === null) continue;
      const at = 4 + chunk * entryBytes;
      frame.write(entry.id, at, 'hex');
      writePlace(frame, at + blobAt, entry.blob);
      if (entry.patch === null) continue;
      frame.writeUInt16BE(entry.patch.mask, at + maskAt);
      writePlace(frame, at + patchAt, entry.patch.place);
    }
    const sealed = this.#repository.codec.seal(`${this.#place}/${this.frames}`, frame);
    const length = Buffer.alloc(4);
    length.writeUInt32BE(sealed.length);
    await this.#output.append(Buffer.concat([length, sealed]));
    this.frames += 1;
    this.sizeBytes += 4 + sealed.length;
  }

  finish(): Promise<void> {
    return this.#output.finish();
  }
}

/** Its calls throw `Damage`, and must not overlap. */
export class MapReader {
  readonly disk: StoredDisk;
  readonly #repository: Repository;
  readonly #place: string;
  /** The frames that were found so far: the segment of each, and where it ends in the file. */
  readonly #frames: { readonly index: number; readonly end: number }[] = [];
  #recent: readonly Segment[] = [];
  #buffered: { readonly source: Source; readonly start: number; readonly data: Buffer } | undefined;
  #next = 0;

  /** Null if the backup has no such disk. */
  static of(backup: StoredBackup, name: string): MapReader | null {
    const index = backup.manifest.disks.findIndex((disk) => disk.name === name);
    return index < 0 ? null : new MapReader(backup, index);
  }

  constructor({ repository, id, manifest }: StoredBackup, disk: number) {
    this.disk = manifest.disks[disk] as StoredDisk;
    this.#repository = repository;
    this.#place = `${id}/map-${disk}`;
  }

  /** Returns the next segment that has data; null after the last. */
  async next(): Promise<Segment | null> {
    if (this.#next === this.disk.frames) return null;
    const segment = await this.#readFrame(this.#next);
    this.#next += 1;
    return segment;
  }

  async *segments(): AsyncGenerator<Segment> {
    for (let segment = await this.next(); segment !== null; segment = await this.next())
      yield segment;
  }

  /** The first segment from `index` on that has data; Infinity if none has. */
  async nextWithData(index: number): Promise<number> {
    await this.#readUpTo(index);
    const before = this.#frames.findLastIndex((frame) => frame.index < index);
    return this.#frames[before + 1]?.index ?? Number.POSITIVE_INFINITY;
  }

  async entriesOf(index: number): Promise<Entries> {
    const frames = this.#frames;
    await this.#readUpTo(index);
    const recent = this.#recent.find((segment) => segment.index === index);
    if (recent !== undefined) return recent.entries;
    const number = frames.findLastIndex((frame) => frame.index <= index);
    return frames[number]?.index === index ? (await this.#readFrame(number)).entries : [];
  }

  async #readUpTo(index: number): Promise<void> {
    const frames = this.#frames;
    while (frames.length < this.disk.frames && (frames.at(-1)?.index ?? -1) < index) {
      await this.#readFrame(frames.length);
    }
  }

  #readFrame(number: number): Promise<Segment> {
    const file = `backups/${this.#place}`;
    return this.#repository.store.readIntact(file, (source) => this.#frameIn(source, file, number));
  }

  async #frameIn(source: Source, file: string, number: number): Promise<Segment> {
    const previous = this.#frames[number - 1] ?? { index: -1, end: 0 };
    const length = (await this.#read(source, file, previous.end, 4)).readUInt32BE();
    if (length > maxFrameBytes + maxOverheadBytes) throw new Damage(file, 'is corrupt');
    const sealed = await this.#read(source, file, previous.end + 4, length);
    const frame = this.#repository.codec.unseal(`${this.#place}/${number}`, sealed, maxFrameBytes);
    const segment = frame === null ? null : parseFrame(frame, this.disk.sizeBytes);
    if (segment === null || segment.index <= previous.index) throw new Damage(file, 'is corrupt');
    this.#frames[number] = { index: segment.index, end: previous.end + 4 + length };
    this.#recent = [segment, ...this.#recent.slice(0, cachedSegments - 1)];
    return segment;
  }

  async #read(source: Source, file: string, position: number, length: number): Promise<Buffer> {
    let { start, data } = this.#buffered?.source === source ? this.#buffered : nothing;
    if (position < start || position + length > start + data.length) {
      [start, data] = [position, await source.read(file, position, readBytes)];
      if (data.length < length) throw new Damage(file, 'is truncated');
      this.#buffered = { source, start, data };
    }
    return data.subarray(position - start, position - start + length);
  }
}

export function frameBytes(sizeBytes: number, segment: number): number {
  return 4 + chunksIn(sizeBytes, segment) * entryBytes;
}

export function parseFrame(frame: Buffer, sizeBytes: number): Segment | null {
  if (frame.length < 4) return null;
  const index = frame.readUInt32BE();
  if (frame.length !== frameBytes(sizeBytes, index)) return null;
  const entries: (Entry | null)[] = [];
  for (let at = 4; at < frame.length; at += entryBytes) {
    const blob = readPlace(frame, at + blobAt);
    const mask = frame.readUInt16BE(at + maskAt);
    const patch = mask === 0 ? null : { mask, place: readPlace(frame, at + patchAt) };
    if (Math.max(blob.length, patch?.place.length ?? 0) > maxBlobBytes) return null;
    const id = frame.toString('hex', at, at + blobAt);
    entries.push(blob.length === 0 ? null : { id, blob, patch });
  }
  return { index, entries };
}

function writePlace(frame: Buffer, at: number, { pack, offset, length }: Place): void {
  frame.write(pack, at, 'hex');
  frame.writeUInt32BE(offset, at + 12);
  frame.writeUInt32BE(length, at + 16);
}

function readPlace(frame: Buffer, at: number): Place {
  const pack = frame.toString('hex', at, at + 12);
  return { pack, offset: frame.readUInt32BE(at + 12), length: frame.readUInt32BE(at + 16) };
}
