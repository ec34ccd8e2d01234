// The scrub verifies all components of a device against their checksums once per interval, so that bit rot is found
// while another replica can still repair it. A pass reads the pieces that hold data, in the order of the components'
// ids, and paces itself against its deadline (pace.ts). It covers the components that exist when it begins, or when it
// continues after a restart. It is complete only if it has read them all.

import type { ComponentId } from '../../../model/ids.ts';
import type { Environment } from '../../../peer/environment.ts';
import type { Timer } from '../../../ports/clock.ts';
import type { LocalDisk } from '../../../ports/disk.ts';
import type { ScrubReport } from '../../api/inventory.ts';
import { componentsOn } from '../../devices/pooled-device.ts';
import type { BorrowedComponent } from '../open-components.ts';
import { dueTimes, minGapMs, nextProgress, pieceBytes } from './pace.ts';
import { countPieces, emptyPieces, exactPieces } from './pieces.ts';
import { maxSkipped, type Pass, PositionFile } from './position.ts';

type Component = BorrowedComponent['component'];

export interface ScrubOptions extends Pick<Environment, 'clock' | 'log'> {
  /** The device's name, for the log. */
  readonly device: string;
  readonly disk: LocalDisk;
  readonly intervalMs: number;
  readonly borrow: (id: ComponentId) => Promise<BorrowedComponent>;
  /** Whether the device has requests in flight. */
  readonly isBusy: () => boolean;
  /** Whether the device is no longer used, which ends the scrub. */
  readonly hasFailed: () => boolean;
  readonly onBad: (component: Component, offset: number) => void;
}

/** The longest time between two saves of the position, and before the scrub begins or looks at an empty device again. */
const maxRestMs = 5 * 60_000;
/** How often a scrub that yields looks at the device. */
const yieldMs = 250;
/** A late pass reads so many pieces at once, because on a busy device each read waits in a queue. */
const maxReads = 8;
/** A component is skipped after so many failures without progress. */
const maxAttempts = 3;
/** Timers are late, so the bound on the rate holds for the average over this time. */
const burstMs = 100;
/** A slower search for a hole, as on ZFS, is not repeated for `searchBackoff` times as long, unless it found one. */
const slowSearchMs = 100;
const searchBackoff = 10;

const newPass: Pass = { component: null, offset: 0, piecesRead: 0, progress: 0, skipped: [] };

/** Runs from its construction until `stop`. */
export class Scrub {
  readonly #options: ScrubOptions;
  readonly #file: PositionFile;
  readonly #restMs: number;
  #pass = newPass;
  #skippedBefore: readonly ComponentId[] = [];
  #hasCompleted = false;
  /** On this run's monotonic clock, like all times here. They may lie before its start. */
  #passBeganAtMs: number;
  #completedAtMs: number;
  #savedAtMs: number;
  #nextReadAtMs = 0;
  #nextSearchAtMs = 0;
  /** Estimates of the pieces left in the present component, and in those after it. */
  #piecesHere = 0;
  #piecesLater = 0;
  #isLoaded = false;
  #isSaved = true;
  #wasStopped = false;
  #timer: Timer | null = null;

  constructor(options: ScrubOptions) {
    this.#options = options;
    this.#file = new PositionFile(options.disk);
    this.#restMs = Math.min(maxRestMs, options.intervalMs / 100);
    this.#passBeganAtMs = this.#completedAtMs = this.#savedAtMs = options.clock.now();
    void this.#run();
  }

  stop(): void {
    this.#wasStopped = true;
    this.#timer?.cancel();
  }

