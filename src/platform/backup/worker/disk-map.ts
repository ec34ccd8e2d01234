// The map of a disk says where each of its chunks is stored. It is a sequence of sealed frames, one for each segment that
// has data, and is read and written a frame at a time.

import { closeSync, fsyncSync } from 'node:fs';
import { chunkBytes } from '../../../model/backup/backup.ts';
import { maxOverheadBytes } from './codec.ts';
import { append, attempt, createFile, Damage, InputFile } from './files.ts';
import type { StoredBackup, StoredDisk } from './manifest.ts';
import type { Repository } from './repository.ts';

const chunksPerSegment = 1024;
export const segmentBytes = chunksPerSegment * chunkBytes;
/** The offsets of an entry's fields. */
const [blobAt, maskAt, patchAt, entryBytes] = [32, 52, 54, 74];
const maxFrameBytes = 4 + chunksPerSegment * entryBytes;
export const maxBlobBytes = chunkBytes + maxOverheadBytes;

export interface Place {
  readonly pack: string;
  readonly offset: number;
  readonly length: number;
}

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
  readonly #descriptor: number;
  readonly #frame = Buffer.alloc(maxFrameBytes);

  constructor(repository: Repository, backup: string, disk: number) {
    this.#repository = repository;
    this.#place = `${backup}/map-${disk}`;
    this.#descriptor = createFile(repository.path('incoming', this.#place));
  }

  /** In ascending order. */
  add({ index, entries }: Segment): void {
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
    append(this.#descriptor, Buffer.concat([length, sealed]));
    this.frames += 1;
    this.sizeBytes += 4 + sealed.length;
  }

  sync(): void {
    fsyncSync(this.#descriptor);
  }

  close(): void {
    attempt(() => closeSync(this.#descriptor));
  }
}

/** Its calls throw `Damage`. */
export class MapReader {
  readonly disk: StoredDisk;
  readonly #repository: Repository;
  readonly #place: string;
  #input: InputFile | null = null;
  #position = 0;
  #frames = 0;
  #last: Segment | null = null;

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
  next(): Segment | null {
    if (this.#frames === this.disk.frames) return null;
    const { root, codec } = this.#repository;
    const file = `backups/${this.#place}`;
    this.#input ??= new InputFile(root, file);
    const length = this.#input.read(Buffer.alloc(4), this.#position).readUInt32BE();
    if (length > maxFrameBytes + maxOverheadBytes) throw new Damage(file, 'is corrupt');
    const sealed = this.#input.read(Buffer.allocUnsafe(length), this.#position + 4);
    const frame = codec.unseal(`${this.#place}/${this.#frames}`, sealed, maxFrameBytes);
    const segment = frame === null ? null : parsed(frame, this.disk.sizeBytes);
    if (segment === null || segment.index <= (this.#last?.index ?? -1)) {
      throw new Damage(file, 'is corrupt');
    }
    this.#position += 4 + length;
    this.#frames += 1;
    this.#last = segment;
    return segment;
  }

  /** For ascending `index`. */
  entriesOf(index: number): Entries {
    while ((this.#last?.index ?? -1) < index) if (this.next() === null) break;
    return this.#last?.index === index ? this.#last.entries : [];
  }

  close(): void {
    this.#input?.close();
    this.#input = null;
  }
}

function parsed(frame: Buffer, sizeBytes: number): Segment | null {
  if (frame.length < 4) return null;
  const index = frame.readUInt32BE();
  if (frame.length !== 4 + chunksIn(sizeBytes, index) * entryBytes) return null;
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
