// Copies of encrypted backups are encrypted too, unless the request says otherwise.

import type { RepositoryAddress } from '../../../../model/backup/backup.ts';
import { isRepositoryName } from '../../../../model/backup/named-repository.ts';
import { refused } from '../../../refused.ts';

interface Side {
  readonly path: string;
  readonly encrypted: boolean;
}

/** `key` is that of the request which would allow the copy. */
export function assertStaysEncrypted(
  from: Side,
  to: Side,
  key: 'unencrypted' | 'copyUnencrypted',
): void {
  if (!from.encrypted || to.encrypted) return;
  const option = key === 'unencrypted' ? '--unencrypted' : '--copy-unencrypted';
  throw refused(
    key,
    `the backups in ${from.path} are encrypted, and their copies in ${to.path} would not be`,
    `Copy to an encrypted repository. To accept plain copies, give ${option}.`,
  );
}

/** A directory that is given without a key gets that of the source. */
export function withKeyOf(from: RepositoryAddress, to: RepositoryAddress): RepositoryAddress {
  if (isRepositoryName(to.path) || to.keyFile !== undefined) return to;
  return from.keyFile === undefined
    ? { ...to, keyOf: from.path }
    : { ...to, keyFile: from.keyFile };
}
