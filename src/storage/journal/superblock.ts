// The identity of a store: one small record in two copies, which are written alternately. If the power fails while one
// is written, the other one is whole. See docs/internals/protocols/register.md, "The journal".
//
// Format of a copy: magic u32, CRC u32 of everything after it, length u32, then JSON. A copy has at most 512 bytes, so
// that it lies in one sector. The rest of its block is written with it: else the kernel would first read the block, and
// a copy that cannot be read could not be rewritten either.

import { asHoldfastError, HoldfastError } from '../../model/errors.ts';
import { type Build, buildTooOld, oldestLevel, thisBuild } from '../../model/feature-level.ts';
import {
  type HostId,
  type Incarnation,
  incarnation,
  type StoreId,
  storeId,
} from '../../model/ids.ts';
import { crc32 } from '../../model/primitives/crc32.ts';
import { Mutex } from '../../model/primitives/mutex.ts';
import type { LocalDisk } from '../../ports/disk.ts';
import { readFrom, syncFile, writeTo } from '../../ports/disk-calls.ts';
import type { Log } from '../../ports/log.ts';
import type { Random } from '../../ports/random.ts';
import { damaged, fromDisk } from './disk-errors.ts';

export interface SuperblockState {
  /** Format 3 adds `floor`. A store of format 2 gets it when it is opened. */
  readonly format: 2 | 3;
  /** The feature level that a build must support to open the store. */
  readonly floor?: number;
  /** Generation of this copy. If both copies are whole, the one with the higher generation counts. */
  readonly generation: number;
  readonly host: HostId;
  readonly store: StoreId;
  /** Grows with every opening of the store, durably before anything else is done with it. */
  readonly incarnation: Incarnation;
  /** The longest lease that this voter ever granted. After a restart it waits for that long. */
  readonly longestLeaseMs: number;
  /** Generation of the journal file in use (0: none yet), and the lowest number that its last batch can have. */
  readonly journalGeneration: number;
  readonly journalSequence: number;
  /** The store has had an end note, so a missing one is worth a warning. */
  readonly hasEndNote?: boolean;
  /** The journal's mixed ids are void (docs/internals/protocols/register.md, "Mixed ids"). From feature level 7. */
  readonly hasShedIds?: boolean;
}

export type SuperblockChange = Partial<
  Pick<
    SuperblockState,
    | 'format'
    | 'floor'
    | 'longestLeaseMs'
    | 'journalGeneration'
    | 'journalSequence'
    | 'hasEndNote'
    | 'hasShedIds'
  >
>;

export interface Superblock {
  readonly state: SuperblockState;
  /** Resolves when the change is durable. If it fails, the old state stays in force, and a later update may succeed. */
  update(change: SuperblockChange): Promise<void>;
  /** Writes the present state to the other copy, too. Until then only one copy has the last change. */
  writeOther(): Promise<void>;
}

export interface StoreLocation {
  readonly disk: LocalDisk;
  /** Folder of the superblock and the journal. */
  readonly folder: string;
  readonly host: HostId;
  readonly random: Random;
  readonly log: Log;
  /** The store gets at least this floor when it is opened, and never less than `oldestLevel`. */
  readonly floor?: number;
  /** The build that opens the store. Default: this one. */
  readonly build?: Build;
}

const leastFloor = ({ floor = 0 }: StoreLocation): number => Math.max(floor, oldestLevel);

/** The change that raises a store's floor; empty if it is that high already. */
export function withFloor(state: Pick<SuperblockState, 'floor'>, floor: number): SuperblockChange {
  return floor > (state.floor ?? 0) ? { format: 3, floor } : {};
}

export function journalFile(folder: string, generation: number): string {
  return `${folder}/journal.${String(generation).padStart(8, '0')}`;
}

/** 0 if the name is not that of a journal file. */
export function generationOfFile(name: string): number {
  return Number(/\/journal\.(\d+)$/.exec(name)?.[1] ?? 0);
}

const magic = 0xff484653;
const maxBytes = 512;
const blockBytes = 4096;
export const slots = ['superblock.a', 'superblock.b'] as const;
const encoder = new TextEncoder();
const decoder = new TextDecoder('utf-8', { fatal: true });

