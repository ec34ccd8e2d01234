// Carries out one call on a repository, and turns whatever goes wrong into an error of the catalogue.

import type { PruneResult } from '../../model/backup/backup.ts';
import { isBucket, type RepositoryProbe } from '../../model/backup/named-repository.ts';
import type { Request } from '../calls.ts';
import { holdOfPin } from '../holding.ts';
import { annotate, withdrawUnpinned } from './annotations.ts';
import { readScreenshot, writeScreenshot } from './boot-test/screenshot.ts';
import { Catalog } from './catalog.ts';
import { copyBackup } from './copy/copy.ts';
import { explained } from './diagnosis/errors.ts';
import { describeShare } from './diagnosis/share.ts';
import { holdsIn, reading } from './holds.ts';
import type { Job } from './job.ts';
import { Fill } from './live/fill.ts';
import { listBackups, packsOf, StoredBackup } from './manifest.ts';
import { Repository } from './repository.ts';
import { restore } from './restore.ts';
import { dropAllCheckpoints, resumableIn } from './resume/earlier-attempts.ts';
import { addHandover, lastHandovers } from './standby/handovers.ts';
import { listNews } from './standby/news.ts';
import { verify } from './verify.ts';
import { writeBackup } from './writer.ts';

/** A promotion or a user waits for these, and must learn soon that the server is gone. */
const questions = new Set<Request['name']>([
  'probe',
  'list',
  'listVm',
  'news',
  'read',
  'readScreenshot',
  'annotate',
  'handovers',
]);

export async function carryOut(request: Request, job: Job): Promise<unknown> {
  try {
    const create = request.name === 'open' && request.args.create;
    const repository = await Repository.open(request.at, job, {
      create,
      isQuestion: questions.has(request.name),
    });
    return await dispatch(repository, request, job).finally(() => repository.close());
  } catch (error) {
    throw explained(error, request.at.path);
  }
}

async function dispatch(
  repository: Repository,
  { name, at, args }: Request,
  job: Job,
): Promise<unknown> {
  switch (name) {
    case 'open':
      return repository.info;
    case 'probe':
      return probe(repository);
    case 'setKeys':
      return repository.setKeys(args);
    case 'copy':
      return copyBackup(repository, args, job);
    case 'list':
      return {
        ...(await listBackups(repository, job, () => lastHandovers(repository, job))),
        ...(args && { locked: await repository.store.locked(job) }),
      };
    case 'listVm':
      return (await Catalog.read(repository, job)).lineageOf(args, job, (origins) =>
        lastHandovers(repository, job, origins),
      );
    case 'news':
      return listNews(repository, args, job);
    case 'read': {
      const stored = await StoredBackup.open(repository, args);
      return { backup: await stored.summary(), definition: stored.manifest.definition };
    }
    case 'browse': {
      const { browse } = await import('./browse/session.ts');
      return reading(repository, args.backup, job, (backup) =>
        browse(backup, args, job, (error) => explained(error, repository.root)),
      );
    }
    case 'write':
      return writeBackup(repository, args, job);
    case 'readScreenshot':
      return readScreenshot(repository, args);
    case 'writeScreenshot':
      return writeScreenshot(repository, args.backup, args.png);
    case 'annotate':
      return annotate(repository, args);
    case 'handovers':
      return lastHandovers(repository, job, args);
    case 'addHandover':
      return addHandover(repository, args);
    case 'verify':
      return verify(repository, args, job);
    case 'prune':
      return prune(repository, args, job);
    case 'pruneInterrupted':
      await dropAllCheckpoints(repository, job);
      return prune(repository, args, job);
    case 'withdraw':
      return { freedBytes: 0, ...(await withdrawUnpinned(repository, args, job)) };
    case 'hold':
    case 'release':
      return holdsIn(repository, job)[name](args);
    case 'fill':
      // The user was told if the repository is read-only.
      await holdsIn(repository, job)
        .hold(holdOfPin(args))
        .catch(() => undefined);
      return reading(repository, args.backup, job, (backup) =>
        new Fill(backup, job).run(args.targets),
      );
    case 'serve': {
      const { GuestReads } = await import('./live/serve.ts');
      const backup = await StoredBackup.open(repository, args.backup);
      return new GuestReads(at, backup, job).serve(args.disks);
    }
    case 'restore':
      return reading(repository, args.backup, job, (backup) => restore(backup, args, job));
  }
}

async function prune(
  repository: Repository,
  backups: readonly string[],
  job: Job,
): Promise<PruneResult> {
  const kept = backups.length > 0 && (await withdrawUnpinned(repository, backups, job));
  const result = await repository.store.prune([], packsOf(repository), job);
  const resumable = (await resumableIn(repository)).length;
  return { ...result, ...kept, ...(resumable > 0 && { resumable }) };
}

/** Tries what a backup needs of a repository: listing, writing, reading and deleting. */
async function probe({ root, store }: Repository): Promise<RepositoryProbe> {
  const backups = (await store.backups()).length;
  const notes = await store.probe();
  return { backups, ...(isBucket(root) ? { freeBytes: null, notes } : describeShare(root)) };
}
