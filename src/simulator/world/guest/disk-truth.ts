// The oracle for reads of one VM's disks, based on what was acknowledged to the guest. An acknowledged write must be
// readable until the guest exits, and a flushed one forever. An unflushed write may be present, whole or in some
// sectors, until the next boot has read the block. Whatever that boot reads must then stay forever too.
//
// Each sector carries the serial number of its write, which tells whose data a read returned.

import { isAllZero } from '../../../storage/block/zero-runs.ts';
import { allocateFromSlab } from '../slab.ts';

export const blockBytes = 4096;
export const sectorBytes = 512;

/** Written at the beginning of each sector by a guest. */
export interface Stamp {
  readonly vm: number;
  readonly disk: number;
  readonly block: number;
  readonly serial: number;
  readonly epoch: number;
}

const magic = 0x48465354;
const stampBytes = 24;

export function stampBlock(stamp: Stamp): Uint8Array {
  const block = allocateFromSlab(blockBytes);
  const view = new DataView(block.buffer, block.byteOffset);
  for (let at = 0; at < blockBytes; at += sectorBytes) {
    view.setUint32(at, magic);
    view.setUint32(at + 4, stamp.vm);
    view.setUint32(at + 8, stamp.disk);
    view.setUint32(at + 12, stamp.block);
    view.setUint32(at + 16, stamp.serial);
    view.setUint32(at + 20, stamp.epoch);
  }
  return block;
}

/** The stamp of the sector that begins there, or null. */
export function stampAt(bytes: Uint8Array, at: number): Stamp | null {
  if (bytes.length - at < stampBytes) return null;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  if (view.getUint32(at) !== magic) return null;
  return {
    vm: view.getUint32(at + 4),
    disk: view.getUint32(at + 8),
    block: view.getUint32(at + 12),
    serial: view.getUint32(at + 16),
    epoch: view.getUint32(at + 20),
  };
}

interface Version {
  readonly serial: number;
  readonly boot: number;
  isAcknowledged: boolean;
  isFlushed: boolean;
}

interface Block {
  /** Oldest first. A flush drops the versions that are older than the flushed one. */
  versions: Version[];
}

export interface WriteToken {
  readonly block: Block;
  readonly version: Version;
}

export interface CopiedBlock {
  readonly disk: number;
  readonly block: number;
  readonly bytes: Uint8Array;
}

/** A disk was added, removed or replaced by an empty one, under the lock of this epoch. */
interface Renewal {
  readonly epoch: number;
  readonly sizeBytes: number;
}

export class DiskTruth {
  /** Number of the VM in the world; part of each stamp. A restored VM has that of its original. */
  vm: number;
  #serial = 0;
  #boots = 0;
  #bootedAtEpoch = 0;
  /** The boot that may continue. Only a revert to a snapshot with memory makes that an earlier one. */
  #boot = 0;
  /** The last round that the guest of this boot has begun. */
  #round = 0;
  readonly #blocks = new Map<string, Block>();
  readonly #renewals = new Map<number, Renewal>();
  /** By the id of a snapshot, the oldest first. */
  readonly #snapshots = new Map<number, { readonly epoch: number; blocks: Map<string, Block> }>();
  /** Where the guest was at the instant of each snapshot. */
  readonly #instants = new Map<number, readonly [boot: number, round: number]>();
  #revertedAtEpoch = 0;
  #setAside = new Map<string, Block>();
  /** By the id of an item of the recycle bin. */
  readonly #binned = new Map<string, Map<string, Block>>();
  /** `DISK/FORMER`: the disk has come back from the recycle bin under another number, and its old stamps name the former. */
  readonly #formerNumbers = new Set<string>();
  /** What a copy may show, from the first request for one on. */
  #copyInstants: Map<string, Block>[] | null = null;
  #mayHaveCopiedDisk = false;

  constructor(vm: number) {
    this.vm = vm;
  }

