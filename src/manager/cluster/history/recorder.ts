// Records the events of this host, has them copied, and answers the history requests of other hosts.

import { HoldfastError } from '../../../model/errors.ts';
import type { ClusterEvent, EventDetails, EventType } from '../../../model/events.ts';
import type { HostId } from '../../../model/ids.ts';
import type { HistoryEvent, MarkType } from '../../../model/monitoring/history.ts';
import { within } from '../../../ports/clock.ts';
import type { HistoryFiles } from '../../../ports/history-files.ts';
import type { EventLog } from '../../context/event-log.ts';
import { Archive } from './archive.ts';
import { joinStretches } from './availability/coverage.ts';
import { Copier, type CopierOptions } from './copier.ts';
import type { HistoryMessages, Stretch, Tail } from './messages.ts';
import { eventsAfter, searchArchive } from './search.ts';
import { fitting } from './selection.ts';

export interface RecorderOptions extends Omit<CopierOptions, 'archive'> {
  readonly events: Pick<EventLog, 'all' | 'onEvent'>;
  /** Null: this host neither writes nor copies events. */
  readonly files: HistoryFiles | null;
}

export class Recorder {
  readonly run: string;
  readonly #options: RecorderOptions;
  readonly #archive: Archive;
  readonly #unsubscribe: () => void;
  #copier: Copier | null = null;
  #startedAt: number;
  #sequence = 0;
  #isStopped = false;
  /** Called once the files of earlier daemons have been read. */
  onOpened: () => void = () => undefined;

  constructor(options: RecorderOptions) {
    const { network, events } = options;
    const archive = new Archive(options);
    this.run = options.run;
    this.#options = options;
    this.#archive = archive;
    this.#startedAt = options.clock.wallTime();
    network.serve('history.stretches', async () => this.#stretches());
    network.serve('history.held', async (_, { from }) => this.#heldOf(from));
    network.serve('history.copy', async (batch, { from }) => this.#keep(from, batch));
    network.serve('history.search', (search) => searchArchive(archive, options, search));
    network.serve('history.tail', (request) => this.#tail(request));
    for (const event of events.all()) this.#record(event);
    this.#unsubscribe = events.onEvent((event) => this.#record(event));
  }

  start(): void {
    const { files } = this.#options;
    if (files === null || this.#isStopped) return;
    const copier = new Copier({ ...this.#options, archive: this.#archive });
    this.#copier = copier;
    void this.#archive.open(files).then(() => {
      copier.wake();
      this.onOpened();
    });
  }

  /** Whether events are written and copied. */
  get isDurable(): boolean {
    return this.#copier !== null && !this.#isStopped;
  }

  /** Whether this host has events of its earlier daemons. */
  get hasEarlierRuns(): boolean {
    const { self, run } = this.#options;
    return Object.keys(this.#archive.held(self)).some((other) => other !== run);
  }

  mark(type: MarkType, details: EventDetails): void {
    const { self: host, clock } = this.#options;
    if (!this.isDurable) return;
    this.#record({ at: clock.wallTime(), host, type: type as EventType, text: '', details });
  }

  /** Waits a moment for the last events to be written and copied. */
  async stop(): Promise<void> {
    const { clock, limits } = this.#options;
    const copier = this.#copier;
    this.#isStopped = true;
    this.#unsubscribe();
    if (copier === null) return;
    await within(clock, limits.stopTimeoutMs, Promise.all([this.#archive.stop(), copier.stop()]));
  }

  #record({ details, ...event }: ClusterEvent): void {
    const { run, limits } = this.#options;
    const fits = details !== undefined && JSON.stringify(details).length <= limits.maxDetailsChars;
    this.#sequence += 1;
    // A stretch begins by the time of its first event.
    if (this.#sequence === 1 && event.type === 'host.timeStepped')
      this.#startedAt += Number(details?.['byMs']);
    this.#archive.add({
      ...event,
      text: event.text.slice(0, limits.maxTextChars),
      ...(fits ? { details } : {}),
      run,
      sequence: this.#sequence,
    });
    this.#copier?.wake();
  }

  #stretches(): Stretch[] {
    const { self: host, run, clock } = this.#options;
    const kept = joinStretches(this.#archive.segments().flatMap(({ stretches }) => stretches));
    const last = this.#sequence;
    const newest = kept.findLast((it) => it.host === host && it.run === run);
    // This daemon vouches for its quiet times too, unless it has lost events in the middle.
    const isWhole = kept.every((it) => it.host !== host || it.run !== run || it.last === last);
    const to = clock.wallTime();
    const from = isWhole ? Math.max(this.#startedAt, this.#archive.droppedUntil) : to;
    return [
      ...kept,
      { host, run, first: isWhole && newest ? newest.first : last + 1, last, from, to },
    ];
  }

  /** Throws if this host cannot keep a copy now, so that the sender looks for another. */
  #heldOf(host: HostId): Record<string, number> {
    const problem = this.isDurable ? this.#archive.problem : 'it writes no history';
    if (problem === null) return this.#archive.held(host);
    throw new HoldfastError('conflict', `${this.#options.self} keeps no copy: ${problem}`);
  }

  #keep(from: HostId, batch: readonly HistoryEvent[]): null {
    const held = this.#heldOf(from);
    for (const event of batch) {
      // The key becomes a file name.
      const { host, run, sequence } = event;
      if (host !== from || !/^[0-9a-f]{1,32}$/.test(run) || !Number.isSafeInteger(sequence)) {
        throw new HoldfastError('bad-request', `${from} has sent a malformed event`);
      }
      if (sequence <= (held[run] ?? 0)) continue;
      held[run] = sequence;
      this.#archive.add(event);
    }
    return null;
  }

  async #tail({ after, forMs }: HistoryMessages['history.tail']['request']): Promise<Tail> {
    const { self, run, clock, limits } = this.#options;
    const end = { run, sequence: this.#sequence };
    const begin = { run, sequence: 0 };
    const since = after === null ? clock.wallTime() - forMs : 0;
    let found = await eventsAfter(this.#archive, self, after ?? begin, since);
    if (found.length === 0 && after !== null && after.run !== run) {
      found = await eventsAfter(this.#archive, self, begin);
    }
    const events = fitting(found, limits.replyChars);
    const last = events.at(-1) ?? end;
    return { events, next: { run: last.run, sequence: last.sequence } };
  }
}