/**
 * Opens the store in the folder, or makes a new one if there is none, and begins its next incarnation. Rejects with
 * `store-damaged`, with `bad-request` for a store of another host or format, and with `disk-full` or `disk-error`.
 * `noted`: the stores that the end note names.
 */
export async function openSuperblock(
  at: StoreLocation,
  noted: readonly StoreId[] = [],
): Promise<Superblock> {
  const best = (await readBest(at, noted)) ?? (await makeStore(at));
  if (best.host !== at.host) {
    throw new HoldfastError(
      'bad-request',
      `The store in ${at.folder} belongs to host ${best.host}, not to ${at.host}`,
    );
  }
  assertSupported(best, at);
  // After a failed sync the best copy may be readable and yet not be on the disk. So it is written again, and the other
  // copy is overwritten only once this one is certainly there.
  await writeCopy(at, best);
  const block = new AlternatingSuperblock(at, best);
  await block.begin();
  return block;
}

/** The newest copy that can be read, of a store that is not opened. */
export async function peekSuperblock(
  disk: LocalDisk,
  folder: string,
): Promise<SuperblockState | null> {
  const read = (slot: string) => readCopy(disk, `${folder}/${slot}`).catch(() => null);
  const copies = (await Promise.all(slots.map(read))).filter((copy) => copy !== null);
  return copies.sort((a, b) => b.generation - a.generation)[0] ?? null;
}

function assertSupported({ format, floor = 0 }: SuperblockState, at: StoreLocation): void {
  const { folder, build = thisBuild } = at;
  if (format !== 2 && format !== 3) {
    throw new HoldfastError(
      'bad-request',
      `The store in ${folder} has format ${String(format)}; this version knows only 2 and 3`,
    );
  }
  if (floor > build.supportedLevel) throw buildTooOld(`The store in ${folder}`, floor, build);
}

class AlternatingSuperblock implements Superblock {
  state: SuperblockState;
  readonly #at: StoreLocation;
  readonly #writes = new Mutex();

  constructor(at: StoreLocation, state: SuperblockState) {
    this.#at = at;
    this.state = state;
  }

