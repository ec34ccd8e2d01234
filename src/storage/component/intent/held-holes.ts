// The holes of a component whose write-intent bits are set in advance, so that their first writes need no sync. While a
// guest writes to many blank regions, all holes in the *zones* around them are held. After a crash a hole costs one
// query, however long it is. docs/internals/protocols/disk.md, "The activity log".

import { limits } from '../../../model/limits.ts';

import type { DiskFile } from '../../../ports/disk.ts';
import { RegionSet } from '../../block/region-set.ts';

/** 32 GiB. */
const regionsPerZone = 32_768;
/** Bounds the bitmaps that are exchanged after a crash. */
const maxZones = 128;
/** Fewer first writes between two of the writer's messages are not worth a zone. */
const minFirstWrites = 16;
/** The most seeks in one search of a zone, and the most regions of dense data between two of them. */
const maxSeeks = 512;
const maxStride = 256;

export class HeldHoles {
  readonly held = new RegionSet();
  /** The queries and copies that the held regions would take after a crash. */
  cost = 0;
  /** Only while another replica is in sync: mending the last one gives up all that its device has marked. */
  isAllowed = false;
  /** The regions that are known to be holes, or lone. */
  readonly #known = new RegionSet();
  /** Former holes that have had one small write. They stay held, because a gap would cost a query too. */
  readonly #lone = new RegionSet();
  /** The held zones. `isUsed`: in this period. */
  readonly #zones = new Map<number, { cost: number; isUsed: boolean }>();
  /** A zone is searched once in a period. */
  readonly #searched = new Set<number>();
  readonly #regions: number;
  readonly #room: () => number;
  #firstWrites = 0;

  /** `room`: by how much the cost may still grow. */
  constructor(regions: number, room: () => number) {
    this.#regions = regions;
    this.#room = room;
  }

  /** Call this for each write, which also marks the region. */
  wrote(region: number, length: number): void {
    if (!this.#known.has(region)) return;
    const wasLone = this.#lone.delete(region);
    const isLone = isSmall(length) && !wasLone;
    if (isLone) this.#lone.add(region);
    else this.#known.delete(region);
    const zone = this.#zones.get(zoneOf(region));
    if (zone === undefined || !this.held.has(region)) return;
    if (!isLone) this.held.delete(region);
    const newRuns = Number(this.held.has(region - 1)) + Number(this.held.has(region + 1)) - 1;
    const change = isLone ? 1 : newRuns - Number(wasLone);
    zone.isUsed = true;
    zone.cost += change;
    this.cost += change;
  }

  /** A blank region of this file gets data. */
  wroteFirst(region: number, length: number, data: DiskFile): void {
    const zone = zoneOf(region);
    if (isSmall(length)) for (const regions of [this.#known, this.#lone]) regions.add(region);
    this.#firstWrites += 1;
    if (!this.isAllowed || this.#firstWrites < minFirstWrites || this.held.has(region)) return;
    if (this.#searched.has(zone) || this.#searched.size >= maxZones) return;
    this.#searched.add(zone);
    void this.#search(zone, data).then(() => this.#hold(zone));
  }

  /** Call this for each of the writer's messages. Returns the regions that are no longer held. */
  age(isEndOfPeriod: boolean): RegionSet {
    this.#firstWrites = 0;
    const released = new RegionSet();
    for (const [index, zone] of this.#zones) {
      const isUnused = isEndOfPeriod && !zone.isUsed;
      if (isEndOfPeriod) zone.isUsed = false;
      if (!isUnused && this.#room() >= 0) continue;
      released.addRange(...this.#boundsOf(index));
      this.cost -= zone.cost;
      this.#zones.delete(index);
    }
    if (isEndOfPeriod) this.#searched.clear();
    return this.held.deleteAll(released);
  }

  releaseAll(): RegionSet {
    this.#zones.clear();
    this.#searched.clear();
    this.cost = 0;
    this.#firstWrites = 0;
    return this.held.size === 0 ? new RegionSet() : this.held.deleteAll(this.held);
  }

  /** A region that is written meanwhile may pass for a hole. Holding any region is safe. */
  async #search(zone: number, data: DiskFile): Promise<void> {
    const { regionBytes } = limits;
    const [first, end] = this.#boundsOf(zone);
    let [at, stride] = [first, 1];
    for (let seeks = 0; seeks < maxSeeks && this.#searched.has(zone); seeks += 1) {
      if (at < end) at += this.#known.runLength(at, end - at);
      if (at >= end) return;
      const from = at * regionBytes;
      const next = await new Promise<number>((found) => data.nextData(from, found));
      const holeEnd = Math.min(end, Math.floor(next / regionBytes));
      this.#known.addRange(at, holeEnd);
      this.#lone.deleteRange(at, holeEnd);
      stride = holeEnd > at ? 1 : Math.min(maxStride, 2 * stride);
      at = holeEnd + stride;
    }
  }

  /** The bits reach the device with the next write that has to wait for their page. */
  #hold(zone: number): void {
    const before = this.#zones.get(zone);
    if (!this.#searched.has(zone) || (before === undefined && this.#zones.size >= maxZones)) return;
    const [first, end] = this.#boundsOf(zone);
    const runs: [number, number][] = [];
    for (let at = this.#known.next(first, end); at !== null;) {
      const runEnd = at + this.#known.runLength(at, end - at);
      runs.push([at, runEnd]);
      at = this.#known.next(runEnd, end);
    }
    const cost = runs.length + [...this.#lone.within(first, end)].length;
    const change = cost - (before?.cost ?? 0);
    if (change > this.#room()) return;
    for (const run of runs) this.held.addRange(...run);
    this.#zones.set(zone, { cost, isUsed: true });
    this.cost += change;
  }

  #boundsOf(zone: number): [first: number, end: number] {
    return [zone * regionsPerZone, Math.min((zone + 1) * regionsPerZone, this.#regions)];
  }
}

export const isSmall = (length: number): boolean => length <= limits.regionBytes / 16;
const zoneOf = (region: number): number => Math.floor(region / regionsPerZone);
