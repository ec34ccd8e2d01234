// The map of a disk says where each of its chunks is stored. It is a sequence of sealed frames, one for each segment that
// has data, and is read and written a frame at a time.

import { chunkBytes } from '../../model/backup/backup.ts';
import { maxOverheadBytes, type Opened } from './codec.ts';
import { Damage } from './files.ts';
import type { Landmark, StoredBackup, StoredDisk } from './manifest.ts';
import type { Repository } from './repository.ts';
import type { Place } from './store/read-ahead.ts';
import type { Draft, Output, Source } from './store/store.ts';

export const chunksPerSegment = 1024;
export const segmentBytes = chunksPerSegment * chunkBytes;
/** The offsets of an entry's fields. */
const [blobAt, maskAt, patchAt, entryBytes] = [32, 52, 54, 74];
/** The offsets of a place's fields, after its pack. */
const [offsetAt, lengthAt] = [12, 16];
const maxFrameBytes = 4 + chunksPerSegment * entryBytes;
const readBytes = 2 ** 20;
const maxLandmarks = 512;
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

/** A frame that was read. Its entries are made only when they are asked for. */
export class Frame implements Segment {
  readonly index: number;
  readonly content: Opened;
  #entries: Entries | undefined;

  constructor(content: Opened) {
    this.index = content.data.readUInt32BE();
    this.content = content;
  }

  get entries(): Entries {
    return (this.#entries ??= entriesIn(this.content.data));
  }

  /** Only the entries of the chosen chunks. */
  entriesAt(chosen: readonly boolean[]): Entries {
    return chosen.includes(true) ? entriesIn(this.content.data, chosen) : [];
  }

  /** Of all chunks but the replaced ones, keyed by pack. */
  usedBytes(replaced: readonly boolean[]): Map<string, number> {
    const { data } = this.content;
    const [view, packs] = [viewOf(data), new PackNames(data)];
    const used = new Map<string, number>();
    const count = (pack: string, bytes: number) => used.set(pack, (used.get(pack) ?? 0) + bytes);
    // Neighbours are summed up first, because they mostly share their pack.
    let [last, lastBytes] = ['', 0];
    for (let at = 4, chunk = 0; at < data.length; at += entryBytes, chunk++) {
      const blobBytes = view.getUint32(at + blobAt + lengthAt);
      if (blobBytes === 0 || replaced[chunk] === true) continue;
      const pack = packs.at(at + blobAt);
      if (pack !== last) {
        if (lastBytes > 0) count(last, lastBytes);
        [last, lastBytes] = [pack, 0];
      }
      lastBytes += blobBytes;
      if (view.getUint16(at + maskAt) !== 0)
        count(packs.at(at + patchAt), view.getUint32(at + patchAt + lengthAt));
    }
    if (lastBytes > 0) count(last, lastBytes);
    return used;
  }
}

/** What a segment takes over from another map of the same size: all entries but the replaced ones. */
export interface Inherited {
  /** Absent if the segment was all zeros. */
  readonly frame: Frame | undefined;
  readonly replaced: readonly boolean[];
}

export class MapWriter {
  frames = 0;
  sizeBytes = 0;
  readonly #repository: Repository;
  readonly #place: string;
  readonly #output: Output;
  readonly #frame = Buffer.alloc(maxFrameBytes);
  #landmarks: Landmark[] = [];
  #framesPerLandmark = 8;

  constructor(repository: Repository, draft: Draft, backup: string, disk: number) {
    this.#repository = repository;
    this.#place = `${backup}/map-${disk}`;
    this.#output = draft.createFile(`map-${disk}`);
  }