  /** The incarnation grows by a random step: a store that was restored from an image must not make a ballot that it has
   * made before. */
  async begin(): Promise<void> {
    const step = 1 + Math.floor(this.#at.random.stream('start').next() * 2 ** 32);
    const raised = withFloor(this.state, leastFloor(this.#at));
    await this.#write({ incarnation: incarnation(this.state.incarnation + step), ...raised });
    // Older builds must refuse the store even if one copy is damaged later.
    if (raised.floor !== undefined) await this.writeOther();
  }

  update(change: SuperblockChange): Promise<void> {
    return this.#writes.run(() => this.#write(change));
  }

  writeOther(): Promise<void> {
    return this.update({});
  }

  async #write(change: Partial<SuperblockState>): Promise<void> {
    const next = { ...this.state, ...change, generation: this.state.generation + 1 };
    try {
      await writeCopy(this.#at, next);
    } catch (error) {
      // It is unknown now whether this copy is on the disk. Only the other copy can be trusted, so it is not touched:
      // the next attempt writes to the same place.
      throw fromDisk(error, `writing the superblock in ${this.#at.folder}`);
    }
    this.state = next;
  }
}

async function readBest(
  at: StoreLocation,
  noted: readonly StoreId[],
): Promise<SuperblockState | null> {
  const { disk, folder, log } = at;
  const names = await disk.list(folder);
  const present = slots.map((slot) => `${folder}/${slot}`).filter((name) => names.includes(name));
  const copies = new Map<string, SuperblockState>();
  let unread: HoldfastError | null = null;
  for (const name of present) {
    const state = await readCopy(disk, name).catch(asHoldfastError);
    if (state instanceof HoldfastError) unread = state;
    if (state === null || state instanceof HoldfastError)
      log.warn('a copy of the superblock is not readable', { file: name });
    else copies.set(name, state);
  }
  const best = chooseCopy(at, copies, noted);
  if (present.length === 1 && best !== null && best.journalGeneration > 0)
    log.warn('a copy of the superblock is missing', { present: present.join() });
  if (best !== null && (unread === null || !hasNewerJournal(names, best))) return best;
  if (unread !== null) throw unread;
  if (present.length > 0)
    throw damaged(`No copy of the superblock is intact: ${present.join(', ')}`);
  const journal = names.find((name) => name.startsWith(`${folder}/journal.`));
  if (journal !== undefined) throw damaged(`There is ${journal}, but no superblock in ${folder}`);
  return null;
}

/** The newest of the intact copies, by their file names. If they are of two stores, the newest of this store. */
function chooseCopy(
  { host, log }: StoreLocation,
  copies: ReadonlyMap<string, SuperblockState>,
  noted: readonly StoreId[],
): SuperblockState | null {
  const fit = (copy: SuperblockState): number =>
    2 * Number(copy.host === host) + Number(noted.includes(copy.store));
  const [first, second] = [...copies].sort(
    ([, a], [, b]) => fit(b) - fit(a) || b.generation - a.generation,
  );
  if (first === undefined || second === undefined) return first?.[1] ?? null;
  const [[name, best], [file, other]] = [first, second];
  if (other.store !== best.store) {
    if (fit(other) === fit(best)) throw damaged(`${name} and ${file} belong to different stores`);
    log.warn('a copy of the superblock belongs to another store', { file });
  } else if (other.generation < best.generation - 1) {
    log.warn('a copy of the superblock is outdated', { file });
  }
  return best;
}

/** Whether the copy that cannot be read may be the only one that names the journal in use. */
function hasNewerJournal(
  names: readonly string[],
  { journalGeneration }: SuperblockState,
): boolean {
  return names.some((name) => generationOfFile(name) > journalGeneration);
}

async function readCopy(disk: LocalDisk, name: string): Promise<SuperblockState | null> {
  const file = await disk.open(name, { create: false });
  try {
    const bytes = new Uint8Array(maxBytes);
    await readFrom(file, 0, bytes);
    return decodeSuperblock(bytes);
  } catch (error) {
    throw fromDisk(error, `reading ${name}`);
  } finally {
    await file.close();
  }
}

/** Writes the first copy under another name and renames it: a file with the superblock's name has been whole. */
async function makeStore(at: StoreLocation): Promise<SuperblockState> {
  const store = at.random.stream('store');
  const state: SuperblockState = {
    format: 3,
    floor: leastFloor(at),
    generation: 1,
    host: at.host,
    store: storeId(store.id()),
    // Not 0: a host whose disk was replaced must not make a ballot that it has made before.
    incarnation: incarnation(Math.floor(store.next() * 2 ** 48)),
    longestLeaseMs: 0,
    journalGeneration: 0,
    journalSequence: 0,
  };
  const draft = `${at.folder}/superblock.new`;
  await writeFile(at.disk, draft, encode(state));
  await at.disk.rename(draft, `${at.folder}/${slots[1]}`);
  at.log.info('created a new store', { folder: at.folder, store: state.store });
  return state;
}

function writeCopy(at: StoreLocation, state: SuperblockState): Promise<void> {
  const slot = slots[state.generation % 2] as string;
  return writeFile(at.disk, `${at.folder}/${slot}`, encode(state));
}

async function writeFile(disk: LocalDisk, name: string, bytes: Uint8Array): Promise<void> {
  const file = await disk.open(name, { create: true });
  try {
    await writeTo(file, 0, bytes);
    await syncFile(file);
  } catch (error) {
    throw fromDisk(error, `writing ${name}`);
  } finally {
    await file.close();
  }
}

function encode(state: SuperblockState): Uint8Array {
  const body = encoder.encode(JSON.stringify(state));
  if (body.length + 12 > maxBytes) throw new Error('the superblock is too long');
  const block = new Uint8Array(blockBytes);
  const bytes = block.subarray(0, maxBytes);
  const view = new DataView(block.buffer);
  bytes.set(body, 12);
  view.setUint32(0, magic);
  view.setUint32(8, body.length);
  view.setUint32(4, crc32(bytes.subarray(8)));
  return block;
}

/** Null if the file's content is no intact copy. */
export function decodeSuperblock(content: Uint8Array): SuperblockState | null {
  const bytes = new Uint8Array(maxBytes);
  bytes.set(content.subarray(0, maxBytes));
  const view = new DataView(bytes.buffer);
  const length = view.getUint32(8);
  if (view.getUint32(0) !== magic || length > maxBytes - 12) return null;
  if (view.getUint32(4) !== crc32(bytes.subarray(8))) return null;
  return JSON.parse(decoder.decode(bytes.subarray(12, 12 + length))) as SuperblockState;
}
