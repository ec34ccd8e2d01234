// Turns what has gone wrong in a repository into an error of the catalogue.

import { asHoldfastError, HoldfastError, isShortage } from '../../../model/errors.ts';
import { Damage, errnoOf, Unreadable } from '../files.ts';
import { unusable } from '../store/store.ts';
import { shareHint } from './share.ts';

/** What the errors of a share mean for its repository. */
const causes: Readonly<Record<string, string>> = {
  EROFS: 'is read-only',
  EACCES: 'denies access',
  EPERM: 'denies access',
  ESTALE: 'has a stale NFS mount',
  ETIMEDOUT: 'does not respond',
  EHOSTDOWN: 'does not respond',
  EHOSTUNREACH: 'does not respond',
  ENOTCONN: 'does not respond',
};

export function explained(error: unknown, path: string): HoldfastError {
  if (isShortage(error)) return asHoldfastError(error, 'repository-unusable');
  if (error instanceof Unreadable) {
    const hint =
      'Check the share, and try again. If only this file stays unreadable, move it away and run `holdfast backup verify`.';
    return new HoldfastError('repository-unusable', `${path}/${error.message}`, { hint });
  }
  if (error instanceof Damage) return new HoldfastError('backup-damaged', error.message);
  const errno = errnoOf(error);
  if (errno === null) return asHoldfastError(error);
  if (errno === 'ENOSPC' || errno === 'EDQUOT') {
    const hint = 'Free space there, for example with `holdfast backup prune`.';
    return new HoldfastError('disk-full', `The repository ${path} is full`, { hint });
  }
  const cause = causes[errno];
  const text =
    cause === undefined
      ? `The repository ${path} cannot be used: ${(error as Error).message}`
      : `The repository ${path} ${cause} (${errno})`;
  return unusable(text, shareHint(errno, path));
}
