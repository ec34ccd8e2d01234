// Copies this host's events to the next two reachable members in the order of their names. At the start of a session
// the receiver says what it has, and then gets the rest in small batches, one at a time, the present run first.

import type { HostId } from '../../../model/ids.ts';
import type { Job } from '../../../ports/jobs.ts';
import type { Archive, ArchiveOptions } from './archive.ts';
import type { HistoryNetwork } from './network.ts';
import { eventsAfter } from './search.ts';
import { fitting } from './selection.ts';

export interface CopierOptions extends ArchiveOptions {
  readonly run: string;
  readonly archive: Archive;
  readonly network: HistoryNetwork;
  readonly members: () => readonly HostId[];
  /** Absent: no host is. */
  readonly isWitness?: (host: HostId) => boolean;
}

interface Receiver {
  /** Its last sequence number for each run; null: it must be asked. */
  held: Record<string, number> | null;
  /** The batch in flight. */
  sending: Promise<void> | null;
  failures: number;
  notBeforeMs: number;
}

export class Copier {
  readonly #options: CopierOptions;
  readonly #receivers = new Map<HostId, Receiver>();
  readonly #job: Job;

  constructor(options: CopierOptions) {
    this.#options = options;
    const run = (job: Job) => {
      void job.contain('', () => this.#sendToAll());
      const isRetryDue = ({ notBeforeMs }: Receiver) => options.clock.now() < notBeforeMs;
      return [...this.#receivers.values()].some(isRetryDue) ? undefined : 'idle';
    };
    this.#job = options.jobs.start('history-copies', {
      intervalMs: options.limits.copyDelayMs,
      run,
    });
    for (const peer of options.network.peers) {
      peer.onSession((host) => {
        // It may have restarted, and lost what it had not written.
        this.#receivers.delete(host);
        this.wake();
      });
    }
  }

  /** Call this when there may be something to send. */
  wake(): void {
    this.#job.wake();
  }

  /** Sends a last batch. */
  async stop(): Promise<void> {
    await this.#sendToAll(); // may only wait for a batch in flight
    await this.#sendToAll();
  }

  #targets(): HostId[] {
    const { self, clock, limits, network, members } = this.#options;
    const names = [...members()].sort();
    const ring = [...names.filter((it) => it > self), ...names.filter((it) => it < self)];
    const isPassedOver = (receiver: Receiver | undefined) =>
      receiver !== undefined &&
      receiver.failures >= limits.copyAttempts &&
      clock.now() < receiver.notBeforeMs;
    return ring
      .filter((host) => network.reaches(host) && !isPassedOver(this.#receivers.get(host)))
      .slice(0, limits.copies);
  }

  #sendToAll(): Promise<unknown> {
    return Promise.all(this.#targets().map((host) => this.#sendTo(host)));
  }

  async #sendTo(host: HostId): Promise<void> {
    const fresh = { held: null, sending: null, failures: 0, notBeforeMs: 0 };
    const receiver = this.#receivers.getOrInsert(host, fresh);
    if (this.#options.clock.now() < receiver.notBeforeMs) return;
    receiver.sending ??= this.#sendBatch(host, receiver).then(
      () => {
        receiver.sending = null;
        receiver.failures = 0;
        if (this.#dueRun(receiver.held ?? {}) !== null) this.wake();
      },
      () => this.#failed(receiver),
    );
    await receiver.sending;
  }

  async #sendBatch(host: HostId, receiver: Receiver): Promise<void> {
    const { self, archive, network, limits } = this.#options;
    const held = receiver.held ?? { ...(await network.query(host, 'history.held', null)) };
    receiver.held = held;
    const due = this.#dueRun(held);
    if (due === null) return;
    const { run, last } = due;
    const next = await eventsAfter(archive, self, { run, sequence: held[run] ?? 0 });
    const isFar = [self, host].some((it) => this.#options.isWitness?.(it) === true);
    const batch = fitting(next, isFar ? limits.witnessBatchChars : limits.batchChars);
    if (batch.length > 0) await network.query(host, 'history.copy', batch);
    held[run] = batch.at(-1)?.sequence ?? last;
  }

  /** A run of which the receiver lacks events, with its last sequence number. */
  #dueRun(held: Record<string, number>): { run: string; last: number } | null {
    const { self, archive, run: present } = this.#options;
    const own = archive.held(self);
    const run = [present, ...Object.keys(own)].find((it) => (own[it] ?? 0) > (held[it] ?? 0));
    return run === undefined ? null : { run, last: own[run] ?? 0 };
  }

  #failed(receiver: Receiver): void {
    const { clock, limits } = this.#options;
    receiver.sending = null;
    receiver.held = null;
    receiver.failures += 1;
    const pauseMs =
      receiver.failures < limits.copyAttempts ? limits.copyRetryMs : limits.passOverMs;
    receiver.notBeforeMs = clock.now() + pauseMs;
    this.wake(); // another host may take its place
  }
}
