// Finds out which repositories of live restores this host cannot read. It announces those, and gets none of their VMs.

import { asHoldfastError, type ErrorCode } from '../../model/errors.ts';
import type { RestoreSource } from '../../model/vm/snapshot.ts';
import { type RunnerContext, repositoriesOf } from '../context.ts';

/** Below the time for which a backup worker stays. */
const intervalMs = 3000;
/** The repository has answered, or was not asked. */
const harmless: readonly ErrorCode[] = ['unknown-backup', 'backup-damaged', 'rate-limited'];

export class RepositoryProbes {
  /** Why not, by the path or name of the repository. It is replaced when it changes. */
  unreachable: Readonly<Record<string, string>> | undefined;
  onChange: () => void = () => {};
  readonly #context: RunnerContext;
  readonly #probed = new Map<string, { readonly first: Promise<void>; dueAtMs: number }>();

  constructor(context: RunnerContext) {
    this.#context = context;
  }

  /** Probes those that are due, and forgets all others. */
  follow(sources: readonly RestoreSource[]): void {
    for (const source of sources) void this.known(source);
    for (const path of this.#probed.keys()) {
      if (sources.some(({ at }) => at.path === path)) continue;
      this.#probed.delete(path);
      this.#set(path, undefined);
    }
  }

  /** Resolves when the repository has been probed once. */
  known(source: RestoreSource): Promise<void> {
    const { path } = source.at;
    const last = this.#probed.get(path);
    if (last !== undefined && this.#context.clock.now() < last.dueAtMs) return last.first;
    const probe = this.#problemOf(source).then((problem) => {
      if (this.#probed.get(path) !== next) return;
      next.dueAtMs = this.#context.clock.now() + intervalMs;
      this.#set(path, problem);
    });
    const next = { first: last?.first ?? probe, dueAtMs: Number.POSITIVE_INFINITY };
    this.#probed.set(path, next);
    return next.first;
  }

  async #problemOf({ at, backup }: RestoreSource): Promise<string | undefined> {
    try {
      await repositoriesOf(this.#context).read(at, backup);
      return undefined;
    } catch (error) {
      const { code, message } = asHoldfastError(error);
      return harmless.includes(code) ? undefined : message;
    }
  }

  #set(path: string, problem: string | undefined): void {
    const all = new Map(Object.entries(this.unreachable ?? {}));
    if (all.get(path) === problem) return;
    if (problem === undefined) all.delete(path);
    else all.set(path, problem);
    this.unreachable = all.size === 0 ? undefined : Object.fromEntries(all);
    this.onChange();
  }
}