  /** For the manifest. */
  get summary(): Pick<StoredDisk, 'frames' | 'landmarks'> {
    return {
      frames: this.frames,
      ...(this.#landmarks.length > 0 && { landmarks: this.#landmarks }),
    };
  }

  /** In ascending order. Inherited entries are copied as bytes. */
  async add({ index, entries }: Segment, inherited: Inherited | null = null): Promise<void> {
    const { codec } = this.#repository;
    const place = `${this.#place}/${this.frames}`;
    const former = inherited?.frame?.content;
    // An unchanged frame is not compressed again. It needs only a new seal, because that names its place.
    if (former !== undefined && inherited?.replaced.includes(true) === false)
      return this.#append(index, codec.reseal(place, former));
    const frame = this.#frame.subarray(0, 4 + entries.length * entryBytes).fill(former?.data ?? 0);
    frame.writeUInt32BE(index);
    for (let chunk = 0, at = 4; chunk < entries.length; chunk++, at += entryBytes) {
      if (inherited?.replaced[chunk] === true) frame.fill(0, at, at + entryBytes);
      const entry = entries[chunk];
      if (!entry) continue;
      frame.write(entry.id, at, 'hex');
      writePlace(frame, at + blobAt, entry.blob);
      if (entry.patch === null) continue;
      frame.writeUInt16BE(entry.patch.mask, at + maskAt);
      writePlace(frame, at + patchAt, entry.patch.place);
    }
    if (hasData(frame)) await this.#append(index, codec.seal(place, frame));
  }

  async #append(index: number, sealed: Buffer): Promise<void> {
    const length = Buffer.alloc(4);
    length.writeUInt32BE(sealed.length);
    await this.#output.append(Buffer.concat([length, sealed]));
    this.#mark([this.frames, this.sizeBytes, index]);
    this.frames += 1;
    this.sizeBytes += 4 + sealed.length;
  }

  finish(): Promise<void> {
    return this.#output.finish();
  }

  #mark(landmark: Landmark): void {
    const isKept = ([frame]: Landmark): boolean =>
      frame > 0 && frame % this.#framesPerLandmark === 0;
    if (!isKept(landmark) || this.#landmarks.push(landmark) <= maxLandmarks) return;
    this.#framesPerLandmark *= 2;
    this.#landmarks = this.#landmarks.filter(isKept);
  }
}

/** Its calls throw `Damage`, and must not overlap. */
export class MapReader {
  /** The id of the backup. */
  readonly backup: string;
  readonly disk: StoredDisk;
  readonly #repository: Repository;
  readonly #place: string;
  readonly #cachedSegments: number;
  /** By their numbers, as far as they are known: the segments of the frames that were read, and where frames start in the file. */
  readonly #indexes: number[] = [];
  readonly #starts = [0];
  /** The result of the last search. */
  #found = 0;
  #recent: readonly Frame[] = [];
  #buffered: { readonly source: Source; readonly start: number; readonly data: Buffer } | undefined;
  #next = 0;

  /** Null if the backup has no such disk. */
  static of(backup: StoredBackup, name: string): MapReader | null {
    const index = backup.manifest.disks.findIndex((disk) => disk.name === name);
    return index < 0 ? null : new MapReader(backup, index);
  }

  constructor({ repository, id, manifest }: StoredBackup, disk: number, cachedSegments = 4) {
    this.backup = id;
    this.disk = manifest.disks[disk] as StoredDisk;
    this.#cachedSegments = cachedSegments;
    for (const [frame, start] of this.disk.landmarks ?? []) this.#starts[frame] = start;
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
    return this.#indexes[await this.#firstFrom(index)] ?? Number.POSITIVE_INFINITY;
  }

  /** The next segment that can be found if the frames around this one are damaged; Infinity if none can. */
  landmarkAfter(index: number): number {
    return (
      this.disk.landmarks?.find(([, , segment]) => segment > index)?.[2] ?? Number.POSITIVE_INFINITY
    );
  }

  async entriesOf(index: number): Promise<Entries> {
    return (await this.frameOf(index))?.entries ?? [];
  }

