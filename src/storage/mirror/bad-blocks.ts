// Blocks that no in-sync replica can read: what is left of them, and how bytes from elsewhere heal them. The caller keeps
// requests out of the blocks. docs/internals/protocols/checksums.md, "Bad blocks".

import { limits } from '../../model/limits.ts';
import { crc32 } from '../../model/primitives/crc32.ts';
import { EntryMaker, entriesPerPage, knownBad, type Remains } from '../block/entries.ts';
import type { Range } from '../block/piece-map.ts';
import { type HeldBlock, laidOver } from '../block/sectors.ts';
import { isAllZero } from '../block/zero-runs.ts';
import type { PartialCopy } from './partial/partial-copy.ts';
import type { ReadKind, Replica } from './replica.ts';
import { isBlockError } from './replica-errors.ts';
import { toAll } from './to-all.ts';

const { blockBytes } = limits;
const maker = new EntryMaker({ crc32 });

function entryOf(bytes: Uint8Array): number {
  const whole = new Uint8Array(blockBytes);
  whole.set(bytes);
  return maker.of(whole)[0] as number;
}

export function hasEntry(bytes: Uint8Array, entry: number | undefined): boolean {
  return entry !== undefined && entryOf(bytes) === entry;
}

/** The partial replicas of a stripe, in use or retired. */
export interface PartialSources {
  readonly isEmpty: () => boolean;
  /** What they hold of the block at this offset, the oldest first. */
  readonly at: (offset: number) => Promise<readonly HeldBlock[]>;
}

/** Asks replicas about bad blocks. It keeps their checksums, so it must not outlive the lock on the blocks. */
export class BadBlockQuery {
  /** A replica has not answered, so more may be left of a block than was found. */
  isIncomplete = false;
  readonly #inSync: readonly Replica[];
  readonly #tables = new Map<number, Promise<(Uint32Array | null)[]>>();

  constructor(replicas: readonly Replica[]) {
    this.#inSync = replicas.filter(({ state }) => state === 'inSync');
  }

  /** The checksum that the block should have, if the in-sync replicas that know one agree. */
  async expected(block: Range): Promise<number | undefined> {
    const known = new Set(await this.#entries(block));
    known.delete(knownBad);
    return known.size === 1 && !this.isIncomplete ? [...known][0] : undefined;
  }

  /** The bytes of one of `holders` that has lost the block's checksum, if another replica's checksum proves them. */
  async crossCheck(block: Range, holders: readonly Replica[]): Promise<Required<Remains> | null> {
    const entry = await this.expected(block);
    if (entry === undefined) return null;
    const entries = await this.#entries(block);
    for (const holder of holders) {
      if (entries[this.#inSync.indexOf(holder)] === entry) continue;
      const bytes = await this.bytesOn(holder, block);
      if (bytes !== undefined && hasEntry(bytes, entry)) return { bytes, entry };
    }
    return null;
  }

  /** The block as partial replicas have it, if that has the expected checksum. Sectors that they lack come from one of `holders`. */
  async fromPartials(
    block: Range,
    partials: PartialSources,
    holders: readonly Replica[],
  ): Promise<Required<Remains> | null> {
    const entry = partials.isEmpty() ? undefined : await this.expected(block);
    const held = entry === undefined ? [] : await partials.at(block.offset);
    if (entry === undefined || held.length === 0) return null;
    const proven = (below: Uint8Array): Uint8Array | undefined =>
      [...held.map((one) => laidOver(below, one)), held.reduce(laidOver, below)].find((bytes) =>
        hasEntry(bytes, entry),
      );
    // A bad sector may take seconds to fail, so the holders are read last.
    let bytes = proven(new Uint8Array(block.length));
    for (const holder of holders) {
      const below = bytes === undefined ? await this.bytesOn(holder, block) : undefined;
      if (below !== undefined) bytes = proven(below);
    }
    return bytes === undefined ? null : { bytes, entry };
  }

  /** The block as a merge would give it. A complete partial replica and its base have the content, so this needs no expected checksum. */
  async fromBase(
    block: Range,
    partial: PartialCopy,
    base: Replica,
  ): Promise<Required<Remains> | null> {
    const held = await partial.held(block);
    if (held === null) return null;
    const isWhole = held.runs[0]?.length === block.length;
    const below = isWhole ? held.bytes : await this.bytesOn(base, block, 'plain');
    if (below === undefined) return null;
    const bytes = laidOver(below, held);
    return { bytes, entry: entryOf(bytes) };
  }

  /** Zeros are the last choice, because they may only stand for missing bytes. */
  async remains(block: Range): Promise<Remains> {
    const entry = await this.expected(block);
    let bytes: Uint8Array | undefined;
    for (const replica of this.#inSync)
      if (bytes === undefined || isAllZero(bytes, 0, bytes.length))
        bytes = (await this.bytesOn(replica, block)) ?? bytes;
    return { ...(bytes && { bytes }), ...(entry !== undefined && { entry }) };
  }

  /** The bytes, by default whatever their checksum says. Undefined: they cannot be read. */
  bytesOn(
    replica: Replica,
    { offset, length }: Range,
    kind: ReadKind = 'unchecked',
  ): Promise<Uint8Array | undefined> {
    this.isIncomplete ||= !replica.isReady;
    return new Promise((resolve) => {
      if (!replica.isReady) return resolve(undefined);
      replica.read(offset, length, kind, (error, bytes) => {
        this.isIncomplete ||= error !== null && !isBlockError(error);
        resolve(error === null ? new Uint8Array(bytes) : undefined);
      });
    });
  }

  /** In the order of the in-sync replicas. */
  async #entries({ offset }: Range): Promise<number[]> {
    const block = offset / blockBytes;
    const page = Math.floor(block / entriesPerPage);
    const ask = async (replica: Replica): Promise<Uint32Array | null> => {
      // In format 1 the checksum itself may be what is damaged.
      if (!replica.opening.isProven) return null;
      const table = await replica.upkeep.entries(page);
      this.isIncomplete ||= table === null;
      return table;
    };
    const tables = this.#tables.getOrInsertComputed(page, () => Promise.all(this.#inSync.map(ask)));
    return (await tables).map((table) => table?.[block % entriesPerPage] ?? knownBad);
  }
}

interface Healed {
  readonly replicas: readonly Replica[];
  /** Marks the range as being written until the returned function is called. */
  readonly mark: (offset: number, length: number) => () => void;
}

/** Writes bytes that have the expected checksum to every replica. The block is marked as bad first: after a crash or an
 * error, the bad bytes would otherwise pass for a torn write. Resolves to false if the last replica's device refuses. */
export async function healBlock(
  { replicas, mark }: Healed,
  offset: number,
  { bytes, entry }: Required<Remains>,
): Promise<boolean> {
  const finished = mark(offset, bytes.length);
  let isHealed = true;
  const heal = (replica: Replica, landed: () => void): void => {
    const refused = (): void => {
      isHealed = false;
      landed();
    };
    const write = (): void =>
      replica.state === 'absent' ? landed() : replica.write(offset, bytes, true, landed, refused);
    if (replica.facts.isCatchingUp) write();
    else replica.writeBad(offset, bytes.length, write, { entry }, refused);
  };
  await new Promise<void>((resolve) => toAll(replicas, heal, resolve));
  finished();
  return isHealed;
}
