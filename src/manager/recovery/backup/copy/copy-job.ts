// Copies backups one at a time, oldest first. Each finished copy stays, so the next job goes on where one was interrupted.

import {
  type Backup,
  type BackupList,
  newBackupId,
  type RepositoryAddress,
  type WrittenBackup,
} from '../../../../model/backup/backup.ts';
import { originOf } from '../../../../model/backup/copy.ts';
import { copyOfEntry, isLaterEntry, lastHandover } from '../../../../model/backup/handover.ts';
import { compareInCopy, lineageIdOf } from '../../../../model/backup/lineage.ts';
import { asHoldfastError } from '../../../../model/errors.ts';
import type { VmId } from '../../../../model/ids.ts';
import type { Control } from '../../../../model/operations/control.ts';
import { sum } from '../../../../model/primitives/totals.ts';
import type {
  BackupRepositories,
  CopyStep,
  RepositoryJob,
} from '../../../../ports/backup-repositories.ts';
import type { CopyTaskResult } from '../../../../schema/backup/copy.ts';
import type { HostContext } from '../../../context/host.ts';

type Port = Pick<BackupRepositories, 'copy' | 'handovers' | 'addHandover'>;

export interface ListedRepository {
  readonly at: RepositoryAddress;
  readonly list: BackupList;
}

export interface CopyOrder {
  readonly from: ListedRepository;
  readonly to: ListedRepository;
  readonly ids: readonly string[];
  /** All the backups are of this VM. */
  readonly vm?: VmId;
  /** See `BackupSource`. */
  readonly isFrequent?: boolean;
}

/** The result of a task must be small. */
const maxListed = 100;

const sizeOf = ({ disks }: Backup): number => sum(disks.map(({ sizeBytes }) => sizeBytes));
const intactIn = ({ list }: ListedRepository): Backup[] =>
  list.backups.filter(({ damaged }) => !damaged);

export class CopyJob {
  readonly #repositories: Port;
  readonly #random: HostContext['random'];
  readonly #order: CopyOrder;
  readonly #originals: readonly Backup[];
  /** The ids of the target's intact backups, by their origin. So a damaged copy is made again. */
  readonly #there: Map<string, string>;
  readonly #made: { readonly backup: string; readonly copy: WrittenBackup }[] = [];
  readonly #problems: CopyTaskResult['problems'][number][] = [];
  #present = 0;
  #running: RepositoryJob<WrittenBackup> | null = null;

  constructor(repositories: Port, random: HostContext['random'], order: CopyOrder) {
    this.#repositories = repositories;
    this.#random = random;
    this.#order = order;
    this.#originals = intactIn(order.from);
    this.#there = new Map(intactIn(order.to).map((one) => [originOf(one), one.id]));
  }

  /** The copies that were made so far. */
  get copies(): WrittenBackup[] {
    return this.#made.map(({ copy }) => copy);
  }

  async run(control: Control): Promise<CopyTaskResult> {
    const missing = this.#findMissing();
    const totalBytes = sum(missing.map(sizeOf));
    let doneBytes = 0;
    control.onCancel(() => this.#running?.cancel());
    // First, so that no backup of an abandoned copy is ever there without the entry that says so.
    await this.#copyHandovers();
    for (const backup of missing) {
      if (control.cancellation !== null) throw control.cancellation;
      await this.#copy(backup, (bytes) => control.reportBytes(doneBytes + bytes, totalBytes));
      doneBytes += sizeOf(backup);
    }
    const made = this.#made;
    const reusedBytes = sum(made.map(({ copy }) => copy.reusedBytes ?? 0));
    return {
      copied: made.length,
      present: this.#present,
      failed: this.#problems.length,
      readBytes: sum(made.map(({ copy }) => copy.readBytes)),
      storedBytes: sum(made.map(({ copy }) => copy.storedBytes)),
      ...(reusedBytes > 0 && { reusedBytes }),
      copies: made.slice(-maxListed).map(({ backup, copy }) => ({ backup, copy: copy.id })),
      problems: this.#problems.slice(0, maxListed),
    };
  }

  #findMissing(): Backup[] {
    const { from, ids } = this.#order;
    const readable = new Map(from.list.backups.map((one) => [one.id, one]));
    const missing: Backup[] = [];
    for (const id of ids) {
      const backup = readable.get(id);
      if (backup !== undefined && this.#there.has(originOf(backup))) this.#present += 1;
      else if (backup?.damaged === false) missing.push(backup);
      else this.#problems.push({ backup: id, text: `It is damaged in ${from.at.path}` });
    }
    const wanted = new Set(missing);
    return this.#originals.filter((one) => wanted.has(one));
  }

  /** Gives the target the last handover of each VM, unless it has a later one. */
  async #copyHandovers(): Promise<void> {
    const { from, to, ids } = this.#order;
    const chosen = new Set(ids);
    const origins = new Set(from.list.backups.filter(({ id }) => chosen.has(id)).map(lineageIdOf));
    const log = await this.#repositories.handovers(from.at, [...origins]);
    const entries = log.filter(({ origin, kind }) => origins.has(origin) && kind !== 'damaged');
    const there =
      entries.length === 0 ? [] : await this.#repositories.handovers(to.at, [...origins]);
    for (const entry of entries) {
      const last = lastHandover(there, entry.origin);
      if (last === null || (entry.number > last.number && isLaterEntry(entry, last)))
        await this.#repositories.addHandover(to.at, copyOfEntry(entry));
    }
  }

  #parentOf(backup: Backup): CopyStep['parent'] {
    const { vm } = backup;
    const shared = this.#originals.filter((one) => one.vm === vm && this.#there.has(originOf(one)));
    const nearest = shared.findLast((one) => compareInCopy(one, backup) <= 0) ?? shared[0];
    const copy = nearest && this.#there.get(originOf(nearest));
    return nearest && copy ? { backup: nearest.id, copy } : null;
  }

  /** One backup's damage does not stop the others. */
  async #copy(original: Backup, reached: (bytes: number) => void): Promise<void> {
    const { from, to, isFrequent } = this.#order;
    const { id: backup, createdAt } = original;
    const step = {
      backup,
      copy: newBackupId(createdAt, this.#random.id()),
      parent: this.#parentOf(original),
      isFrequent: isFrequent || this.#made.some(({ copy }) => copy.vm === original.vm),
    };
    try {
      this.#running = this.#repositories.copy(from.at, to.at, step, (done) =>
        reached(done.doneBytes),
      );
      this.#made.push({ backup, copy: await this.#running.done });
      this.#there.set(originOf(original), step.copy);
    } catch (error) {
      // Meanwhile, another job may have copied the backup, or a prune removed it.
      const { code, message } = asHoldfastError(error);
      if (code === 'name-in-use') this.#present += 1;
      else if (code === 'backup-damaged') this.#problems.push({ backup, text: message });
      else if (code !== 'unknown-backup') throw error;
    }
  }
}