  /** Null if the segment is all zeros. */
  async frameOf(index: number): Promise<Frame | null> {
    const number = await this.#firstFrom(index);
    if (this.#indexes[number] !== index) return null;
    return this.#recent.find((frame) => frame.index === index) ?? this.#readFrame(number);
  }

  /** The number of the first frame whose segment is at least `index`; the number of frames if there is none. */
  async #firstFrom(index: number): Promise<number> {
    const [landmark = 0] = this.disk.landmarks?.findLast(([, , segment]) => segment <= index) ?? [];
    const isOnward = (this.#indexes[this.#found - 1] ?? index) < index;
    let number = Math.max(landmark, isOnward ? this.#found : 0);
    for (; number < this.disk.frames; number += 1) {
      if ((this.#indexes[number] ?? (await this.#readFrame(number)).index) >= index) break;
    }
    this.#found = number;
    return number;
  }

  #readFrame(number: number): Promise<Frame> {
    const file = `backups/${this.#place}`;
    return this.#repository.store.readIntact(file, (source) => this.#frameIn(source, file, number));
  }

  async #frameIn(source: Source, file: string, number: number): Promise<Frame> {
    const start = this.#starts[number] as number;
    // A frame that is read again is read alone.
    const bytes =
      number in this.#indexes ? (this.#starts[number + 1] as number) - start : readBytes;
    const length = (await this.#read(source, file, start, 4, bytes)).readUInt32BE();
    if (length > maxFrameBytes + maxOverheadBytes) throw new Damage(file, 'is corrupt');
    const sealed = await this.#read(source, file, start + 4, length);
    const content = this.#repository.codec.open(`${this.#place}/${number}`, sealed, maxFrameBytes);
    const segment =
      content && isFrame(content.data, this.disk.sizeBytes) ? new Frame(content) : null;
    if (segment === null || segment.index <= (this.#indexes[number - 1] ?? -1))
      throw new Damage(file, 'is corrupt');
    this.#indexes[number] = segment.index;
    this.#starts[number + 1] = start + 4 + length;
    this.#recent = [segment, ...this.#recent.slice(0, this.#cachedSegments - 1)];
    return segment;
  }

  async #read(
    source: Source,
    file: string,
    position: number,
    length: number,
    aheadBytes = readBytes,
  ): Promise<Buffer> {
    let { start, data } = this.#buffered?.source === source ? this.#buffered : nothing;
    if (position < start || position + length > start + data.length) {
      [start, data] = [position, await source.read(file, position, aheadBytes)];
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
  if (!isFrame(frame, sizeBytes)) return null;
  return { index: frame.readUInt32BE(), entries: entriesIn(frame) };
}

const viewOf = (frame: Buffer) => new DataView(frame.buffer, frame.byteOffset, frame.length);

function isFrame(frame: Buffer, sizeBytes: number): boolean {
  if (frame.length < 4 || frame.length !== frameBytes(sizeBytes, frame.readUInt32BE()))
    return false;
  const view = viewOf(frame);
  for (let at = 4; at < frame.length; at += entryBytes) {
    const patchBytes =
      view.getUint16(at + maskAt) === 0 ? 0 : view.getUint32(at + patchAt + lengthAt);
    if (Math.max(view.getUint32(at + blobAt + lengthAt), patchBytes) > maxBlobBytes) return false;
  }
  return true;
}

function hasData(frame: Buffer): boolean {
  for (let at = 4; at < frame.length; at += entryBytes)
    if (frame.readUInt32BE(at + blobAt + lengthAt) !== 0) return true;
  return false;
}

function entriesIn(frame: Buffer, chosen?: readonly boolean[]): Entries {
  const [view, packs] = [viewOf(frame), new PackNames(frame)];
  const placeAt = (at: number): Place => ({
    pack: packs.at(at),
    offset: view.getUint32(at + offsetAt),
    length: view.getUint32(at + lengthAt),
  });
  const entries: (Entry | null)[] = [];
  for (let at = 4; at < frame.length; at += entryBytes) {
    if (view.getUint32(at + blobAt + lengthAt) === 0 || chosen?.[entries.length] === false) {
      entries.push(null);
      continue;
    }
    const [id, blob] = [frame.toString('hex', at, at + blobAt), placeAt(at + blobAt)];
    const mask = view.getUint16(at + maskAt);
    entries.push({ id, blob, patch: mask === 0 ? null : { mask, place: placeAt(at + patchAt) } });
  }
  return entries;
}

/** Reads the names of packs. Neighbours mostly have the same, and to compare it is cheaper than to make the string. */
class PackNames {
  readonly #frame: Buffer;
  readonly #view: DataView;
  #lastAt = 0;
  #last = '';

  constructor(frame: Buffer) {
    this.#frame = frame;
    this.#view = viewOf(frame);
  }

  at(start: number): string {
    let isSame = this.#lastAt > 0;
    for (let word = 0; isSame && word < offsetAt; word += 4)
      isSame = this.#view.getInt32(start + word) === this.#view.getInt32(this.#lastAt + word);
    if (!isSame) this.#last = this.#frame.toString('hex', start, start + offsetAt);
    this.#lastAt = start;
    return this.#last;
  }
}

function writePlace(frame: Buffer, at: number, { pack, offset, length }: Place): void {
  frame.write(pack, at, 'hex');
  frame.writeUInt32BE(offset, at + offsetAt);
  frame.writeUInt32BE(length, at + lengthAt);
}
