// Lists the repositories that this host follows. It remembers the manifests, so a poll reads only the new ones.

import type { LabelledBackup } from '../../../model/backup/backup.ts';
import { append } from '../../../model/primitives/multimap.ts';
import type { Listing } from '../../../model/standby/choice.ts';
import { repositoriesOf } from '../../backup/repository/requests.ts';
import type { ManagerContext } from '../../context/manager.ts';

export class Listings {
  readonly #context: ManagerContext;
  readonly #known = new Map<string, readonly LabelledBackup[]>();

  constructor(context: ManagerContext) {
    this.#context = context;
  }

  async read(path: string): Promise<Listing> {
    const repositories = repositoriesOf(this.#context);
    // A verification may find a damaged backup intact again.
    const known = (this.#known.get(path) ?? []).filter(({ damaged }) => !damaged);
    const { added, removed } = await repositories.news(
      { path },
      known.map(({ id }) => id),
    );
    // They come second, so that they cover every listed backup.
    const handovers = await repositories.handovers({ path });
    const gone = new Set(removed);
    const all = [...known.filter(({ id }) => !gone.has(id)), ...added].sort(
      (a, b) => a.createdAt - b.createdAt,
    );
    this.#known.set(path, all);
    const backups = new Map<string, LabelledBackup[]>();
    for (const one of all) append(backups, one.origin, one);
    return { backups, handovers, now: this.#context.clock.wallTime() };
  }

  /** For when backups may have been marked as damaged. */
  forget(path: string): void {
    this.#known.delete(path);
  }
}
