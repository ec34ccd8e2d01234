// Finds the backups of one VM without reading the manifests of all. The file `catalog` caches whose each backup is, which never
// changes. The listing alone says which backups exist, so a catalog that is old, lost or damaged only costs time.

import type { Backup, BackupList } from '../../model/backup/backup.ts';
import type { Handover } from '../../model/backup/handover.ts';
import { lineageIdOf } from '../../model/backup/lineage.ts';
import { valueOr } from '../../model/primitives/value-or.ts';
import { unlessDamaged } from './files.ts';
import type { Job } from './job.ts';
import { listBackups, readSealed } from './manifest.ts';
import type { Repository } from './repository.ts';
import { catalogFile } from './store/store.ts';

const maxBytes = 2 ** 27;
/** With fewer differences, reading their manifests is cheaper than writing the catalog. */
const rewriteAfterChanges = 32;

export interface CatalogEntry extends Pick<Backup, 'id' | 'vm' | 'vmName' | 'createdAt'> {
  readonly origin: string;
  readonly firstDiskBytes: number;
}

export class Catalog {
  /** Oldest first. It may have backups that were just removed. */
  readonly entries: readonly CatalogEntry[];
  readonly #repository: Repository;

  /** Brings the file up to date, if this host may write it. */
  static async read(repository: Repository, job: Job): Promise<Catalog> {
    const { store, codec } = repository;
    const cached = await cachedIn(repository);
    const unknown = new Set(await store.backupFolders());
    const known = cached.filter(({ id }) => unknown.delete(id));
    const { backups } = await listBackups(repository, job, undefined, [...unknown]);
    const entries = [...known, ...backups.map(entryOf)].sort((a, b) => a.createdAt - b.createdAt);
    if (backups.length + cached.length - known.length >= rewriteAfterChanges) {
      const sealed = codec.seal(catalogFile, Buffer.from(JSON.stringify(entries)));
      await store.replaceCatalog(sealed).catch(() => undefined);
    }
    return new Catalog(repository, entries);
  }

  private constructor(repository: Repository, entries: readonly CatalogEntry[]) {
    this.#repository = repository;
    this.entries = entries;
  }

  /** The backups of the VM and of all other copies in its lineage, as their manifests and notes are now. */
  lineageOf(
    vm: string,
    job: Job,
    log?: (origins: readonly string[]) => Promise<readonly Handover[]>,
  ): Promise<BackupList> {
    const origins = new Set(this.entries.flatMap((one) => (one.vm === vm ? one.origin : [])));
    const ids = this.entries.flatMap(({ id, origin }) => (origins.has(origin) ? id : []));
    return listBackups(this.#repository, job, log && (() => log([...origins])), ids);
  }
}

function entryOf(backup: Backup): CatalogEntry {
  const { id, vm, vmName, createdAt, disks } = backup;
  const firstDiskBytes = disks[0]?.sizeBytes ?? 0;
  return { id, vm, origin: lineageIdOf(backup), vmName, createdAt, firstDiskBytes };
}

const isEntry = ({ id, vm, origin, createdAt }: CatalogEntry): boolean =>
  [id, vm, origin].every((text) => typeof text === 'string') && Number.isFinite(createdAt);

async function cachedIn(repository: Repository): Promise<CatalogEntry[]> {
  const data = await unlessDamaged(() =>
    readSealed(repository, catalogFile, catalogFile, maxBytes),
  );
  // It may be missing or damaged.
  return valueOr(() => (JSON.parse(String(data)) as CatalogEntry[]).filter(isEntry), []);
}
