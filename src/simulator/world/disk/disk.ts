// A simulated storage device, with the faults of a real one. On a power loss, unsynced writes are lost, kept or torn,
// in any mixture. The device may be slow, full or missing. A sync or a write-back may fail, after which the kernel
// considers the pages clean: they read back correctly, but are gone after the next power loss ("fsyncgate").
//
// `VirtualDisk` is the device, which outlives daemons; `attach()` returns the view of one daemon process.

import type { Encryption } from '../../../model/device.ts';
import { crc32 } from '../../../model/primitives/crc32.ts';
import { DiskError, type LocalDisk } from '../../../ports/disk.ts';
import type { ReplicaDamage } from '../../../scenario/steps/stage.ts';
import type { SeededRandom } from '../random.ts';
import type { Receiver, VirtualTime } from '../time.ts';
import { AttachedDisk, type Device, type DiskOperation } from './attached-disk.ts';
import { type Pages, pageBytes } from './pages.ts';
import { damageReplica } from './replica-damage.ts';
import { apply, type Change, emptyFile, type StoredFile } from './stored-file.ts';

/** A page in which bits were flipped. */
interface Rot {
  readonly file: StoredFile;
  readonly offset: number;
  readonly bytes: Uint8Array;
  readonly before: Uint8Array;
}

/** What a loss of power does to the changes that were not synced: chance decides, or all are kept, or all are lost. */
type Fate = SeededRandom | 'keep' | 'lose';

/** A range of a file that is about to lose its content. */
export interface Erasure {
  readonly how: 'overwrites' | 'discards' | 'cuts off' | 'deletes';
  readonly file: string;
  readonly content: Pages;
  readonly offset: number;
  readonly length: number;
  /** What takes its place, if not zeros. */
  readonly bytes?: Uint8Array | undefined;
}

export interface DiskWatcher {
  /** Called for the daemon's changes only, and not for faults. */
  erasing?(erasure: Erasure): void;
  /** The daemon has written bytes to a file; they are not necessarily durable. */
  wrote(file: string, offset: number, bytes: Uint8Array): void;
}

