// The end note: a small file that says how far the journal has got. A journal that has lost its end, or was replaced by
// an older or a foreign one, looks intact; only a statement that is stored elsewhere reveals that. The note is written
// after a batch is durable, and nobody waits for it. So it may say too little, but never too much. See
// docs/internals/protocols/register.md, "Lost votes".
//
// The file has two slots in separate blocks. Each is a line of JSON and a line with its checksum. One slot is overwritten
// only while the other is durable.

import type { StoreId } from '../../model/ids.ts';
import { crc32 } from '../../model/primitives/crc32.ts';
import { Mutex } from '../../model/primitives/mutex.ts';
import { withFile } from '../../model/primitives/with-file.ts';
import type { Environment } from '../../peer/environment.ts';
import type { Timer } from '../../ports/clock.ts';
import type { DiskFile, LocalDisk } from '../../ports/disk.ts';
import { readFrom, syncFile, writeTo } from '../../ports/disk-calls.ts';

/** The generation of a journal file, and the number of a batch in it. A store's position only grows. */
export type JournalPosition = readonly [generation: number, sequence: number];

export function comparePositions(a: JournalPosition, b: JournalPosition): number {
  return a[0] - b[0] || a[1] - b[1];
}

export interface NotedEnd {
  readonly store: StoreId;
  readonly position: JournalPosition;
  /** Of all batches up to the position; see `chained`. */
  readonly digest: number;
  /** The generation that the device's file `age` has reached. */
  readonly age: number;
}

/** What the two slots hold; null: the slot is not intact. */
export type NoteSlots = readonly (NotedEnd | null)[];

const slotBytes = 512;
const slotDistanceBytes = 4096;
/** A sync of the note would compete with the batches that follow each other during one change. */
const syncAfterMs = 200;
const encoder = new TextEncoder();

/** It lies beside the journal's folder, so that it also reveals an older copy of that folder. */
export const endNoteFile = (folder: string): string => `${folder}.end`;

/** Never rejects: a note that is missing or unreadable proves nothing. */
export async function readEndNote(disk: LocalDisk, folder: string): Promise<NoteSlots> {
  const bytes = new Uint8Array(slotDistanceBytes + slotBytes);
  try {
    await withFile(disk.open(endNoteFile(folder), { create: false }), (file) =>
      readFrom(file, 0, bytes),
    );
  } catch {
    return [null, null];
  }
  return [0, slotDistanceBytes].map((at) => decode(bytes.subarray(at, at + slotBytes)));
}

/** The furthest end that is noted for this store. */
export function latestEnd(slots: NoteSlots, store: StoreId): NotedEnd | null {
  const own = slots.filter((slot): slot is NotedEnd => slot?.store === store);
  return own.sort((a, b) => comparePositions(b.position, a.position) || b.age - a.age)[0] ?? null;
}

interface EndNoteOptions extends Pick<Environment, 'clock' | 'log'> {
  readonly disk: LocalDisk;
  readonly folder: string;
}

/** Writes the note. A failure costs only evidence, and the next change tries again. */
export class EndNote {
  end: NotedEnd;
  readonly #options: EndNoteOptions;
  readonly #steps = new Mutex();
  #file: DiskFile | null = null;
  #slot = 0;
  #isWriteQueued = false;
  #timer: Timer | null = null;
  #isClosed = false;

  constructor(options: EndNoteOptions, end: NotedEnd) {
    this.#options = options;
    this.end = end;
  }

  /** Makes the note durable, and mends the slots that were found. Returns whether that succeeded. */
  begin(found: NoteSlots): Promise<boolean> {
    const { disk, folder } = this.#options;
    const latest = latestEnd(found, this.end.store);
    this.#slot = found.indexOf(latest) === 0 ? 1 : 0;
    return this.#attempt(async () => {
      // A new file also gets rid of a bad sector.
      if (latest === null) await disk.remove(endNoteFile(folder));
      for (let left = latest === null ? 2 : 1; left > 0; left -= 1) {
        await this.#write();
        await this.#sync();
      }
    });
  }

  /** To be called only with what is durable. */
  advance(change: Partial<NotedEnd>): void {
    this.end = { ...this.end, ...change };
    if (this.#isWriteQueued || this.#isClosed) return;
    this.#isWriteQueued = true;
    void this.#attempt(() => {
      this.#isWriteQueued = false;
      return this.#write();
    });
    this.#timer ??= this.#options.clock.after(syncAfterMs, () => {
      this.#timer = null;
      void this.#attempt(() => this.#sync());
    });
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#timer?.cancel();
    await this.#attempt(async () => {
      if (this.#timer !== null) await this.#sync();
      await this.#release();
    });
  }

  #attempt(step: () => Promise<void>): Promise<boolean> {
    return this.#steps.run(async () => {
      try {
        await step();
        return true;
      } catch (error) {
        this.#options.log.debug(`cannot note the end of the journal: ${String(error)}`);
        // After a failed sync, a file takes no writes until it is opened again.
        await this.#release();
        return false;
      }
    });
  }

  async #write(): Promise<void> {
    const { disk, folder } = this.#options;
    this.#file ??= await disk.open(endNoteFile(folder), { create: true });
    await writeTo(this.#file, this.#slot * slotDistanceBytes, encode(this.end));
  }

  async #sync(): Promise<void> {
    if (this.#file === null) return;
    await syncFile(this.#file);
    this.#slot = 1 - this.#slot;
  }

  async #release(): Promise<void> {
    const file = this.#file;
    this.#file = null;
    await file?.close().catch(() => {});
  }
}

function encode(end: NotedEnd): Uint8Array {
  const text = JSON.stringify(end);
  const slot = new Uint8Array(slotBytes);
  encoder.encodeInto(`${text}\n${checksum(text)}\n`, slot);
  return slot;
}

function decode(slot: Uint8Array): NotedEnd | null {
  const [text = '', sum] = new TextDecoder().decode(slot).split('\n');
  return text !== '' && checksum(text) === sum ? (JSON.parse(text) as NotedEnd) : null;
}

const checksum = (text: string): string => crc32(encoder.encode(text)).toString(16);
