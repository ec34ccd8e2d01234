// The write-intent records of one component. As in Linux md, a region is *marked* durably before the data of a write to
// it, and stays so until every component of the layout holds that data durably. So the marks always cover where
// replicas may differ. Two things narrow a mark down:
//
// - its *pieces*: the parts of the region that were written since it was marked;
// - whether it is *active*. A region stops being so when the writer has flushed it on all in-sync replicas. Its mark
//   then only says that a replica outside the in-sync set lacks it.
//
// Both are exact in memory. The device has them only for regions that are not being written (`piece-log.ts`), so they
// cost a write no further sync. docs/internals/protocols/disk.md, "The write-intent bitmap".

import { limits } from '../../../model/limits.ts';
import type { DiskFile, Done } from '../../../ports/disk.ts';
import { PieceMap, piecesOf } from '../../block/piece-map.ts';
import { RegionSet } from '../../block/region-set.ts';
import { ActivityLog } from './activity-log.ts';
import type { BitmapFormat, StoredBitmap } from './bitmap-format.ts';
import { BitmapPages } from './bitmap-pages.ts';
import { PageWriter } from './page-writer.ts';
import { type Entry, PieceLog } from './piece-log.ts';

const minBusyRegions = 128;
/** In the writer's messages, which come once a second. */
const maxVouchesPutOff = { whileHeld: 4, whileScattered: 30 };
/** Writes are *scattered* if they change so many pages of the summary, each of which stands for 4 GiB. */
const scattered = { pages: 16, regionsPerPage: 4096 };
/** The most cleared marks that such writes leave on the device: 16 GiB. */
const maxUnvouched = 16_384;

export class WriteIntent {
  /** Resolves when the header vouches for all checksums that are logged by now. Null: nothing needs that. */
  vouch: (() => Promise<void>) | null = null;
  /** Another replica is in sync. The last one vouches sooner, because nothing else shows that its log has become shorter. */
  isMirrored = false;
  readonly #file: DiskFile;
  readonly #marked: RegionSet;
  /** The marked regions in which the in-sync replicas may differ. */
  readonly #active: RegionSet;
  /** The marked regions whose data and checksums are durable here. Only they have entries in the piece log. */
  readonly #synced = new RegionSet();
  readonly #pieces = new PieceMap();
  readonly #activity: ActivityLog;
  readonly #bitmap: BitmapPages;
  readonly #log: PieceLog;
  /** Regions that stay marked and active on the device until the header vouches for their checksums: those that the
   * running call of `vouch` covers, and those that wait for the next. */
  #beingVouched: RegionSet | null = null;
  #unvouched = new RegionSet();
  /** See `pin`. */
  #pinned = new RegionSet();
  readonly #writer: PageWriter;
  #vouchesPutOff = 0;
  #isClosed = false;

  /** `defer`: see `PageWriter`. */
  constructor(
    file: DiskFile,
    format: BitmapFormat,
    stored: StoredBitmap,
    defer: (then: () => void) => void = (then) => then(),
  ) {
    const { bits } = stored;
    this.#file = file;
    this.#log = new PieceLog(format.owner);
    this.#marked = new RegionSet(bits);
    this.#active = this.#marked.copy();
    this.#activity = new ActivityLog(8 * (bits.length - 1));
    this.#bitmap = new BitmapPages(format, stored);
    const takeWrites = () => [
      ...this.#bitmap.takeWrites(this.#marked, this.#kept()),
      ...this.#log.takeWrites((first, end) => this.#entries(first, end)),
    ];
    this.#writer = new PageWriter(file, takeWrites, defer);
  }

