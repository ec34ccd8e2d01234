// The events that one host keeps: its own, and its copies of other hosts' events. Adding an event changes only memory.
// One background task writes and removes files, so a full or hung device blocks nothing else; what it cannot write is
// dropped, oldest first. Audit records outlive their segment: they are rescued into segments of their own.

import { ifMissing } from '../../../model/errors.ts';
import type { HostId } from '../../../model/ids.ts';
import { type AuditClass, auditClassOf } from '../../../model/monitoring/audit-retention.ts';
import type { HistoryEvent } from '../../../model/monitoring/history.ts';
import type { Environment } from '../../../peer/environment.ts';
import type { HistoryFiles } from '../../../ports/history-files.ts';
import type { Job } from '../../../ports/jobs.ts';
import { expiredOf, surplusOf } from './expiry.ts';
import type { HistoryLimits } from './limits.ts';
import {
  byteLength,
  eventOf,
  formatLines,
  kindOfName,
  parseLines,
  Segment,
  type SegmentKind,
} from './segment.ts';

export interface ArchiveOptions extends Pick<Environment, 'self' | 'clock' | 'jobs' | 'log'> {
  readonly limits: HistoryLimits;
  readonly audit: {
    readonly keepMs: () => number;
    /** Records of this class, the newest of them from this time, were removed for lack of room. */
    readonly onTrimmed: (kind: AuditClass, untilAt: number) => void;
  };
}

/** While nothing can be written, memory is taken from these kinds in turn. */
const dropOrder: readonly SegmentKind[] = ['refusals', 'log', 'logins', 'changes'];

const messageOf = (error: unknown) => (error instanceof Error ? error.message : String(error));

const streamOf = ({ host, kind }: Pick<Segment, 'host' | 'kind'>): string => `${kind} ${host}`;

export class Archive {
  readonly #options: ArchiveOptions;
  readonly #segments = new Map<string, Segment>();
  /** By `streamOf`: the segment that takes the next event. */
  readonly #growing = new Map<string, Segment>();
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
  /** What to add to the monotonic clock to get the uptime. */
  #uptimeOffsetMs = 0;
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
    const segment = this.#append(event, 'log', Number.POSITIVE_INFINITY);
    if (segment.events?.length === 1) this.#boundMemory(segment);
    if (this.#failure === null) this.#job.wake(this.#options.limits.writeDelayMs);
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
        .then((text) => parseLines(text, vms).map(eventOf))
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

  /** For how long this host's daemons have run since their files first recorded it. No step of a clock changes it. */
  #uptimeMs(): number {
    return Math.round(this.#options.clock.now() + this.#uptimeOffsetMs);
  }

  #append(event: HistoryEvent, kind: SegmentKind, uptimeMs: number): Segment {
    const { clock, limits } = this.#options;
    let segment = this.#growing.get(streamOf({ ...event, kind }));
    if (
      segment?.events == null ||
      segment.run !== event.run ||
      segment.lastSequence >= event.sequence ||
      segment.events.length >= limits.segmentEvents ||
      Math.abs(event.at - segment.minAt) >= limits.segmentMs
    ) {
      segment = this.#begin(event, kind);
    }
    segment.events?.push(event);
    segment.summarise(event, clock.now());
    segment.uptimeMs = Math.max(segment.uptimeMs, uptimeMs);
    return segment;
  }

