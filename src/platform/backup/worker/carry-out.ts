// Carries out one call on a repository, and turns whatever goes wrong into an error of the catalogue.

import { asHoldfastError, HoldfastError } from '../../../model/errors.ts';
import type { Request } from '../calls.ts';
import { Damage, errnoOf } from './files.ts';
import type { Job } from './job.ts';
import { listBackups, StoredBackup } from './manifest.ts';
import { prune } from './prune.ts';
import { createRepository, Repository } from './repository.ts';
import { restore } from './restore.ts';
import { verify } from './verify.ts';
import { writeBackup } from './writer.ts';

export async function carryOut(request: Request, job: Job): Promise<unknown> {
  try {
    return await dispatch(request, job);
  } catch (error) {
    throw explained(error, request.at.path);
  }
}

async function dispatch({ name, at, args }: Request, job: Job): Promise<unknown> {
  if (name === 'open' && args.create) createRepository(at);
  const repository = new Repository(at);
  switch (name) {
    case 'open':
      return repository.info;
    case 'list':
      return listBackups(repository, job);
    case 'read': {
      const stored = new StoredBackup(repository, args);
      return { backup: stored.summary(), definition: stored.manifest.definition };
    }
    case 'write':
      return writeBackup(repository, args, job);
    case 'verify':
      return verify(repository, args, job);
    case 'prune':
      return prune(repository, args, job);
    case 'restore':
      return restore(repository, args.backup, args.targets, job);
  }
}

function explained(error: unknown, path: string): HoldfastError {
  if (error instanceof Damage) return new HoldfastError('backup-damaged', error.message);
  const errno = errnoOf(error);
  if (errno === null) return asHoldfastError(error);
  if (errno === 'ENOSPC' || errno === 'EDQUOT') {
    const todo = 'Free space there, for example with `holdfast backup prune`.';
    return new HoldfastError('disk-full', `The repository ${path} is full`, { todo });
  }
  const text = `The repository ${path} cannot be used: ${(error as Error).message}`;
  return new HoldfastError('repository-unusable', text);
}
