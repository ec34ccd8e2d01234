// Writes a backup as a draft, and publishes it when everything is durable. After a failure, the next attempt reuses its work.

import { readBackLimits, type WrittenBackup } from '../../model/backup/backup.ts';
import { isError } from '../../model/errors.ts';
import type { JsonValue } from '../../model/json.ts';
import { sum } from '../../model/primitives/totals.ts';
import type { BackupSource } from '../../ports/backup-repositories.ts';
import { UnreadableRanges } from '../../ports/nbd/unreadable-ranges.ts';
import { Catalog, type CatalogEntry } from './catalog.ts';
import { releasingCleanChunks } from './clean-chunks.ts';
import { explained } from './diagnosis/errors.ts';
import {
  type Bases,
  type Connect,
  type Destination,
  DiskBackup,
  type Totals,
} from './disk-backup.ts';
import { Damage } from './files.ts';
import type { Job } from './job.ts';
import {
  type Manifest,
  packsOf,
  readPackList,
  StoredBackup,
  type StoredDisk,
  sealJson,
  summaryOf,
} from './manifest.ts';
import { connectDisk } from './nbd-disk.ts';
import { Packs } from './packs.ts';
import { type Previous, ReadBack } from './read-back.ts';
import type { Repository } from './repository.ts';
import { dropAllCheckpoints, EarlierAttempts } from './resume/earlier-attempts.ts';
import { ResumableDraft } from './resume/resumable-draft.ts';
import { RecentChunks } from './run-writer.ts';
import { backupName, idTaken, type StoreDraft } from './store/store.ts';

const touchEveryMs = 10_000;
/** The newest backups of this many other VMs are searched for equal chunks, which clones and restored VMs have. */
const maxOtherBases = 4;

/** With `connect`, it is a copy of a backup in another repository, and its disks are read from there. */
export async function writeBackup(
  repository: Repository,
  source: BackupSource,
  job: Job,
  connect: Connect = connectDisk,
): Promise<WrittenBackup> {
  const { store } = repository;
  const { id, vm } = source.header;
  if (!backupName.test(id) || (await store.hasBackup(id))) throw idTaken(id);
  const damaged = await store.damagedPacks();
  const earlier = await EarlierAttempts.find(repository, vm, job);
  const begun = await store.begin(id);
  const alive = touching(begun, job);
  const draft = new ResumableDraft(repository, begun, alive, { backup: id, vm, earlier });
  const packs = new Packs(repository, draft, damaged);
  packs.offer([...earlier.packs.values()].map((pack) => ({ ...pack, usedBytes: 0 })));
  try {
    const destination = { repository, draft, packs, job: alive };
    const { manifest, damage } = await writeFiles(destination, source, connect);
    await draft.settle();
    await begun.publish(sealJson(repository, id, 'manifest', manifest), alive);
    await earlier.drop(job);
    const { reusedBytes } = draft;
    return {
      ...summaryOf(manifest, false),
      ...(reusedBytes > 0 && { reusedBytes }),
      ...(damage && { avoidedDamage: damage.message }),
    };
  } catch (error) {
    await packs.settle();
    await draft.settle();
    const isFull = explained(error, repository.root).code === 'disk-full';
    if (!isFull && (await draft.suspend())) throw error;
    const reported = await begun.discard(error);
    if (isFull) await makeRoom(repository, draft, job).catch(() => undefined);
    throw reported;
  }
}

/** The work that waits for another attempt must not be what keeps backups out of a repository. */
async function makeRoom(repository: Repository, failed: ResumableDraft, job: Job): Promise<void> {
  const dropped = await dropAllCheckpoints(repository, job);
  if (dropped > 0 || failed.hasCheckpoints)
    await repository.store.prune([], packsOf(repository), job);
}

function touching(draft: StoreDraft, job: Job): Job {
  let touchedAtMs = performance.now();
  return {
    ...job,
    async step() {
      if (performance.now() - touchedAtMs >= touchEveryMs) {
        touchedAtMs = performance.now();
        await draft.touch();
      }
      return job.step();
    },
  };
}

