// Lists repositories with their logs of handovers. It remembers the manifests, so a later call reads only the new ones.

import type { LabelledBackup, RepositoryAddress } from '../../../model/backup/backup.ts';
import { byLineage, type Listing } from '../../../model/backup/lineage.ts';
import { asHoldfastError, HoldfastError } from '../../../model/errors.ts';
import { settlesWithin } from '../../../ports/clock.ts';
import type { HostContext } from '../../context/host.ts';

/** For a repository to answer at all, and to list backups that this host has not read yet. */
export const patienceMs = { log: 10_000, listing: 30_000 };

/** A text says why the repository cannot be read. */
export type ReadOnce = (at: RepositoryAddress) => Promise<Listing | string>;

export class Listings {
  readonly #context: HostContext;
  readonly #known = new Map<string, readonly LabelledBackup[]>();

  constructor(context: HostContext) {
    this.#context = context;
  }

  get #repositories(): NonNullable<HostContext['repositories']> {
    const { self, repositories } = this.#context;
    if (repositories !== undefined) return repositories;
    throw new HoldfastError('bad-request', `${self} cannot use backup repositories`);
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

  /** For a command that covers many VMs: it waits for each repository only once. */
  readingOnce(): ReadOnce {
    const reads = new Map<string, ReturnType<ReadOnce>>();
    const read = async (at: RepositoryAddress): Promise<Listing> => {
      await this.within(patienceMs.log, at, this.#repositories.handovers(at));
      return this.within(patienceMs.listing, at, this.read(at));
    };
    return (at) => {
      const result = reads.get(at.path) ?? read(at).catch((it) => asHoldfastError(it).message);
      reads.set(at.path, result);
      return result;
    };
  }

  /** Rejects if the repository does not answer in time. */
  async within<Value>(ms: number, at: RepositoryAddress, answer: Promise<Value>): Promise<Value> {
    if (await settlesWithin(this.#context.clock, ms, answer)) return answer;
    const text = `Repository ${at.path} has not answered within ${ms / 1000} s`;
    throw new HoldfastError('timeout', text, {
      todo: 'Check the repository, and run the command again.',
    });
  }
}
