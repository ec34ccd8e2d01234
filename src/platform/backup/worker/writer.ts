// Writes a backup into `incoming/ID`, and publishes it by renaming that directory when everything is durable.

import { renameSync, utimesSync } from 'node:fs';
import type { Backup } from '../../../model/backup/backup.ts';
import { HoldfastError, isError } from '../../../model/errors.ts';
import type { JsonValue } from '../../../model/json.ts';
import type { BackupSource } from '../../../ports/backup-repositories.ts';
import { type Bases, DiskBackup, RecentChunks, type Totals } from './disk-backup.ts';
import {
  attempt,
  Damage,
  errnoOf,
  exists,
  gone,
  makeDirectory,
  syncDirectory,
  unless,
} from './files.ts';
import type { Job } from './job.ts';
import {
  backupName,
  listBackups,
  type Manifest,
  readPackList,
  StoredBackup,
  type StoredDisk,
  summaryOf,
  writeJson,
} from './manifest.ts';
import { Packs } from './packs.ts';
import { closePack, deletePack, deleteWithdrawn, syncWithdrawals, withdraw } from './prune.ts';
import type { Repository } from './repository.ts';

const touchEveryMs = 10_000;
/** The newest backups of this many other VMs are searched for equal chunks, which clones and restored VMs have. */
const maxOtherBases = 4;

export async function writeBackup(
  repository: Repository,
  source: BackupSource,
  job: Job,
): Promise<Backup> {
  const { id } = source.header;
  if (!backupName.test(id) || exists(repository.path('backups', id))) {
    throw new HoldfastError('name-in-use', `The backup id ${id} is invalid or taken`);
  }
  repository.prepareForWriting();
  const packs = new Packs(repository, id);
  const incoming = repository.path('incoming', id);
  makeDirectory(incoming);
  let mayBePublished = false;
  try {
    const manifest = await writeFiles(repository, source, packs, touching(incoming, job));
    syncDirectory(incoming);
    await job.confirm();
    await job.step();
    mayBePublished = true;
    const published = repository.path('backups', id);
    // NFS reports a rename as failed if it had to repeat the request.
    if (!unless(gone, () => renameSync(incoming, published)) && !exists(published)) {
      throw givenUp(repository, id);
    }
    syncDirectory(repository.path('backups'));
    return summaryOf(manifest, false);
  } catch (error) {
    const isGone = gone.includes(errnoOf(error) ?? '') && !exists(incoming);
    // The next prune removes what is left.
    await discard(repository, id, packs, mayBePublished).catch(() => undefined);
    throw isGone ? givenUp(repository, id) : error;
  }
}

function givenUp(repository: Repository, id: string): HoldfastError {
  repository.assertPresent();
  const text = `Backup ${id} was removed while it was written, as a prune does after an hour without progress`;
  return new HoldfastError('conflict', text, { todo: 'Run the backup again.' });
}

/** Shows a prune that the backup is alive. */
function touching(directory: string, job: Job): Job {
  let touchedAtMs = performance.now();
  return {
    ...job,
    step() {
      if (performance.now() - touchedAtMs >= touchEveryMs) {
        touchedAtMs = performance.now();
        // Some shares do not allow it, and a backup there must finish within the hour or lose to a prune.
        unless(['EPERM', 'ENOTSUP'], () => utimesSync(directory, new Date(), new Date()));
      }
      return job.step();
    },
  };
}

async function discard(
  repository: Repository,
  id: string,
  packs: Packs,
  mayBePublished: boolean,
): Promise<void> {
  if (mayBePublished) {
    const isWithdrawn = withdraw(repository, 'incoming', id);
    if (!isWithdrawn && exists(repository.path('backups', id))) return;
    syncWithdrawals(repository);
    if (!isWithdrawn) return;
  }
  for (const pack of await packs.release()) {
    if (closePack(repository, pack)) deletePack(repository, pack);
  }
  attempt(() => withdraw(repository, 'incoming', id));
  deleteWithdrawn(repository, id);
}

async function writeFiles(
  repository: Repository,
  { header, definition, disks }: BackupSource,
  packs: Packs,
  job: Job,
): Promise<Manifest> {
  const totalBytes = disks.reduce((sum, disk) => sum + disk.sizeBytes, 0);
  const totals: Totals = { totalBytes, doneBytes: 0, readBytes: 0, changedBytes: 0, mapBytes: 0 };
  const bases = await findBases(repository, { header, definition, disks }, packs, job);
  const context = { repository, packs, job, totals, bases, recent: new RecentChunks() };
  const stored: StoredDisk[] = [];
  let incremental = false;
  for (const [index, disk] of disks.entries()) {
    const result = await new DiskBackup(context, disk).write(header.id, index);
    stored.push({ name: disk.name, sizeBytes: disk.sizeBytes, frames: result.frames });
    incremental ||= result.usedBitmap;
  }
  const listBytes = writeJson(repository, header.id, 'packs', await packs.finish(job));
  const manifest: Manifest = {
    ...header,
    createdAt: Math.floor(header.createdAt),
    disks: stored,
    incremental,
    readBytes: totals.readBytes,
    changedBytes: totals.changedBytes,
    storedBytes: packs.storedBytes + totals.mapBytes + listBytes,
    definition: definition as unknown as JsonValue,
  };
  writeJson(repository, header.id, 'manifest', manifest);
  return manifest;
}

/** Finds the backups whose chunks the new one may reuse, and offers their packs. */
async function findBases(
  repository: Repository,
  { header, disks }: BackupSource,
  packs: Packs,
  job: Job,
): Promise<Bases> {
  function open(id: string): StoredBackup[] {
    try {
      const base = new StoredBackup(repository, id);
      const list = readPackList(repository, id);
      packs.offer(list);
      if (base.manifest.vm === header.vm) packs.retireSparse(list, base.manifest.changedBytes);
      return [base];
    } catch (error) {
      if (error instanceof Damage || isError(error, 'unknown-backup')) return [];
      throw error;
    }
  }
  const named = new Set(disks.flatMap(({ changes }) => changes?.parent ?? []));
  const parents = [...named].flatMap(open).filter(({ manifest }) => manifest.vm === header.vm);
  if (parents.length > 0) return { own: parents, others: [] };
  const newest = new Map<string, Backup>();
  for (const backup of (await listBackups(repository, job)).backups.toReversed()) {
    if (!newest.has(backup.vm)) newest.set(backup.vm, backup);
  }
  const previous = newest.get(header.vm);
  const own = previous === undefined ? [] : open(previous.id);
  if (own.length > 0) return { own, others: [] };
  const likeness = (other: Backup): number =>
    2 * Number(other.vmName === header.vmName) +
    Number(other.disks[0]?.sizeBytes === disks[0]?.sizeBytes);
  const others = [...newest.values()].sort((a, b) => likeness(b) - likeness(a));
  return { own, others: others.slice(0, maxOtherBases).flatMap(({ id }) => open(id)) };
}