async function writeFiles(
  destination: Destination,
  { header, definition, disks, skipUnreadable = false, isFrequent }: BackupSource,
  connect: Connect,
): Promise<{ manifest: Manifest; damage: Damage | null }> {
  const { repository, draft, packs, job } = destination;
  const totalBytes = disks.reduce((sum, disk) => sum + disk.sizeBytes, 0);
  const totals: Totals = { totalBytes, doneBytes: 0, readBytes: 0, changedBytes: 0, mapBytes: 0 };
  const bases = await findBases(repository, { header, definition, disks }, packs, job);
  if (bases.own.length === 0) draft.beginSmall();
  await packs.reserve(job);
  const unreadable = new UnreadableRanges(header.vmName, skipUnreadable);
  const context = {
    ...destination,
    job: releasingCleanChunks(job, disks, bases.own, packs),
    connect,
    totals,
    bases,
    unreadable,
    recent: new RecentChunks(),
    foreignDamage: new Map<string, Damage>(),
  };
  const slice = bases.previous && new ReadBack(bases.previous, packs, context.job);
  const readBack = await slice?.run(isFrequent ? 0 : readBackLimits.leastBytes);
  const stored: StoredDisk[] = [];
  let incremental = false;
  for (const [index, disk] of disks.entries()) {
    const result = await new DiskBackup(context, disk).write(header.id, index);
    stored.push({ name: disk.name, sizeBytes: disk.sizeBytes, ...result.map });
    incremental ||= result.usedBitmap;
  }
  const list = sealJson(repository, header.id, 'packs', await packs.finish());
  const output = draft.createFile('packs');
  await output.append(list);
  await output.finish();
  const { lacks } = unreadable;
  const manifest = {
    ...header,
    ...(lacks && { lacks }),
    createdAt: Math.floor(header.createdAt),
    disks: stored,
    incremental,
    readBytes: totals.readBytes,
    changedBytes: totals.changedBytes + draft.reusedBytes,
    storedBytes: packs.storedBytes + totals.mapBytes + list.length,
    definition: definition as unknown as JsonValue,
    readBack: readBack ?? { at: Date.now(), disk: '', offsetBytes: 0 },
  };
  const [foreign = null] = context.foreignDamage.values();
  return { manifest, damage: slice?.damage ?? foreign };
}

/** Finds the backups whose chunks the new one may reuse, and offers their packs. */
async function findBases(
  repository: Repository,
  { header, disks }: BackupSource,
  packs: Packs,
  job: Job,
): Promise<Bases & { readonly previous?: Previous }> {
  const usedBytes = new Map<StoredBackup, number>();
  function withOwn(own: readonly StoredBackup[]): Bases & { readonly previous: Previous } {
    const backup = own[0] as StoredBackup;
    return { own, others: [], previous: { backup, usedBytes: usedBytes.get(backup) ?? 0 } };
  }
  async function open(id: string): Promise<StoredBackup[]> {
    try {
      const base = await StoredBackup.open(repository, id);
      const list = await readPackList(repository, id);
      packs.offer(list);
      usedBytes.set(base, sum(list.map((pack) => pack.usedBytes)));
      if (base.manifest.vm === header.vm) packs.retireSparse(list, base.manifest.changedBytes);
      return [base];
    } catch (error) {
      if (error instanceof Damage || isError(error, 'unknown-backup')) return [];
      throw error;
    }
  }
  const openAll = async (ids: readonly string[]): Promise<StoredBackup[]> =>
    (await Promise.all(ids.map(open))).flat();
  const named = new Set(disks.flatMap(({ changes }) => changes?.parent ?? []));
  const parents = (await openAll([...named])).filter(({ manifest }) => manifest.vm === header.vm);
  if (parents.length > 0) return withOwn(parents);
  const catalog = await Catalog.read(repository, job);
  const { backups } = await catalog.lineageOf(header.vm, job);
  const previous = backups.findLast(({ vm }) => vm === header.vm);
  const own = previous === undefined ? [] : await open(previous.id);
  if (own.length > 0) return withOwn(own);
  const newest = new Map<string, CatalogEntry>();
  for (const entry of catalog.entries.toReversed()) {
    if (!newest.has(entry.vm)) newest.set(entry.vm, entry);
  }
  const likeness = (other: CatalogEntry): number =>
    2 * Number(other.vmName === header.vmName) +
    Number(other.firstDiskBytes === disks[0]?.sizeBytes);
  const others = [...newest.values()].sort((a, b) => likeness(b) - likeness(a));
  return { own, others: await openAll(others.slice(0, maxOtherBases).map(({ id }) => id)) };
}
