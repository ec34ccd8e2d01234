// Lists repositories with their logs of handovers. It remembers the manifests, so a later call reads only the new ones.

import type { LabelledBackup, RepositoryAddress } from '../../../model/backup/backup.ts';
import { type Handover, lastHandover } from '../../../model/backup/handover.ts';
import { byLineage, type Listing } from '../../../model/backup/lineage.ts';
import { asHoldfastError, HoldfastError } from '../../../model/errors.ts';
import { inTime, settlesWithin } from '../../../ports/clock.ts';
import type { HostContext } from '../../context/host.ts';
import { requireRepositories } from './requests.ts';

/** For a repository to answer at all. */
export const logTimeoutMs = 10_000;

interface LogRead {
  /** Null: it has begun. */
  origins: Set<string> | null;
  readonly done: Promise<readonly Handover[]>;
}

/** A text says why the repository cannot be read. */
export type ReadOnce = (at: RepositoryAddress) => Promise<Listing | string>;

export class Listings {
  readonly #context: HostContext;
  readonly #known = new Map<string, readonly LabelledBackup[]>();
  /** The last that was asked for, by repository. */
  readonly #logReads = new Map<string, LogRead>();

  constructor(context: HostContext) {
    this.#context = context;
  }

  get #repositories(): NonNullable<HostContext['repositories']> {
    return requireRepositories(this.#context);
  }

  async read(at: RepositoryAddress): Promise<Listing> {
    // A verification may find a damaged backup intact again.
    const known = (this.#known.get(at.path) ?? []).filter(({ damaged }) => !damaged);
    const { added, removed } = await this.#repositories.news(
      at,
      known.map(({ id }) => id),
    );
    // They come second, so that they cover every listed backup.
    const handovers = await this.#repositories.handovers(at);
    const gone = new Set(removed);
    const all = [...known.filter(({ id }) => !gone.has(id)), ...added].sort(
      (a, b) => a.createdAt - b.createdAt,
    );
    this.#known.set(at.path, all);
    return { backups: byLineage(all), handovers, now: this.#context.clock.wallTime() };
  }

  /** For when backups may have been marked as damaged. */
  forget(path: string): void {
    this.#known.delete(path);
  }

  /** The VM's last entry. Calls that come during a read share the next one, so a repository that hangs occupies one worker. */
  async lastHandover(at: RepositoryAddress, origin: string): Promise<Handover | null> {
    const key = `${at.id} ${at.path}`;
    const before = this.#logReads.get(key);
    const next = before?.origins ? before : this.#queueLogRead(key, at, before?.done);
    next.origins?.add(origin);
    return lastHandover(await next.done, origin);
  }

  #queueLogRead(key: string, at: RepositoryAddress, before: Promise<unknown> | undefined): LogRead {
    const origins = new Set<string>();
    const begin = (): Promise<readonly Handover[]> => {
      read.origins = null;
      return this.#repositories.handovers(at, [...origins]);
    };
    const done = Promise.resolve(before)
      .then(begin, begin)
      .finally(() => this.#logReads.get(key) === read && this.#logReads.delete(key));
    const read: LogRead = { origins, done };
    this.#logReads.set(key, read);
    return read;
  }

  /** For a command that covers many VMs: it waits for each repository only once. After `listingMs` it makes do with the log. */
  readingOnce(listingMs?: number): ReadOnce {
    const { clock } = this.#context;
    const reads = new Map<string, ReturnType<ReadOnce>>();
    const read = async (at: RepositoryAddress): Promise<Listing> => {
      const handovers = await this.within(logTimeoutMs, at, this.#repositories.handovers(at));
      const listing = this.read(at);
      if (listingMs === undefined || (await settlesWithin(clock, listingMs, listing)))
        return listing;
      return { backups: new Map(), handovers, now: clock.wallTime() };
    };
    return (at) =>
      reads.getOrInsertComputed(at.path, () => read(at).catch((it) => asHoldfastError(it).message));
  }

  /** Rejects if the repository does not answer in time. */
  within<Value>(ms: number, at: RepositoryAddress, answer: Promise<Value>): Promise<Value> {
    const text = `Repository ${at.path} has not answered within ${ms / 1000} s`;
    const hint = 'Check the repository, and run the command again.';
    return inTime(
      this.#context.clock,
      ms,
      answer,
      () => new HoldfastError('timeout', text, { hint }),
    );
  }
}
