// The events that one host keeps: its own, and its copies of other hosts' events. Adding an event changes only memory.
// One background task writes and removes files, so a full or hung device blocks nothing else; what it cannot write is
// dropped, oldest first.

import type { HostId } from '../../../model/ids.ts';
import type { HistoryEvent } from '../../../model/monitoring/history.ts';
import type { Environment } from '../../../peer/environment.ts';
import type { HistoryFiles } from '../../../ports/history-files.ts';
import type { Job } from '../../../ports/jobs.ts';
import { agesOf } from './ages.ts';
import type { HistoryLimits } from './limits.ts';
import { byteLength, formatLines, isSegmentName, parseLines, Segment } from './segment.ts';

export interface ArchiveOptions extends Pick<Environment, 'self' | 'clock' | 'jobs' | 'log'> {
  readonly limits: HistoryLimits;
}

const messageOf = (error: unknown) => (error instanceof Error ? error.message : String(error));

export class Archive {
  readonly #options: ArchiveOptions;
  readonly #segments = new Map<string, Segment>();
  /** By host: the segment that takes its next event. */
  readonly #growing = new Map<HostId, Segment>();
  /** Files to remove. */
  readonly #obsolete = new Set<string>();
  /** Null: events stay in memory. */
  #files: HistoryFiles | null = null;
  #isLoaded = false;
  readonly #job: Job;
  #work: Promise<void> | null = null;
  #writeBeganMs: number | null = null;
  #failure: string | null = null;
  #overdueReads = 0;
  /** The time of the newest of this host's own events that this daemon has dropped. */
  droppedUntil = 0;

