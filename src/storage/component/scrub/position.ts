// Where the scrub of a device is, and the file on that device that keeps it across restarts. The file has two slots.
// They are written in turn, so that one is whole after any crash, and in place, which a full device accepts.

import type { ComponentId } from '../../../model/ids.ts';
import { DiskError, type LocalDisk } from '../../../ports/disk.ts';
import { readFrom, syncFile, writeTo } from '../../../ports/disk-calls.ts';

export interface Pass {
  /** The components before this one, by id, are done, and this one up to `offset`. Null: the pass has not begun. */
  readonly component: ComponentId | null;
  readonly offset: number;
  readonly piecesRead: number;
  /** From 0 to 1; see pace.ts. */
  readonly progress: number;
  /** The first `maxSkipped` components that could not be scrubbed. */
  readonly skipped: readonly ComponentId[];
}

export interface Position {
  readonly pass: Pass;
  /** Time since the pass began. */
  readonly passMs: number;
  /** Time since the last complete pass ended, or else since the first one began. */
  readonly ageMs: number;
  readonly hasCompleted: boolean;
  /** What the previous pass has skipped. */
  readonly skippedBefore: readonly ComponentId[];
}

interface Slot extends Position {
  readonly format: number;
  readonly sequence: number;
  readonly wallTimeMs: number;
}

export const scrubFile = 'scrub';
/** So many ids fit into a slot twice. */
export const maxSkipped = 8;
const slotBytes = 4096;

export class PositionFile {
  readonly #disk: LocalDisk;
  #sequence = 0;
  /** It is created only once, so that it does not turn up on a device that an operator has just emptied. */
  #exists = false;

  constructor(disk: LocalDisk) {
    this.#disk = disk;
  }

  /** Never rejects. Only the wall clock knows how long the daemon was away. It can make the position older, which
   * hastens the scrub, but never younger. */
  async load(wallTimeMs: number): Promise<Position | 'missing' | 'damaged'> {
    const bytes = new Uint8Array(2 * slotBytes);
    try {
      const file = await this.#disk.open(scrubFile, { create: false });
      this.#exists = true;
      try {
        await readFrom(file, 0, bytes);
      } finally {
        await file.close();
      }
    } catch (error) {
      return error instanceof DiskError && error.kind === 'missing' ? 'missing' : 'damaged';
    }
    const [newest] = [bytes.subarray(0, slotBytes), bytes.subarray(slotBytes)]
      .flatMap((slot) => this.#decode(slot) ?? [])
      .sort((a, b) => b.sequence - a.sequence);
    if (newest === undefined) return 'damaged';
    this.#sequence = newest.sequence;
    const awayMs = Math.max(0, wallTimeMs - newest.wallTimeMs);
    return { ...newest, passMs: newest.passMs + awayMs, ageMs: newest.ageMs + awayMs };
  }

  /** Durable when it resolves. Rejects with a `DiskError`. */
  async save(position: Position, wallTimeMs: number): Promise<void> {
    const sequence = this.#sequence + 1;
    const slot = this.#encode({ ...position, format: 1, sequence, wallTimeMs });
    const file = await this.#disk.open(scrubFile, { create: !this.#exists });
    this.#exists = true;
    try {
      // The first write takes the space for both.
      for (const index of sequence === 1 ? [0, 1] : [sequence % 2]) {
        await writeTo(file, index * slotBytes, slot);
      }
      await syncFile(file);
      this.#sequence = sequence;
    } finally {
      await file.close();
    }
  }

  /** One line of JSON, for people, and one line with its checksum. */
  #encode(content: Slot): Uint8Array {
    const text = JSON.stringify(content);
    const slot = new Uint8Array(slotBytes).fill(0x0a);
    slot.set(new TextEncoder().encode(`${text}\n${this.#checksum(text)}`));
    return slot;
  }

  #decode(slot: Uint8Array): Slot | null {
    const [text = '', sum] = new TextDecoder().decode(slot).split('\n');
    if (text === '' || this.#checksum(text) !== sum) return null;
    const content = JSON.parse(text) as Slot;
    return content.format === 1 ? content : null;
  }

  #checksum(text: string): string {
    return this.#disk.crc32(new TextEncoder().encode(text)).toString(16);
  }
}