  get #isStopped(): boolean {
    return this.#wasStopped || this.#options.hasFailed();
  }

  /** Null until the saved position is known, and after the end. It needs no I/O, so a hung scrub becomes overdue. */
  report(): ScrubReport | null {
    if (!this.#isLoaded || this.#isStopped) return null;
    const ageMs = this.#options.clock.now() - this.#completedAtMs;
    return {
      progress: Math.min(999, Math.floor(1000 * this.#pass.progress)) / 1000,
      ageMs: 1000 * Math.floor(ageMs / 1000),
      completed: this.#hasCompleted,
      overdue: ageMs > this.#options.intervalMs,
      skipped: [...new Set([...this.#skippedBefore, ...this.#pass.skipped])],
      saved: this.#isSaved,
    };
  }

  async #run(): Promise<void> {
    const { log, device } = this.#options;
    await this.#load();
    await this.#pause(this.#restMs);
    while (!this.#isStopped) {
      await this.#continuePass().catch(async (error: unknown) => {
        log.debug(`the components on ${device} could not be listed: ${String(error)}`);
        await this.#pause(this.#restMs);
      });
    }
  }

  async #load(): Promise<void> {
    const { clock, log, device, intervalMs } = this.#options;
    const saved = await this.#file.load(clock.wallTime());
    if (saved === 'damaged') {
      log.warn(`the scrub of ${device} begins again, because its saved position is damaged`);
      // Nobody knows how late it is.
      this.#passBeganAtMs -= intervalMs;
    } else if (saved !== 'missing') {
      this.#pass = saved.pass;
      this.#skippedBefore = saved.skippedBefore;
      this.#hasCompleted = saved.hasCompleted;
      this.#passBeganAtMs -= saved.passMs;
      this.#completedAtMs -= saved.ageMs;
    }
    this.#isLoaded = true;
  }

  async #continuePass(): Promise<void> {
    const { clock, disk, intervalMs } = this.#options;
    const all = (await componentsOn(disk)).sort();
    if (all.length === 0) return this.#restWhileEmpty();
    const { component: resumed, offset } = this.#pass;
    const startOf = (id: ComponentId): number => (id === resumed ? offset : 0);
    const counts = new Map<ComponentId, number>();
    for (const id of all.filter((one) => resumed === null || one >= resumed)) {
      const count = this.#using(id, (used) => countPieces(used.component, startOf(id)));
      // What keeps it from being counted is dealt with in its turn.
      counts.set(id, await count.catch(() => 0));
    }
    this.#piecesLater = [...counts.values()].reduce((sum, count) => sum + count, 0);
    for (const [id, count] of counts) {
      this.#piecesHere = count;
      this.#piecesLater -= count;
      this.#pass = { ...this.#pass, component: id, offset: startOf(id) };
      await this.#scrubOrSkip(id);
    }
    await this.#waitUntil(this.#passBeganAtMs + dueTimes(1, intervalMs).earliestMs);

    const present = await componentsOn(disk);
    const { skipped } = this.#pass;
    // A full list may lack some.
    this.#skippedBefore = skipped.filter(
      (id) => skipped.length >= maxSkipped || present.includes(id),
    );
    this.#pass = newPass;
    this.#passBeganAtMs = clock.now();
    if (this.#skippedBefore.length === 0) {
      this.#hasCompleted = true;
      this.#completedAtMs = clock.now();
    }
    await this.#save();
  }

  /** Nothing can rot here, so the interval begins with the first component. */
  async #restWhileEmpty(): Promise<void> {
    const wasInUse = this.#hasCompleted || this.#pass.component !== null;
    this.#pass = newPass;
    this.#skippedBefore = [];
    this.#hasCompleted = false;
    this.#passBeganAtMs = this.#completedAtMs = this.#options.clock.now();
    if (wasInUse) await this.#save();
    await this.#pause(this.#restMs);
  }

  async #scrubOrSkip(id: ComponentId): Promise<void> {
    const { disk, log, device } = this.#options;
    for (let attempts = 1; ; attempts += 1) {
      const { offset } = this.#pass;
      try {
        return await this.#using(id, (used) => this.#scrub(id, used));
      } catch (error) {
        if (!(await componentsOn(disk)).includes(id)) return;
        if (this.#pass.offset > offset) attempts = 1;
        if (attempts === maxAttempts) {
          log.warn(`component ${id} on ${device} cannot be scrubbed: ${String(error)}`);
          const skipped = [...new Set([...this.#pass.skipped, id])].slice(0, maxSkipped);
          this.#pass = { ...this.#pass, skipped };
          return;
        }
        await this.#pause(this.#restMs / 10);
      }
    }
  }

  async #scrub(id: ComponentId, used: BorrowedComponent): Promise<void> {
    const { component } = used;
    const { sizeBytes } = component.meta;
    // An estimate may be off, and guests write meanwhile. So what is left is counted again whenever it has halved.
    let recountAt = this.#piecesHere < exactPieces ? 0 : this.#piecesHere;
    while (this.#pass.offset < sizeBytes) {
      const { offset } = this.#pass;
      const offsets = Array.from(
        { length: this.#isLate() ? maxReads : 1 },
        (_, index) => offset + index * pieceBytes,
      ).filter((one) => one < sizeBytes);
      const holes = await Promise.all(offsets.map((one) => this.#holeAt(component, one)));
      const [empty = 0] = holes;
      if (empty > 0) {
        this.#pass = { ...this.#pass, offset: offset + empty * pieceBytes };
        continue;
      }
      const firstHole = holes.findIndex((pieces) => pieces > 0);
      const run = firstHole < 0 ? offsets : offsets.slice(0, firstHole);
      if (this.#piecesHere <= recountAt) {
        const count = await countPieces(component, offset);
        this.#piecesHere = count;
        recountAt = count === 0 ? Number.NEGATIVE_INFINITY : count < exactPieces ? 0 : count / 2;
      }
      const progress = await this.#waitForTurn(run.length);
      if (used.isClosed()) throw new Error(`${id} was closed`);
      const bad = await Promise.all(
        run.map((one) => component.verify(one, Math.min(pieceBytes, sizeBytes - one))),
      );
      for (const one of bad.flat()) this.#options.onBad(component, one);
      this.#piecesHere = Math.max(0, this.#piecesHere - run.length);
      this.#pass = {
        ...this.#pass,
        offset: offset + run.length * pieceBytes,
        piecesRead: this.#pass.piecesRead + run.length,
        progress,
      };
    }
  }

  #isLate(): boolean {
    const { clock, intervalMs } = this.#options;
    const progress = nextProgress(this.#pass.progress, 1, this.#piecesHere + this.#piecesLater);
    return clock.now() > this.#passBeganAtMs + dueTimes(progress, intervalMs).latestMs;
  }

  /** The number of pieces that need no read. */
  async #holeAt(component: Component, offset: number): Promise<number> {
    const { clock } = this.#options;
    const beganAtMs = clock.now();
    if (beganAtMs < this.#nextSearchAtMs) return 0;
    const empty = await emptyPieces(component, offset);
    const tookMs = clock.now() - beganAtMs;
    if (empty === 0 && tookMs > slowSearchMs)
      this.#nextSearchAtMs = clock.now() + searchBackoff * tookMs;
    return empty;
  }

  /** Waits until the next pieces are due, and returns the progress that they bring. */
  async #waitForTurn(pieces: number): Promise<number> {
    const { clock, intervalMs, isBusy } = this.#options;
    const left = this.#piecesHere + this.#piecesLater;
    const progress = nextProgress(this.#pass.progress, pieces, left);
    const { earliestMs, latestMs } = dueTimes(progress, intervalMs);
    const readAtMs = Math.max(this.#passBeganAtMs + earliestMs, this.#nextReadAtMs);
    await this.#waitUntil(readAtMs);
    const latestAtMs = this.#passBeganAtMs + latestMs;
    while (clock.now() < latestAtMs && isBusy()) {
      await this.#waitUntil(Math.min(latestAtMs, clock.now() + yieldMs));
    }
    const gapMs = minGapMs(this.#pass.piecesRead + left, intervalMs);
    this.#nextReadAtMs = Math.max(readAtMs, clock.now() - burstMs) + pieces * gapMs;
    return progress;
  }

  /** Also saves the position whenever that is due. */
  async #waitUntil(atMs: number): Promise<void> {
    const { clock } = this.#options;
    do {
      if (clock.now() >= this.#savedAtMs + this.#restMs) await this.#save();
      const waitMs = Math.min(atMs - clock.now(), this.#restMs);
      if (waitMs > 0 || this.#isStopped) await this.#pause(Math.max(1, waitMs));
    } while (clock.now() < atMs);
  }

  async #save(): Promise<void> {
    const { clock, log, device } = this.#options;
    if (this.#isStopped) return;
    const nowMs = clock.now();
    const position = {
      pass: this.#pass,
      passMs: nowMs - this.#passBeganAtMs,
      ageMs: nowMs - this.#completedAtMs,
      hasCompleted: this.#hasCompleted,
      skippedBefore: this.#skippedBefore,
    };
    try {
      await this.#file.save(position, clock.wallTime());
      this.#isSaved = true;
    } catch (error) {
      if (this.#isSaved)
        log.warn(`the scrub of ${device} cannot save its position: ${String(error)}`);
      this.#isSaved = false;
    }
    this.#savedAtMs = clock.now();
  }

  async #using<Result>(
    id: ComponentId,
    work: (used: BorrowedComponent) => Promise<Result>,
  ): Promise<Result> {
    if (this.#isStopped) await this.#pause(0);
    const used = await this.#options.borrow(id);
    try {
      return await work(used);
    } finally {
      if (!this.#isStopped) await used.release();
    }
  }

  /** Never resolves once the scrub is stopped, which ends it. */
  #pause(ms: number): Promise<void> {
    return new Promise((resolve) => {
      if (!this.#isStopped) this.#timer = this.#options.clock.after(ms, resolve);
    });
  }
}
