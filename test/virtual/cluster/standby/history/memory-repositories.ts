// Repositories in memory, with backups that have a definition but no data. A test can lose them, or any of their files.

import {
  type Annotation,
  type Backup,
  type BackupHeader,
  type RepositoryAddress,
} from '../../../../../src/model/backup/backup.ts';
import type { Handover } from '../../../../../src/model/backup/handover.ts';
import { inOrder, lineageIdOf } from '../../../../../src/model/backup/lineage.ts';
import { absentDisksIn } from '../../../../../src/model/backup/missing-disks.ts';
import { handoverIn, lineageFieldsIn } from '../../../../../src/model/backup/stored-lineage.ts';
import { HoldfastError } from '../../../../../src/model/errors.ts';
import type { BackupRepositories } from '../../../../../src/ports/backup-repositories.ts';

export interface Saved {
  backup: Backup;
  readonly definition: { readonly description?: string; readonly tags?: string[] };
}

export class MemoryRepository {
  readonly id: string;
  readonly backups = new Map<string, Saved>();
  /** By `ORIGIN.N`. Null: the file is corrupt. */
  readonly log = new Map<string, Handover | null>();
  isLost = false;

  constructor(id: string) {
    this.id = id;
  }

  entry(name: string): Handover {
    const [origin = '', number] = name.split('.');
    const damaged = { kind: 'damaged', vm: '', cluster: '', at: 0, backup: null } as const;
    const place = [origin, Number(number)] as const;
    return handoverIn(this.log.get(name), ...place) ?? { ...damaged, origin, number: place[1] };
  }

  lastEntries(): Handover[] {
    const all = [...this.log.keys()].map((name) => this.entry(name));
    const sorted = all.sort((a, b) => a.number - b.number);
    return [...new Map(sorted.map((entry) => [entry.origin, entry])).values()];
  }

  add(header: BackupHeader, disks: Backup['disks'], definition: Saved['definition']): Backup {
    const { id, vm, vmName, cluster, createdAt, consistency, schedule } = header;
    const backup = {
      ...{ id, vm, vmName, cluster, createdAt, consistency, schedule },
      disks: disks.map(({ name, sizeBytes }) => ({ name, sizeBytes })),
      ...{ readBytes: 0, storedBytes: 0, incremental: false, damaged: false },
      ...absentDisksIn(definition, disks),
      ...lineageFieldsIn(header, definition),
    };
    this.backups.set(id, JSON.parse(JSON.stringify({ backup, definition })));
    return backup;
  }

  saved(id: string): Saved {
    const saved = this.backups.get(id);
    if (saved !== undefined) return saved;
    throw new HoldfastError('unknown-backup', `There is no backup ${id}`);
  }
}

export function annotated({ pinned, note, ...backup }: Backup, change: Annotation): Backup {
  const now = { pinned, note, ...change };
  return { ...backup, ...(now.pinned && { pinned: true }), ...(now.note && { note: now.note }) };
}

const jobOf = <Result>(work: () => Result) => ({ done: Promise.resolve().then(work), cancel() {} });

/** `repositories` are by path. */
export function memoryPort(
  repositories: Map<string, MemoryRepository>,
  site: { readonly isCutOff: boolean; onBackup(backup: Backup): void },
): BackupRepositories {
  function open({ path, id }: RepositoryAddress): MemoryRepository {
    const found = repositories.get(path);
    if (found && !found.isLost && !site.isCutOff && found.id === (id ?? found.id)) return found;
    throw new HoldfastError('repository-unusable', `There is no backup repository at ${path}`, {
      details: { kind: 'no-repository' },
    });
  }
  const all = (at: RepositoryAddress) => [...open(at).backups.values()];
  const port: Partial<BackupRepositories> = {
    open: async (at) => ({ id: open(at).id, encrypted: false }),
    probe: async (at) => ({ backups: all(at).length, freeBytes: null, notes: [] }),
    write: (at, { header, definition, disks }) =>
      jobOf(() => {
        const backup = open(at).add(header, disks, definition as Saved['definition']);
        site.onBackup(backup);
        return backup;
      }),
    copy: (from, to, step) =>
      jobOf(() => {
        const { backup, definition } = open(from).saved(step.backup);
        return open(to).add({ ...backup, id: step.copy }, backup.disks, definition);
      }),
    list: async (at) => ({
      repository: { id: open(at).id, encrypted: false },
      backups: inOrder(
        all(at).map(({ backup }) => backup),
        open(at).lastEntries(),
      ),
      unreadable: [],
    }),
    news: async (at, known) => ({
      added: all(at)
        .filter(({ backup }) => !known.includes(backup.id))
        .map(({ backup, definition: { tags = [] } }) => ({
          ...backup,
          origin: lineageIdOf(backup),
          tags,
        })),
      removed: known.filter((id) => !open(at).backups.has(id)),
    }),
    read: async (at, id) => open(at).saved(id),
    restore: (at, id) => jobOf(() => open(at).saved(id) && null),
    prune: (at, ids) =>
      jobOf(() => {
        for (const id of ids) open(at).backups.delete(id);
        return { freedBytes: 0 };
      }),
    async annotate(at, id, change) {
      const saved = open(at).saved(id);
      saved.backup = annotated(saved.backup, change);
      return null;
    },
    holding: (_at, _backups, work) => work(),
    handovers: async (at) => open(at).lastEntries(),
    async addHandover(at, entry) {
      const [{ log }, name] = [open(at), `${entry.origin}.${entry.number}`];
      if (!log.has(name)) log.set(name, JSON.parse(JSON.stringify(entry)));
      return open(at).entry(name);
    },
  };
  return port as BackupRepositories;
}
