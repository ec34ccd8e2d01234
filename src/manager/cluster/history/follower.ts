// Follows the new events of all hosts, by polling each for what comes after the last sequence number seen. One poll
// serves all listeners on this host, and there is none without a listener. A host that was away is caught up with.

import type { HostId } from '../../../model/ids.ts';
import type { HistoryEvent } from '../../../model/monitoring/history.ts';
import type { Environment } from '../../../peer/environment.ts';
import type { Job } from '../../../ports/jobs.ts';
import type { HistoryGapReply } from '../../../schema/monitoring/history.ts';
import { historyLimits } from './limits.ts';
import type { RunPosition } from './messages.ts';
import { gapAfter, type HistoryNetwork } from './network.ts';

export interface HistoryListener {
  event(event: HistoryEvent): void;
  /** Called when the hosts that cannot be followed have changed. */
  gaps(gaps: readonly HistoryGapReply[]): void;
}

interface FollowerOptions extends Pick<Environment, 'clock' | 'jobs'> {
  readonly network: HistoryNetwork;
  readonly hosts: () => readonly HostId[];
}

interface Source {
  after: RunPosition | null;
  isAsked: boolean;
  gap: HistoryGapReply | null;
}

export class Follower {
  readonly #options: FollowerOptions;
  readonly #listeners = new Set<HistoryListener>();
  readonly #sources = new Map<HostId, Source>();
  readonly #job: Job;
  #beganMs = 0;

  constructor(options: FollowerOptions) {
    this.#options = options;
    const intervalMs = historyLimits.followIntervalMs;
    this.#job = options.jobs.add('event-follower', { intervalMs, run: () => this.#poll() });
  }

  /** Reports every event from now on, and perhaps some of the last moment, until the returned function is called. The
   * listener is not called before this has returned. */
  follow(listener: HistoryListener): () => void {
    this.#listeners.add(listener);
    if (this.#job.isStopped) {
      this.#beganMs = this.#options.clock.now();
      this.#job.start('now');
    }
    this.#options.clock.defer(() => {
      if (this.#listeners.has(listener) && this.#gaps().length > 0) listener.gaps(this.#gaps());
    });
    return () => {
      this.#listeners.delete(listener);
      if (this.#listeners.size > 0) return;
      this.#job.stop();
      this.#sources.clear();
    };
  }

  #gaps(): HistoryGapReply[] {
    return [...this.#sources.values()].flatMap(({ gap }) => gap ?? []);
  }

  #poll(): void {
    const hosts = this.#options.hosts();
    for (const [host, source] of this.#sources) {
      if (hosts.includes(host)) continue;
      this.#setGap(source, null);
      this.#sources.delete(host);
    }
    for (const host of hosts) {
      const source = this.#sources.getOrInsert(host, { after: null, isAsked: false, gap: null });
      if (source.isAsked) continue;
      void this.#job.contain(host, () =>
        this.#catchUp(host, source).finally(() => (source.isAsked = false)),
      );
    }
  }

  async #catchUp(host: HostId, source: Source): Promise<void> {
    const { clock, network } = this.#options;
    source.isAsked = true;
    for (let hasMore = true; hasMore;) {
      // The margin covers the time that the request takes.
      const forMs = clock.now() - this.#beganMs + historyLimits.followIntervalMs;
      const answer = await network
        .query(host, 'history.tail', { after: source.after, forMs })
        .catch(() => gapAfter(host));
      if (this.#sources.get(host) !== source) return;
      this.#setGap(source, 'reason' in answer ? answer : null);
      if ('reason' in answer) break;
      source.after = answer.next;
      for (const event of answer.events) for (const it of this.#listeners) it.event(event);
      hasMore = answer.events.length > 0;
    }
  }

  #setGap(source: Source, gap: HistoryGapReply | null): void {
    if (source.gap?.reason === gap?.reason) return;
    source.gap = gap;
    for (const listener of this.#listeners) listener.gaps(this.#gaps());
  }
}