  constructor(options: ArchiveOptions) {
    this.#options = options;
    const intervalMs = (): number => {
      const { writeRetryMs, writeDelayMs, expiryIntervalMs } = options.limits;
      if (this.#failure !== null) return writeRetryMs;
      return this.segments().some(({ unwritten }) => unwritten > 0)
        ? writeDelayMs
        : expiryIntervalMs;
    };
    this.#job = options.jobs.add('history-files', { intervalMs, run: () => this.#flush() });
  }

  /** Why the files cannot be relied on now; null if they can. */
  get problem(): string | null {
    const { clock, limits } = this.#options;
    if (this.#files === null) return null;
    if (this.#failure !== null) return this.#failure;
    if (!this.#isLoaded) return 'its history files have not been read yet';
    const isHung = clock.now() - (this.#writeBeganMs ?? clock.now()) > limits.slowWriteMs;
    return isHung ? 'the device of its history files does not respond' : null;
  }

  /** Begins to use the files. Resolves when those of earlier runs have been read, or could not be. */
  async open(files: HistoryFiles): Promise<void> {
    this.#files = files;
    this.#job.start('now');
    await this.#work;
  }

  segments(): Segment[] {
    return [...this.#segments.values()];
  }

  /** For each run of a host, the last sequence number that is here. */
  held(host: HostId): Record<string, number> {
    const held: Record<string, number> = {};
    for (const segment of this.#segments.values()) {
      if (segment.host !== host) continue;
      held[segment.run] = Math.max(held[segment.run] ?? 0, segment.lastSequence);
    }
    return held;
  }

  /** The events of a run must be added in order. */
  add(event: HistoryEvent): void {
    const { limits } = this.#options;
    let segment = this.#growing.get(event.host);
    if (
      segment?.events == null ||
      segment.run !== event.run ||
      segment.events.length >= limits.segmentEvents ||
      Math.abs(event.at - segment.minAt) >= limits.segmentMs
    ) {
      segment = this.#begin(event);
    }
    segment.events?.push(event);
    segment.summarise(event, this.#options.clock.now());
    if (this.#failure === null) this.#job.wake(limits.writeDelayMs);
  }

  /** Resolves with null if the file cannot be read in time. While one read hangs, no other is begun. With `vms`,
   * events of other VMs may be left out. */
  read(segment: Segment, vms?: readonly string[]): Promise<readonly HistoryEvent[] | null> {
    const { clock, limits } = this.#options;
    const files = this.#files;
    if (segment.events !== null) return Promise.resolve(segment.events);
    if (files === null || this.#overdueReads > 0) return Promise.resolve(null);
    return new Promise((resolve) => {
      let isOverdue = false;
      const timer = clock.after(limits.searchMs, () => {
        isOverdue = true;
        this.#overdueReads += 1;
        resolve(null);
      });
      void files
        .read(segment.name)
        .then((text) => parseLines(text, vms))
        .catch(() => (this.#segments.has(segment.name) ? null : []))
        .then((events) => {
          timer.cancel();
          if (isOverdue) this.#overdueReads -= 1;
          resolve(events);
        });
    });
  }

  /** Writes what is left. Never rejects, but may never resolve. */
  async stop(): Promise<void> {
    this.#job.stop();
    await this.#work;
    if (this.#isLoaded) await this.#flush();
  }

  #begin(first: HistoryEvent): Segment {
    const previous = this.#growing.get(first.host);
    const segment = new Segment(first);
    segment.events = [];
    // The file of a copy may exist already, if a crash left no whole line in it.
    segment.isTorn = this.#obsolete.delete(segment.name);
    this.#segments.set(segment.name, segment);
    this.#growing.set(first.host, segment);
    if (previous !== undefined) this.#release(previous);
    this.#boundMemory();
    return segment;
  }

  #release(segment: Segment): void {
    if (segment.unwritten === 0 && this.#growing.get(segment.host) !== segment) {
      segment.events = null;
    }
  }

  #boundMemory(): void {
    const waiting = this.segments().filter(({ unwritten }) => unwritten > 0);
    let count = waiting.reduce((sum, { unwritten }) => sum + unwritten, 0);
    for (const segment of waiting) {
      if (count <= this.#options.limits.maxUnwrittenEvents) return;
      count -= segment.unwritten;
      if (segment.written > 0) segment.events = null;
      else this.#drop(segment);
    }
  }

  #drop(segment: Segment): void {
    if (segment.host === this.#options.self)
      this.droppedUntil = Math.max(this.droppedUntil, segment.maxAt);
    this.#segments.delete(segment.name);
    if (this.#growing.get(segment.host) === segment) this.#growing.delete(segment.host);
    if (segment.bytes > 0 || segment.isTorn) this.#obsolete.add(segment.name);
  }

  #flush(): Promise<void> {
    const files = this.#files;
    if (files === null) return Promise.resolve();
    this.#work ??= this.#updateFiles(files).then(
      () => this.#flushed(null),
      (error: unknown) => this.#flushed(`its history files cannot be used: ${messageOf(error)}`),
    );
    return this.#work;
  }

  #flushed(failure: string | null): void {
    const { self, log } = this.#options;
    if (failure !== null && this.#failure === null) log.warn(`${self}: ${failure}`);
    if (failure === null && this.#failure !== null) log.info('history is being written again');
    this.#failure = failure;
    this.#work = null;
    this.#writeBeganMs = null;
  }

  async #updateFiles(files: HistoryFiles): Promise<void> {
    if (!this.#isLoaded) await this.#load(files);
    try {
      for (const segment of this.segments()) await this.#write(files, segment);
    } finally {
      this.#expire();
      for (const name of [...this.#obsolete]) {
        this.#writeBeganMs = this.#options.clock.now();
        if (!this.#obsolete.has(name)) continue;
        await files.remove(name);
        this.#obsolete.delete(name);
      }
    }
  }

  async #load(files: HistoryFiles): Promise<void> {
    for (const name of (await files.list()).filter(isSegmentName)) {
      if (this.#options.jobs.isStopped) return;
      if (this.#segments.has(name)) continue;
      const text = await files.read(name).catch((error: unknown) => {
        this.#options.log.warn(`cannot read the history file ${name}: ${messageOf(error)}`);
        return null;
      });
      if (text === null) continue;
      const events = parseLines(text);
      if (events[0] === undefined) {
        this.#obsolete.add(name);
        continue;
      }
      const segment = new Segment(events[0], name);
      for (const event of events) segment.summarise(event, this.#options.clock.now());
      segment.bytes = byteLength(text);
      this.#segments.set(name, segment);
    }
    this.#isLoaded = true;
  }

  async #write(files: HistoryFiles, segment: Segment): Promise<void> {
    if (segment.events === null || segment.unwritten === 0) return;
    if (this.#segments.get(segment.name) !== segment) return;
    const events = segment.events.slice(segment.written);
    const text = (segment.isTorn ? '\n' : '') + formatLines(events);
    segment.isTorn = true;
    this.#writeBeganMs = this.#options.clock.now();
    await files.append(segment.name, text);
    segment.isTorn = false;
    segment.bytes += byteLength(text);
    segment.written += events.length;
    this.#release(segment);
  }

  /** Keeps the newest segments that fit the bounds. This host's own come before the copies. */
  #expire(): void {
    const { self, clock, limits } = this.#options;
    const ages = agesOf(this.segments(), clock, limits.maxGapMs);
    const ageOf = (segment: Segment) => ages.get(segment) ?? 0;
    const isCopy = (segment: Segment) => Number(segment.host !== self);
    const bytesOfHost = new Map<HostId, number>();
    let total = 0;
    const ranked = this.segments().sort(
      (a, b) =>
        isCopy(a) - isCopy(b) ||
        ageOf(a) - ageOf(b) ||
        b.lastAt - a.lastAt ||
        b.lastSequence - a.lastSequence,
    );
    for (const segment of ranked) {
      const bytes = Math.max(segment.bytes, limits.minFileBytes);
      const ofHost = (bytesOfHost.get(segment.host) ?? 0) + bytes;
      bytesOfHost.set(segment.host, ofHost);
      const fits = ofHost <= limits.maxBytesOfHost && total + bytes <= limits.maxBytes;
      if (fits && ageOf(segment) <= limits.retentionMs) total += bytes;
      else this.#drop(segment);
    }
  }
}
