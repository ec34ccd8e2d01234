// Errors of the Ceph worker, and their translation from the error numbers of librados and librbd.

import { constants } from 'node:os';
import { getSystemErrorMap } from 'node:util';
import { type ErrorCode, HoldfastError } from '../../../model/errors.ts';
import type { StorageProblem } from '../../../model/storage-problem.ts';

/** ESHUTDOWN is what a blocklisted client gets. */
export const errno = { ...constants.errno, ESHUTDOWN: 108 };

/** A failure that concerns the whole storage, so that a probe can report it. */
export class StorageError extends HoldfastError {
  readonly problem: StorageProblem;

  constructor(problem: StorageProblem) {
    const codes: Partial<Record<StorageProblem['kind'], ErrorCode>> = {
      'no-monitors': 'inaccessible',
      full: 'disk-full',
    };
    super(codes[problem.kind] ?? 'storage-refused', problem.detail);
    this.problem = problem;
  }
}

const meanings = new Map<number, readonly [ErrorCode, string]>([
  [errno.ENOENT, ['unknown-object', 'it does not exist']],
  [errno.EEXIST, ['name-in-use', 'it exists already']],
  [errno.EBUSY, ['conflict', 'it is in use']],
  [errno.ENOTEMPTY, ['conflict', 'it has snapshots']],
  [errno.EMLINK, ['conflict', 'it belongs to a group']],
  [errno.EINVAL, ['bad-request', 'a value is invalid']],
  [errno.EROFS, ['bad-request', 'it is read-only']],
  [errno.ENOSPC, ['disk-full', 'Ceph is full']],
  [errno.EDQUOT, ['disk-full', 'the pool has reached its quota']],
  [errno.EPERM, ['storage-refused', 'the key is not allowed to']],
  [errno.EACCES, ['storage-refused', 'the key is not allowed to']],
  [errno.ESHUTDOWN, ['storage-refused', "this client is on Ceph's blocklist"]],
  [errno.ETIMEDOUT, ['timeout', 'Ceph does not answer']],
]);

export const errnoText = (number: number): string =>
  getSystemErrorMap().get(-number)?.[1] ?? `error ${number}`;

/** A failed call. After an unexpected error, as after a timeout, its outcome is unknown. */
class CallError extends HoldfastError {
  readonly errno: number;

  constructor(number: number, action: string) {
    const [code, why] = meanings.get(number) ?? ['timeout', errnoText(number)];
    super(code, `cannot ${action}: ${why}`);
    this.errno = number;
  }
}

/** Returns the result of a call, or throws if that is a negative error number. `action` follows "cannot". */
export function must(result: number, action: string): number {
  if (result < 0) throw new CallError(-result, action);
  return result;
}

export const hasErrno = (error: unknown, ...numbers: readonly number[]): boolean =>
  error instanceof CallError && numbers.includes(error.errno);

export const isDenied = (error: unknown): boolean => hasErrno(error, errno.EPERM, errno.EACCES);