  /** The guest boots again: what it had not flushed may be gone. Returns the number of the boot. A guest that was
   * frozen before its first instruction may get that far when a later epoch has booted, and is a former boot at once. */
  booted(epoch = this.#bootedAtEpoch): number {
    if (epoch < this.#bootedAtEpoch) return -1;
    this.#bootedAtEpoch = epoch;
    this.#boots += 1;
    this.#boot = this.#boots;
    this.#round = 0;
    for (const block of this.#blocks.values()) {
      for (const version of block.versions) version.isAcknowledged = version.isFlushed;
    }
    return this.#boot;
  }

  /** The disks begin with these blocks of a backup. */
  restoredFrom(original: DiskTruth, blocks: readonly CopiedBlock[]): void {
    this.vm = original.vm;
    this.#serial = original.#serial;
    this.#mayHaveCopiedDisk = original.#mayHaveCopiedDisk;
    for (const { disk, block, bytes } of blocks) {
      // A torn block has several.
      const serials = new Set<number>();
      for (let at = 0; at < blockBytes; at += sectorBytes)
        serials.add(this.#ownStampAt(disk, bytes, at)?.serial ?? 0);
      this.#block(disk, block).versions = [...serials]
        .sort((a, b) => a - b)
        .map((serial, index) => ({
          serial,
          boot: 0,
          isAcknowledged: index === 0,
          isFlushed: index === 0,
        }));
    }
  }

  /** The VM may get a copy of a `disk0` as a further disk. What that disk had then counts as never written. */
  expectCopiedDisk(): void {
    this.#mayHaveCopiedDisk = true;
  }

  /** A live restore is about to replace the disks. */
  setAside(): void {
    this.#setAside = copyOf(this.#blocks, false);
  }

  /** These disks are those of `setAside` again. */
  takeBack(disks: readonly number[]): void {
    for (const [key, block] of this.#setAside)
      if (disks.some((disk) => key.startsWith(`${disk}/`))) this.#blocks.set(key, block);
  }

  binned(item: string): void {
    this.#binned.set(item, copyOf(this.#blocks, false));
  }

  /** What the disk `former` had when it went into the recycle bin is now that of `disk`. */
  returned(item: string, former: number, disk: number): void {
    for (const key of this.#blocks.keys()) if (key.startsWith(`${disk}/`)) this.#blocks.delete(key);
    for (const [key, block] of copyOf(this.#binned.get(item) ?? new Map(), false)) {
      if (!key.startsWith(`${former}/`)) continue;
      for (const version of block.versions) version.isAcknowledged = version.isFlushed;
      this.#blocks.set(`${disk}${key.slice(key.indexOf('/'))}`, block);
    }
    const earlier = [...this.#formerNumbers].filter((one) => one.startsWith(`${former}/`));
    for (const one of [`/${former}`, ...earlier])
      this.#formerNumbers.add(`${disk}${one.slice(one.indexOf('/'))}`);
  }

  /** A restore or a revert was undone, so no saved memory fits the disks. */
  exchanged(epoch: number): void {
    this.#revertedAtEpoch = epoch;
    this.#round = Number.POSITIVE_INFINITY;
  }

  /** Zeros may take the place of the backup's block, but not of what a guest has written since. */
  givenUp(disk: number, block: number): void {
    const { versions } = this.#block(disk, block);
    for (const version of versions.filter(({ boot }) => boot === 0)) {
      version.isAcknowledged = false;
      version.isFlushed = false;
    }
    versions.unshift({ serial: 0, boot: 0, isAcknowledged: true, isFlushed: true });
  }

  renew(disk: number, renewal: Renewal): void {
    this.#renewals.set(disk, renewal);
    for (const key of this.#blocks.keys()) if (key.startsWith(`${disk}/`)) this.#blocks.delete(key);
  }

  renewal(disk: number): Renewal | undefined {
    return this.#renewals.get(disk);
  }

  /** Writers of earlier epochs have used other content than the disk has now. */
  replacedAtEpoch(disk: number): number {
    return Math.max(this.#revertedAtEpoch, this.#renewals.get(disk)?.epoch ?? 0);
  }

  /** The blocks of the disk that were ever read or written. */
  usedBlocks(disk: number): number[] {
    const keys = [...this.#blocks.keys()].filter((key) => key.startsWith(`${disk}/`));
    return keys.map((key) => Number(key.slice(key.indexOf('/') + 1)));
  }

  /** The blocks to which a write was flushed. */
  flushedBlocks(): (readonly [disk: number, block: number])[] {
    return [...this.#blocks]
      .filter(([, { versions }]) => (versions.findLast((one) => one.isFlushed)?.serial ?? 0) > 0)
      .map(([key]) => key.split('/').map(Number) as [number, number]);
  }

  /** If the VM is off, the snapshot has what its next boot could read. */
  snapshotBegun(id: number, epoch: number): void {
    if (this.#snapshots.has(id)) return; // it has come back from the recycle bin
    this.#snapshots.set(id, { epoch, blocks: copyOf(this.#blocks, false) });
  }

  /** The instant of a running guest's snapshot: it has every acknowledged write. */
  snapshotTaken(epoch: number): void {
    const [id = 0, newest] = [...this.#snapshots].at(-1) ?? [];
    if (newest?.epoch !== epoch) return;
    newest.blocks = copyOf(this.#blocks, true);
    this.#instants.set(id, [this.#boot, this.#round]);
  }

  /** After a revert, only the memory of that snapshot fits the disks; none does if it has no memory. */
  memoryReverted(id: number, hasMemory: boolean): void {
    const instant = hasMemory ? this.#instants.get(id) : undefined;
    if (instant === undefined) this.#round = Number.POSITIVE_INFINITY;
    else [this.#boot, this.#round] = instant;
  }

  reverted(id: number, disks: readonly number[], epoch: number): void {
    const isCovered = (key: string) => disks.some((disk) => key.startsWith(`${disk}/`));
    for (const key of this.#blocks.keys()) if (isCovered(key)) this.#blocks.delete(key);
    for (const [key, block] of copyOf(this.#snapshots.get(id)?.blocks ?? new Map(), false)) {
      if (isCovered(key)) this.#blocks.set(key, block);
    }
    this.#revertedAtEpoch = epoch;
  }

  /** A copy may show the disks as they are now. That of a guest which `isHeld` has every acknowledged write. */
  noteInstant(isHeld: boolean): void {
    this.#copyInstants?.push(copyOf(this.#blocks, isHeld));
  }

  /** Call it when a copy is requested. The result says why the copy is no instant since then, or returns null. */
  expectCopy(): (copy: readonly CopiedBlock[]) => string | null {
    const instants = (this.#copyInstants ??= []);
    const first = instants.length;
    this.noteInstant(false);
    return (copy) => {
      const [closest = []] = instants
        .slice(first)
        .map((blocks) => {
          const reader = new DiskTruth(this.vm);
          for (const [key, block] of copyOf(blocks, false)) reader.#blocks.set(key, block);
          reader.#mayHaveCopiedDisk = this.#mayHaveCopiedDisk;
          reader.booted();
          return copy.flatMap(({ disk, block, bytes }) => reader.check(disk, block, bytes) ?? []);
        })
        .sort((a, b) => a.length - b.length);
      return closest[0] ?? null;
    };
  }

  beganRound(boot: number, round: number): void {
    if (boot === this.#boot) this.#round = Math.max(this.#round, round);
  }

  /** What is wrong with a guest that continues after this round, or null: no instance may have got further. */
  staleness(boot: number, round: number): string | null {
    if (boot === this.#boot && round === this.#round) return null;
    return `it continued from stale memory: round ${round} of boot ${boot}, after round ${this.#round} of boot ${this.#boot}`;
  }

  nextSerial(): number {
    this.#serial += 1;
    return this.#serial;
  }

  write(disk: number, block: number, serial: number): WriteToken {
    const entry = this.#block(disk, block);
    const version = { serial, boot: this.#boot, isAcknowledged: false, isFlushed: false };
    entry.versions.push(version);
    return { block: entry, version };
  }

  /** `isDurable`: it was a write through (FUA). An answer to an earlier boot of the guest is ignored. */
  acknowledged(token: WriteToken, isDurable: boolean, boot: number): void {
    if (boot !== this.#boot) return;
    token.version.isAcknowledged = true;
    if (isDurable) this.flushed([token], boot);
  }

  flushed(tokens: readonly WriteToken[], boot: number): void {
    if (boot !== this.#boot) return;
    for (const { block, version } of tokens) {
      version.isFlushed = true;
      const index = block.versions.indexOf(version);
      if (index > 0) block.versions.splice(0, index);
    }
  }

  /** Returns whether the read's reply can be checked when it arrives. It cannot if a later boot has begun meanwhile: a
   * frozen guest receives a reply that was right before its successor wrote. A read that a former boot begins is checked. */
  beginRead(boot: number): () => boolean {
    const wasCurrent = boot === this.#boot;
    return () => !wasCurrent || boot === this.#boot;
  }

  /** The number of the block whose current content these bytes are: each sector is intact, and of the block's last flushed
   * write or a later one. Null also if no write to the block was flushed. */
  currentBlockIn(bytes: Uint8Array): number | null {
    const first = stampAt(bytes, 0);
    if (first === null) return null;
    const { disk, block } = first;
    const versions = this.#blocks.get(`${disk}/${block}`)?.versions ?? [];
    const from = versions.findLastIndex((version) => version.isFlushed);
    if ((versions[from]?.serial ?? 0) === 0) return null;
    for (let at = 0; at < blockBytes; at += sectorBytes) {
      const stamp = stampAt(bytes, at);
      if (stamp === null || !isAllZero(bytes, at + stampBytes, sectorBytes - stampBytes))
        return null;
      if (stamp.serial === first.serial && stamp.epoch !== first.epoch) return null;
      if (this.#problem(stamp, disk, block, versions, from, stamp.serial) !== null) return null;
    }
    return block;
  }

  /** What is wrong with what a read of one block returned, or null. */
  check(disk: number, block: number, bytes: Uint8Array): string | null {
    const entry = this.#block(disk, block);
    const { versions } = entry;
    const from = Math.max(
      0,
      versions.findLastIndex((version) => version.isAcknowledged),
    );
    const seen = new Set<number>();
    for (let at = 0; at < blockBytes; at += sectorBytes) {
      const stamp = this.#ownStampAt(disk, bytes, at);
      const serial = stamp?.serial ?? 0;
      const problem = this.#problem(stamp, disk, block, versions, from, serial);
      if (problem !== null)
        return `disk${disk} block ${block} sector ${at / sectorBytes}: ${problem}`;
      seen.add(serial);
    }
    // What was read once must stay. Newer writes of earlier boots, which this read does not show, must never reappear.
    const [serial] = seen;
    const read = versions.find((version) => version.serial === serial);
    if (seen.size === 1 && read !== undefined) {
      read.isAcknowledged = true;
      if (read.boot !== this.#boot) read.isFlushed = true;
      entry.versions = versions.filter(
        (version) =>
          version.isFlushed || version.serial <= read.serial || version.boot === this.#boot,
      );
    }
    return null;
  }

  #ownStampAt(disk: number, bytes: Uint8Array, at: number): Stamp | null {
    const stamp = stampAt(bytes, at);
    return this.#mayHaveCopiedDisk && disk > 0 && stamp?.disk === 0 ? null : stamp;
  }

  #problem(
    stamp: Stamp | null,
    disk: number,
    block: number,
    versions: readonly Version[],
    from: number,
    serial: number,
  ): string | null {
    const isOwn = stamp?.disk === disk || this.#formerNumbers.has(`${disk}/${stamp?.disk}`);
    if (stamp !== null && (stamp.vm !== this.vm || !isOwn || stamp.block !== block)) {
      return `holds what VM ${stamp.vm} wrote to disk${stamp.disk} block ${stamp.block}`;
    }
    const index = versions.findIndex((version) => version.serial === serial);
    if (index >= from) return null;
    const known = versions[from] as Version;
    const kind = known.isFlushed ? 'flushed' : 'acknowledged';
    return `holds write ${serial}, and write ${known.serial} was ${kind}`;
  }

  #block(disk: number, block: number): Block {
    return this.#blocks.getOrInsertComputed(`${disk}/${block}`, () => ({
      versions: [{ serial: 0, boot: 0, isAcknowledged: true, isFlushed: true }],
    }));
  }
}

function copyOf(blocks: ReadonlyMap<string, Block>, flushes: boolean): Map<string, Block> {
  const copy = (version: Version): Version => ({
    ...version,
    isFlushed: version.isFlushed || (flushes && version.isAcknowledged),
  });
  return new Map([...blocks].map(([key, { versions }]) => [key, { versions: versions.map(copy) }]));
}