  #begin(first: HistoryEvent, kind: SegmentKind): Segment {
    const stem = `${first.host}.${first.run}.${first.sequence}`;
    let name = `${stem}.${kind}`;
    // A rescue that was interrupted is repeated. Searches drop the duplicates.
    const isTaken = (): boolean => this.#segments.has(name) || this.#obsolete.has(name);
    for (let count = 1; kind !== 'log' && isTaken(); count += 1) name = `${stem}-${count}.${kind}`;
    const segment = new Segment(first, name, kind);
    const previous = this.#growing.get(streamOf(segment));
    segment.events = [];
    // The file of a copy may exist already, if a crash left no whole line in it.
    segment.isTorn = this.#obsolete.delete(name);
    this.#segments.set(name, segment);
    this.#growing.set(streamOf(segment), segment);
    if (previous !== undefined) this.#release(previous);
    return segment;
  }

  /** Returns the segments that have got the audit records among these events. */
  #rescue(events: readonly HistoryEvent[], uptimeMs: number): Set<Segment> {
    return new Set(
      events.flatMap((event) => {
        const kind = auditClassOf(event.type);
        return kind === null ? [] : this.#append(event, kind, uptimeMs);
      }),
    );
  }

  #release(segment: Segment): void {
    if (segment.unwritten === 0 && this.#growing.get(streamOf(segment)) !== segment) {
      segment.events = null;
    }
  }

  #boundMemory(newest: Segment): void {
    const waiting = this.segments()
      .filter((it) => it.unwritten > 0 && it !== newest)
      .sort((a, b) => dropOrder.indexOf(a.kind) - dropOrder.indexOf(b.kind));
    let count = waiting.reduce((sum, { unwritten }) => sum + unwritten, 0);
    for (const segment of waiting) {
      if (count <= this.#options.limits.maxUnwrittenEvents) return;
      count -= segment.unwritten;
      if (segment.kind === 'log')
        this.#rescue(segment.events?.slice(segment.written) ?? [], segment.uptimeMs);
      if (segment.written > 0) segment.events = null;
      else this.#drop(segment);
    }
  }

  #close(segment: Segment): void {
    if (this.#growing.get(streamOf(segment)) === segment) this.#growing.delete(streamOf(segment));
  }

  #drop(segment: Segment): void {
    if (segment.host === this.#options.self && segment.kind === 'log')
      this.droppedUntil = Math.max(this.droppedUntil, segment.maxAt);
    this.#segments.delete(segment.name);
    this.#close(segment);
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
    let leaving: Segment[];
    try {
      for (const segment of this.segments()) await this.#write(files, segment);
    } finally {
      leaving = this.#expire();
      await this.#removeObsolete(files);
    }
    for (const segment of leaving) await this.#retire(files, segment);
  }

  async #removeObsolete(files: HistoryFiles): Promise<void> {
    for (const name of [...this.#obsolete]) {
      this.#writeBeganMs = this.#options.clock.now();
      if (!this.#obsolete.has(name)) continue;
      await files.remove(name);
      this.#obsolete.delete(name);
    }
  }

  /** Removes a segment once its audit records are durable elsewhere. One that cannot be read stays. */
  async #retire(files: HistoryFiles, segment: Segment): Promise<void> {
    this.#close(segment);
    this.#writeBeganMs = this.#options.clock.now();
    const events =
      segment.events ??
      (await files
        .read(segment.name)
        .catch(ifMissing(''))
        .then(
          (text) => parseLines(text).map(eventOf),
          () => null,
        ));
    if (events === null) return;
    for (const rescued of this.#rescue(events, segment.uptimeMs)) await this.#write(files, rescued);
    this.#drop(segment);
    await this.#removeObsolete(files);
  }

  async #load(files: HistoryFiles): Promise<void> {
    for (const name of await files.list()) {
      const kind = kindOfName(name);
      if (this.#options.jobs.isStopped) return;
      if (kind === null || this.#segments.has(name)) continue;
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
      const segment = new Segment(events[0], name, kind);
      for (const event of events) segment.summarise(event, this.#options.clock.now());
      segment.uptimeMs = Math.max(...events.map(({ uptimeMs = 0 }) => uptimeMs));
      segment.bytes = byteLength(text);
      this.#segments.set(name, segment);
    }
    const uptimes = this.segments().flatMap((it) => (it.bytes > 0 ? it.uptimeMs : []));
    this.#uptimeOffsetMs = uptimes.reduce((a, b) => Math.max(a, b), 0) - this.#options.clock.now();
    this.#isLoaded = true;
  }

  async #write(files: HistoryFiles, segment: Segment): Promise<void> {
    if (segment.events === null || segment.unwritten === 0) return;
    if (this.#segments.get(segment.name) !== segment) return;
    const events = segment.events.slice(segment.written);
    segment.uptimeMs = Math.min(segment.uptimeMs, this.#uptimeMs());
    const text = (segment.isTorn ? '\n' : '') + formatLines(events, segment.uptimeMs);
    segment.isTorn = true;
    this.#writeBeganMs = this.#options.clock.now();
    await files.append(segment.name, text);
    segment.isTorn = false;
    segment.bytes += byteLength(text);
    segment.written += events.length;
    this.#release(segment);
  }

  /** Drops what has expired, except for the segments that it returns: these have audit records that must stay. */
  #expire(): Segment[] {
    const { audit } = this.#options;
    const oldestMs = this.#uptimeMs() - audit.keepMs();
    const isKept = (it: Segment): boolean => it.hasAuditRecords && it.uptimeMs >= oldestMs;
    const { log = [], ...classes } = Object.groupBy(this.segments(), ({ kind }) => kind);
    const expired = expiredOf(log, this.#options);
    const all = Object.entries(classes) as [AuditClass, Segment[]][];
    for (const it of [...expired, ...all.flatMap(([, own]) => own)])
      if (!isKept(it)) this.#drop(it);
    for (const [kind, own] of all) {
      const surplus = surplusOf(own.filter(isKept), kind, this.#options);
      for (const segment of surplus) this.#drop(segment);
      if (surplus.length > 0) audit.onTrimmed(kind, Math.max(...surplus.map(({ maxAt }) => maxAt)));
    }
    return expired.filter(isKept);
  }
}