export class VirtualDisk implements Device {
  readonly files = new Map<string, StoredFile>();
  /** The files of the device before this one. */
  #replaced: ReadonlyMap<string, StoredFile> = new Map();
  /** What was durable when the last image of this device was taken. */
  #image: ReadonlyMap<string, Pages> | null = null;
  /** The files that came with an image. Null: the device began empty. */
  #restored: ReadonlySet<StoredFile> | null = null;
  /** Writes that would take more bytes than this fail as `full`. */
  capacityBytes: number;
  /** Additional latency of each operation. */
  slowerByMs = 0;
  /** True time before which no sync ends: the device has much to write, or looks for another path. Other operations are
   * not held up, because the machine's memory serves them. */
  syncsAtMs = 0;
  /** No space is left, whatever the capacity. */
  isFull = false;
  /** False: the file system cannot tell where the holes of a file are, so copying a disk takes time even if it is
   * empty. */
  reportsHoles = true;
  /** Only reported: the files are the same either way. */
  encryption: Encryption = 'plain';
  /** The device is gone: every operation fails. */
  isFailed = false;
  /** A file of this device was damaged, or the device was restored from an image, at some time. */
  wasDamaged = false;
  readonly damagedFiles = new Set<string>();
  /** The device was taken out, and nothing is in its place. */
  isPulled = false;
  /** Probability that an operation fails. */
  errorChance = 0;
  /** Called for each operation; may return an error to let it fail. */
  fault: (operation: DiskOperation) => DiskError | null = () => null;
  latencyMs = ({ kind }: DiskOperation): number =>
    (kind === 'sync' ? 0.3 : 0.05) * (0.75 + this.#random.next() / 2);
  /** The number of completed writes that the device reports; null: it reports none. */
  endedWrites: number | null = null;
  /** Sectors of a guest's data are written whole or not at all, as guests may expect of a disk. All other files are
   * torn anywhere, which is harsher than any device. */
  hasAtomicSectors = true;
  /** Bytes written so far, over all files. */
  writtenBytes = 0;
  syncs = 0;
  watcher: DiskWatcher | null = null;
  readonly crc32: (bytes: Uint8Array) => number;
  readonly #time: VirtualTime;
  readonly #random: SeededRandom;
  #incarnation = 1;
  readonly doubts = new Set<string>();
  #run = 0;
  /** The size that each file was created with. A component that has grown has its first checksums where that ends. */
  readonly #firstSizes = new WeakMap<StoredFile, number>();
  /** Runs that have ended although their daemon lives on: what they still ask for fails. */
  readonly #ended = new Set<number>();
  #usedBytes = 0;
  #rotten: Rot[] = [];
  #bytesToPowerCut = Number.POSITIVE_INFINITY;

  constructor(
    time: VirtualTime,
    random: SeededRandom,
    capacityBytes: number,
    crc: (bytes: Uint8Array) => number = crc32,
  ) {
    this.#time = time;
    this.#random = random;
    this.capacityBytes = capacityBytes;
    this.crc32 = crc;
  }

  /** The disk as one run of the daemon sees it; the run before it gets no more callbacks. */
  attach(receiver: Receiver = { receive: (callback) => callback() }): LocalDisk {
    this.#run += 1;
    return new AttachedDisk(this, this.#run, receiver);
  }

  /** Like `attach`, for a daemon that outlives its use of the disk: after `close`, what it still asks for fails. */
  open(receiver: Receiver): { readonly disk: LocalDisk; close(): void } {
    const disk = this.attach(receiver);
    const run = this.#run;
    return { disk, close: () => this.#endRun(run) };
  }

  #endRun(run: number): void {
    this.#ended.add(run);
    if (run === this.#run) this.#run += 1;
  }

  /** Adds a file as if it had always been there. */
  put(name: string, bytes: Uint8Array): void {
    const file = emptyFile(name);
    file.content.write(0, bytes);
    file.durable.share(file.content, file.content.indices());
    this.files.set(name, file);
    this.#usedBytes += file.content.heldBytes;
  }

  /** Takes the device out while the machine runs; of the writes that were not synced, it holds what happened to reach
   * it. Its `incarnation` changes, so whoever opens it later knows that it was out, even if no daemon saw it. */
  pull(): void {
    this.#endRun(this.#run);
    this.#begunAnew();
    this.isPulled = true;
    this.#loseUnsynced(this.#random);
  }

  /** The daemon dies and the machine stays up: completed writes stay, and those in flight may be torn. */
  kill(fate: SeededRandom | 'keep' = this.#random): void {
    this.#run += 1;
    for (const [name, file] of this.files) {
      for (const change of file.changes) {
        if (change.state !== 'flying') continue;
        change.state = 'written';
        if (fate === 'keep') continue;
        if (change.kind === 'discard') change.length = fate.below(change.length + 1);
        if (change.kind !== 'write') continue;
        const kept = fate.below(change.bytes.length + 1);
        change.bytes = change.bytes.slice(0, this.#wholeSectors(name, change.offset, kept));
      }
      if (file.changes.length > 0) this.#replay(file, file.changes);
    }
  }

  /** Lets `bytes` more bytes be written and tears the write that exceeds them. After that nothing is carried out until
   * `cutPower`. */
  cutPowerAfter(bytes: number): void {
    this.#bytesToPowerCut = bytes;
  }

  /** The limit of `cutPowerAfter` has been reached. */
  get isOff(): boolean {
    return this.#bytesToPowerCut <= 0;
  }

  /** The power fails: each change that was not synced is lost, kept, or torn to pieces (a resize is never torn). */
  cutPower(fate: Fate = this.#random): void {
    this.#bytesToPowerCut = Number.POSITIVE_INFINITY;
    this.#run += 1;
    this.#begunAnew();
    this.#loseUnsynced(fate);
  }

  #loseUnsynced(fate: Fate): void {
    for (const [name, file] of this.files) {
      if (file.changes.length > 0) {
        this.#replay(
          file,
          file.changes.flatMap((change) => this.#survivorsOf(name, change, fate)),
        );
        file.changes = [];
      }
      file.durable.share(file.content, file.dirty);
      file.dirty.clear();
    }
  }

  takeImage(): void {
    this.#image = new Map([...this.files].map(([name, { durable }]) => [name, durable.copy()]));
  }

  /** See `damageReplica`. */
  damageReplica(damage: ReplicaDamage, all: readonly VirtualDisk[]): string | null {
    const sources = { image: this.#image, random: this.#random, all };
    return damageReplica(this, damage, sources);
  }

  /** What the last image has of a file. */
  imagedBytesOf(name: string): Uint8Array | undefined {
    const pages = this.#image?.get(name);
    return pages?.bytesAt(0, pages.sizeBytes);
  }

  /** Replaces everything on this device by the image that was taken of a disk. False: there is no image. */
  restore(of: VirtualDisk): boolean {
    const image = of.#image;
    if (image === null) return false;
    this.replace();
    for (const [name, pages] of image) {
      const file = { ...emptyFile(name), content: pages.copy(), durable: pages.copy() };
      this.files.set(name, file);
      this.#usedBytes += file.content.heldBytes;
    }
    this.#restored = new Set(this.files.values());
    this.wasDamaged = true;
    return true;
  }

  /** The device holds what an image held: an earlier state of itself, or another disk. */
  get isRestored(): boolean {
    return this.#restored !== null;
  }

  /** Replaces the device by an empty one. */
  replace(): void {
    this.#endRun(this.#run);
    this.#begunAnew();
    const written = [...this.files].filter(([name]) => this.has(name));
    this.#replaced = new Map([...(this.isRestored ? this.#replaced : []), ...written]);
    this.files.clear();
    this.#usedBytes = 0;
    this.#restored = null;
    this.isFailed = false;
    this.isPulled = false;
  }

  /** Flips bits in up to `count` random blocks of components' data at rest: data that is durable, with no newer write
   * on top of it. Blocks in which nothing was ever written are left alone. */
  corrupt(count: number): { readonly file: string; readonly offset: number }[] {
    const atRest = [...this.files].flatMap(([name, file]) => {
      if (!name.endsWith('.data')) return [];
      const last = this.#dataPages(name, file);
      const held = [...file.content.indices()].filter((page) => page < last);
      return held.filter((page) => !file.dirty.has(page)).map((page) => ({ name, file, page }));
    });
    const chosen: { readonly file: string; readonly offset: number }[] = [];
    while (chosen.length < count && atRest.length > 0) {
      const [block] = atRest.splice(this.#random.below(atRest.length), 1);
      if (block === undefined) break;
      const { name, file, page } = block;
      const offset = page * pageBytes;
      const bytes = file.content.bytesAt(offset, pageBytes);
      const before = bytes.slice();
      // Each piece of 16 bytes gets a flipped bit, so that a reader of only a part of the block finds one, too.
      for (let from = 0; from < pageBytes; from += 16) {
        const at = from + this.#random.below(16);
        bytes[at] = (bytes[at] as number) ^ (1 << this.#random.below(8));
      }
      file.content.write(offset, bytes);
      file.durable.share(file.content, [page]);
      this.#rotten.push({ file, offset, bytes, before });
      chosen.push({ file: name, offset });
    }
    return chosen;
  }

  /** The pages at the start of a component's file that hold data. Checksums follow them. */
  #dataPages(name: string, file: StoredFile): number {
    const head = this.files.get(name.replace(/data$/, 'head'))?.content;
    const text = new TextDecoder().decode(head?.bytesAt(0, 512));
    // The log of checksums stays where it was when the component grows.
    const sizes = [...text.matchAll(/"(?:sizeBytes|afterSizeBytes)":(\d+)/g)].map(
      ([, size]) => size,
    );
    const first = dataPages(this.#firstSizes.get(file) ?? file.content.sizeBytes);
    return Math.min(first, ...sizes.map((size) => Math.ceil(Number(size) / pageBytes)));
  }

  /** Reads up to a page of what would survive a loss of power; for a file of the device before this one, of what would
   * have survived. Where `corrupt` flipped bits, this returns the bytes from before. False: there is no such file, and
   * was none. */
  readDurable(name: string, offset: number, target: Uint8Array): boolean {
    const file = (this.has(name) ? this.files : this.#replaced).get(name);
    if (file === undefined) return false;
    file.durable.read(offset, target);
    const page = offset - (offset % pageBytes);
    for (const rot of this.#rotten) {
      if (rot.file !== file || rot.offset !== page) continue;
      const end = offset - page + target.length;
      const flipped = rot.bytes.subarray(offset - page, end);
      if (target.every((byte, index) => byte === flipped[index])) {
        target.set(rot.before.subarray(offset - page, end));
      }
    }
    return true;
  }

  /** Files that came with an image count as lost. Those made since do not: the image of a device's last state is no
   * older than anybody remembers, so the device is used again. */
  has(name: string): boolean {
    const file = this.files.get(name);
    return file !== undefined && this.#restored?.has(file) !== true;
  }

  /** The file was on the device before this one. */
  hasLost(name: string): boolean {
    return this.#replaced.has(name);
  }

  /** Whether any of the bits that `corrupt` flipped is still there, in what reads return or in what survives a loss of
   * power. */
  get isRotten(): boolean {
    const found = new Uint8Array(pageBytes);
    const files = new Set(this.files.values());
    this.#rotten = this.#rotten.filter(
      ({ file, offset, bytes }) =>
        files.has(file) &&
        [file.content, file.durable].some((image) => {
          image.read(offset, found);
          return found.every((byte, index) => byte === bytes[index]);
        }),
    );
    return this.#rotten.length > 0;
  }

  /** Flips the bits of one byte of a file, in what reads return and in what survives. */
  damage(name: string, offset: number, mask = 0xff): void {
    const { content, durable } = this.#existing(name);
    for (const image of [content, durable]) {
      if (offset >= image.sizeBytes) continue;
      image.write(
        offset,
        image.bytesAt(offset, 1).map((byte) => byte ^ mask),
      );
    }
  }

  /** Puts this in the place of a file, durably; null deletes it. A daemon that has the file open keeps the old one. */
  substitute(name: string, content: Pages | null): void {
    this.#usedBytes -= this.#existing(name).content.heldBytes;
    this.files.delete(name);
    this.damagedFiles.add(name);
    this.wasDamaged = true;
    if (content === null) return;
    this.files.set(name, { ...emptyFile(name), content: content.copy(), durable: content.copy() });
    this.#usedBytes += content.heldBytes;
  }

  /** A copy of what reads of the file return. */
  bytesOf(name: string): Uint8Array {
    const { content } = this.#existing(name);
    return content.bytesAt(0, content.sizeBytes);
  }

  #existing(name: string): StoredFile {
    const file = this.files.get(name);
    if (file === undefined) throw new Error(`there is no file ${name}`);
    return file;
  }

  /** Marks the point at which writes that were not synced may have been lost. */
  #begunAnew(): void {
    this.#incarnation += 1;
    this.doubts.clear();
  }

  get incarnation(): string {
    return `boot-${this.#incarnation}`;
  }

  /** Space that all files take; ranges that were never written, or were discarded, take none. */
  get usedBytes(): number {
    return this.#usedBytes;
  }

  /** Ends an operation after its latency. If its run is over by then, the operation fails where the daemon lives on
   * (see `open`), and is never answered otherwise. */
  perform(
    run: number,
    receiver: Receiver,
    operation: DiskOperation,
    done: (error: DiskError | null) => void,
  ): void {
    const isOver = this.#ended.has(run);
    if (!isOver && !this.isRun(run)) return;
    const { kind, file } = operation;
    if (kind === 'sync') this.syncs += 1;
    const latencyMs = this.latencyMs(operation);
    const awaitsDrive = kind === 'sync' || kind === 'writeBack';
    const stallMs = awaitsDrive ? Math.max(0, this.syncsAtMs - this.#time.now()) : 0;
    const error = this.isFailed || isOver ? gone(file) : this.#errorOf(operation);
    this.#time.after(
      latencyMs + this.slowerByMs + stallMs,
      () => {
        if (this.isRun(run)) done(error);
        else if (this.#ended.has(run)) done(error ?? gone(file));
      },
      receiver,
    );
  }

  #errorOf(operation: DiskOperation): DiskError | null {
    const fault = this.fault(operation);
    if (fault !== null || this.errorChance === 0) return fault;
    return this.#random.chance(this.errorChance)
      ? new DiskError('failed', `${operation.kind} of ${operation.file}: input/output error`)
      : null;
  }

  isRun(run: number): boolean {
    return run === this.#run && !this.isOff;
  }

  nextData(file: StoredFile, offset: number): number {
    return file.content.nextData(offset);
  }

  /** How many bytes of a write there is space for. */
  fitting(file: StoredFile, offset: number, length: number): number {
    const room = this.isFull ? 0 : Math.max(0, this.capacityBytes - this.#usedBytes);
    return file.content.fitting(offset, length, room);
  }

  /** Writes as many of the bytes as fit, and returns those. The bytes must not change afterwards. */
  admitWrite(file: StoredFile, name: string, offset: number, bytes: Uint8Array): Uint8Array {
    const admitted = Math.min(this.fitting(file, offset, bytes.length), this.#bytesToPowerCut);
    this.#bytesToPowerCut -= admitted;
    this.writtenBytes += admitted;
    const before = file.content.heldBytes;
    const taken = admitted === bytes.length ? bytes : bytes.subarray(0, admitted);
    this.#erasing('overwrites', file, offset, admitted, taken);
    file.content.write(offset, taken, file.dirty);
    this.#usedBytes += file.content.heldBytes - before;
    this.watcher?.wrote(name, offset, taken);
    return taken;
  }

  discarded(file: StoredFile, offset: number, length: number): void {
    const before = file.content.heldBytes;
    this.#erasing('discards', file, offset, length);
    file.content.discard(offset, length, file.dirty);
    this.#usedBytes += file.content.heldBytes - before;
  }

  /** False if there is no space. A file grows sparse, which takes none by itself. */
  admitResize(file: StoredFile, sizeBytes: number): boolean {
    if (file.content.sizeBytes === 0) this.#firstSizes.set(file, sizeBytes);
    if (sizeBytes > file.content.sizeBytes && this.isFull) return false;
    const before = file.content.heldBytes;
    this.#erasing('cuts off', file, sizeBytes, Infinity);
    file.content.resize(sizeBytes, file.dirty);
    this.#usedBytes += file.content.heldBytes - before;
    return true;
  }

  #erasing(
    how: Erasure['how'],
    stored: StoredFile,
    offset: number,
    length: number,
    bytes?: Uint8Array,
  ): void {
    const { name: file, content } = stored;
    if (this.files.get(file) === stored)
      this.watcher?.erasing?.({ how, file, content, offset, length, bytes });
  }

  removed(file: StoredFile): void {
    this.#erasing('deletes', file, 0, Infinity);
    this.#usedBytes -= file.content.heldBytes;
  }

  dropDoomed(file: StoredFile): void {
    file.changes = file.changes.filter((change) => change.state !== 'doomed');
    this.#replay(file, file.changes);
  }

  #replay(file: StoredFile, changes: readonly Change[]): void {
    this.#usedBytes -= file.content.heldBytes;
    file.content = file.durable.copy();
    for (const change of changes) apply(file.content, change, file.dirty);
    this.#usedBytes += file.content.heldBytes;
  }

  #survivorsOf(name: string, change: Change, fate: Fate): Change[] {
    if (change.state === 'doomed' || fate === 'lose') return [];
    if (fate === 'keep') return [change];
    const dice = fate.next();
    if (dice < 0.35) return [];
    return dice < 0.7 || change.kind === 'resize' ? [change] : this.#tear(name, change, fate);
  }

  #tear(name: string, change: Exclude<Change, { kind: 'resize' }>, random: SeededRandom): Change[] {
    const pieces: Change[] = [];
    if (change.kind === 'discard') {
      const end = change.offset + change.length;
      for (let offset = change.offset; offset < end;) {
        const drawn = random.pick([512, 4096, Math.ceil(change.length / 4)]);
        const length = Math.min(end - offset, this.#wholeSectors(name, offset, drawn));
        if (random.chance(0.5)) pieces.push({ ...change, offset, length });
        offset += length;
      }
      return pieces;
    }
    for (let from = 0; from < change.bytes.length;) {
      const drawn = this.#wholeSectors(name, change.offset + from, random.pick([1, 7, 512, 4096]));
      const length = Math.min(change.bytes.length - from, Math.max(drawn, 1));
      const bytes = change.bytes.subarray(from, from + length);
      if (random.chance(0.5)) pieces.push({ ...change, offset: change.offset + from, bytes });
      from += length;
    }
    return pieces;
  }

  /** Returns `length`, extended to the end of a sector where sectors are atomic. */
  #wholeSectors(name: string, offset: number, length: number): number {
    if (!this.hasAtomicSectors || !name.endsWith('.data')) return length;
    return Math.ceil((offset + length) / sectorBytes) * sectorBytes - offset;
  }
}

function gone(file: string): DiskError {
  return new DiskError('failed', `${file}: the device does not answer`);
}

const sectorBytes = 512;

/** Number of pages in a component's file that hold data. Their table of checksums follows them, with one page for
 * 1024. */
function dataPages(fileBytes: number): number {
  const pages = fileBytes / pageBytes;
  return pages - Math.ceil(pages / 1025);
}
