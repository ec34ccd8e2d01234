// Validates the settings of a named repository. No error quotes a value.

import type { RepositoryAccess } from '../../../../model/backup/backup.ts';
import {
  bucketProblem,
  defaultRegion,
  isBucket,
  type NamedRepository,
} from '../../../../model/backup/named-repository.ts';
import type { RepositoryChangeBody } from '../../../../schema/backup/repositories.ts';
import { refused } from '../../../refused.ts';

/** What `change` leaves out stays as in `current`, and null removes a setting. */
export function accessOf(
  change: RepositoryChangeBody,
  current?: NamedRepository,
): RepositoryAccess {
  const {
    location = current?.path ?? '',
    key = current?.key,
    maxBytesPerSecond = current?.maxBytesPerSecond,
    ...ofBucket
  } = change;
  const common = {
    path: location.replace(/(?<=[^/])\/$/, ''),
    ...(key === undefined ? {} : { key }),
    ...(maxBytesPerSecond ? { maxBytesPerSecond } : {}),
  };
  if (!isBucket(location)) {
    if (!/^\/\P{Cc}*$/u.test(location))
      throw refused('location', 'expected an absolute path, or s3://BUCKET/PREFIX');
    const [misplaced] = Object.keys(ofBucket);
    if (misplaced !== undefined) throw refused(misplaced, 'it is only for a location on S3');
    return common;
  }
  // A token belongs to its access key.
  const hasNewKey = (change.accessKeyId ?? change.secretAccessKey) !== undefined;
  const { caCertificate, lockDays, sessionToken, virtualHost, ...given } = {
    ...current?.s3,
    ...(hasNewKey && { sessionToken: '' }),
    ...ofBucket,
  };
  const s3 = {
    endpoint: '',
    region: defaultRegion,
    accessKeyId: '',
    secretAccessKey: '',
    ...given,
    ...(sessionToken ? { sessionToken } : {}),
    ...(virtualHost ? { virtualHost } : {}),
    ...(caCertificate ? { caCertificate } : {}),
    ...(lockDays ? { lockDays } : {}),
  };
  const problem = bucketProblem(location, s3);
  if (problem !== null) throw refused(...problem);
  return { ...common, s3 };
}