  /** Reads the piece log. Call this before anything else, if the file has one. */
  load(): Promise<void> {
    return this.#log.load(this.#file, ({ region, pieces, isEqual }) => {
      if (!this.#marked.has(region)) return;
      this.#synced.add(region);
      this.#pieces.set(region, pieces);
      if (isEqual) this.#active.delete(region);
    });
  }

  /** Calls back when a crash would leave this range marked and active; at once if it would. */
  set(offset: number, length: number, done: Done): void {
    this.note(offset, length);
    if (this.isSet(offset, length)) return done(null);
    const [first, last] = [regionAt(offset), regionAt(offset + length - 1)];
    this.#store(
      Array.from({ length: last - first + 1 }, (_, index) => first + index),
      done,
    );
  }

  /** Whether a crash would leave this range marked and active. */
  isSet(offset: number, length: number): boolean {
    const last = regionAt(offset + length - 1);
    for (let region = regionAt(offset); region <= last; region += 1)
      if (!this.#isCovered(region)) return false;
    return true;
  }

  /** Marks the range in memory alone, for a write that the ring has. */
  note(offset: number, length: number): void {
    const last = regionAt(offset + length - 1);
    for (let region = regionAt(offset); region <= last; region += 1) {
      const before = this.#marked.has(region) ? this.#pieces.get(region) : 0;
      const pieces = before | piecesOf(region, offset, length);
      if (pieces !== before) this.#pieces.set(region, pieces);
      this.#activity.wrote(region, this.#active.has(region), length);
      this.#marked.add(region);
      this.#active.add(region);
      this.#synced.delete(region);
    }
  }

  /** Calls back when a crash would leave these regions marked and active. That lasts until `unpin`, whatever the writer clears. */
  pin(regions: RegionSet, done: Done): void {
    this.#pinned = regions;
    this.#store([...regions], done);
  }

  /** The checksums of the pinned regions are logged. */
  unpin(): void {
    this.#unvouched.addAll(this.#pinned.without(this.#active));
    this.#pinned = new RegionSet();
    // The writer of a busy disk sends another message soon.
    const isDue = this.#unvouched.size > 0 && this.#active.size < minBusyRegions;
    if (isDue && this.vouch !== null && this.#beingVouched === null) this.#awaitVouch(this.vouch);
  }

  #store(regions: readonly number[], done: Done): void {
    for (const region of regions) {
      if (!this.#bitmap.isDurable(region)) this.#bitmap.change(region);
      if (this.#log.mayHave(region)) this.#log.revoke(region);
    }
    // The error may be that of a page which this write does not need.
    const isStored = (): boolean => regions.every((region) => this.#isCovered(region));
    this.#writer.commit((error) => done(error && isStored() ? null : error));
  }

  /** Every component of the layout has these regions durably. A mark that stays does no harm, so nobody waits. */
  clear(regions: RegionSet): void {
    const cleared = this.#marked.deleteAll(regions);
    this.#active.deleteAll(cleared);
    this.#synced.deleteAll(cleared);
    this.#pieces.forget(cleared);
    this.#age(cleared);
  }

  /** Every in-sync replica has these regions durably. */
  markEqual(regions: RegionSet): void {
    const equal = this.#active.deleteAll(regions);
    this.#synced.addAll(equal);
    this.#age(equal);
  }

  /** Stores all that is known, before the component is closed. `synced`: see `unsynced`. The header must
   * have vouched for all checksums. */
  save(synced: RegionSet): Promise<void> {
    this.#synced.addAll(synced);
    this.#log.add(synced);
    const held = this.#activity.releaseAll();
    const kept = this.#kept().flatMap((set) => (set === this.#pinned ? [] : set.deleteAll(set)));
    for (const regions of [held, ...kept]) this.#release(regions);
    return new Promise((resolve) => this.#writeBack(resolve));
  }

  /** For a new file: these marks say only that replicas may differ. */
  assumeSynced(regions: RegionSet): void {
    this.#synced.addAll(regions);
  }

  /** Nothing has been written for a while. After a crash, rot in a held region could not be told from a torn write. */
  releaseHeld(): void {
    this.#release(this.#activity.releaseAll());
    this.#writeBack(() => {});
  }

  get isHolding(): boolean {
    return this.#activity.isHolding;
  }

  /** Resolves when no page is being written, and none will be. */
  close(): Promise<void> {
    this.#isClosed = true;
    return new Promise((resolve) => this.#writer.idle(resolve));
  }

  /** See `BitmapPages.sequence`. */
  get sequence(): number {
    return this.#bitmap.sequence;
  }

  get isIdle(): boolean {
    return this.#active.size === 0;
  }

  /** The piece log, for a new file of this format. */
  encodePieces({ owner }: BitmapFormat): { offset: number; bytes: Uint8Array }[] {
    return new PieceLog(owner).encodeAll(this.#synced, (first, end) => this.#entries(first, end));
  }

  marked(): RegionSet {
    return this.#marked.copy();
  }

  active(): RegionSet {
    return this.#active.copy();
  }

  /** The regions whose data or checksums may not be durable. */
  unsynced(): RegionSet {
    return this.#marked.without(this.#synced);
  }

  /** The pieces of so many regions from `first` on. 0: the region is not marked. */
  pieces(first: number, count: number): Uint16Array {
    const masks = new Uint16Array(count);
    for (const region of this.#marked.within(first, first + count))
      masks[region - first] = this.#pieces.get(region);
    return masks;
  }

  #isCovered(region: number): boolean {
    return this.#bitmap.isDurable(region) && !this.#log.mayHave(region);
  }

  /** The regions that stay marked and active on the device. */
  #kept(): RegionSet[] {
    const kept = [...this.#activity.all, this.#unvouched, this.#pinned];
    return this.#beingVouched === null ? kept : [...kept, this.#beingVouched];
  }

  /** `settled`: the regions that have just been cleared or called equal. */
  #age(settled: RegionSet): void {
    if (this.vouch === null) this.#release(settled);
    else this.#unvouched.addAll(settled);
    const released = this.#activity.age(this.#active);
    const hasReleased = released.size > 0;
    this.#release(released);
    if (this.vouch === null) this.#writeBack(() => {});
    else if (!hasReleased && this.#mayPutOffVouch()) this.#vouchesPutOff += 1;
    else if (this.#beingVouched === null) this.#awaitVouch(this.vouch);
  }

  /** Vouching takes several syncs, and a page for each 4 GiB that were written to. It frees hardly any mark while a busy
   * guest writes to held regions, and costs a page for every few writes while it scatters them. */
  #mayPutOffVouch(): boolean {
    if (this.#active.size < minBusyRegions) return false;
    const freed = this.#activity.all.reduce((rest, held) => rest.without(held), this.#unvouched);
    if (freed.size < this.#unvouched.size / 8)
      return this.#vouchesPutOff < maxVouchesPutOff.whileHeld;
    const isScattered = [...freed.pages(scattered.regionsPerPage)].length >= scattered.pages;
    const isBounded =
      this.#vouchesPutOff < maxVouchesPutOff.whileScattered && freed.size < maxUnvouched;
    return this.isMirrored && isScattered && isBounded;
  }

  #awaitVouch(vouch: () => Promise<void>): void {
    const regions = this.#unvouched;
    this.#vouchesPutOff = 0;
    this.#beingVouched = regions;
    this.#unvouched = new RegionSet();
    const vouched = (): void => {
      this.#beingVouched = null;
      if (this.#isClosed) return;
      this.#release(regions);
      this.#writeBack(() => {});
      if (this.#unvouched.size > 0 && !this.#mayPutOffVouch()) this.#awaitVouch(vouch);
    };
    vouch().then(vouched, () => {
      this.#beingVouched = null;
      this.#unvouched.addAll(regions);
    });
  }

  #writeBack(done: () => void): void {
    this.#writer.commit((error) =>
      error === null && this.#log.hasBacklog && !this.#isClosed ? this.#writeBack(done) : done(),
    );
  }

  /** Brings the device up to date for those of the regions that nothing keeps as they are. */
  #release(regions: RegionSet): void {
    if (regions.size === 0) return;
    for (const kept of this.#kept()) regions.deleteAll(kept);
    this.#bitmap.changeAll(regions.without(this.#marked));
    this.#log.add(regions.deleteAll(this.#synced));
  }

  #entries(first: number, end: number): Entry[] {
    const entries: Entry[] = [];
    const kept = this.#kept();
    for (const region of this.#synced.within(first, end)) {
      if (kept.some((regions) => regions.has(region))) continue;
      entries.push({
        region,
        pieces: this.#pieces.get(region),
        isEqual: !this.#active.has(region),
      });
    }
    return entries;
  }
}

const regionAt = (offset: number): number => Math.floor(offset / limits.regionBytes);
