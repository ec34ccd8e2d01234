// The options that say how to reach a bucket: for a named repository, and for commands that work without a daemon.

import { resolve } from 'node:path';
import type { Command } from '@commander-js/extra-typings';
import type { RepositoryAccess, S3Settings } from '../../../model/backup/backup.ts';
import { bucketProblem, defaultRegion, isBucket } from '../../../model/backup/named-repository.ts';
import { UsageError } from '../../shell/failure.ts';
import { readInput } from '../../shell/input.ts';
import type { Io } from '../../shell/io.ts';
import { defined, withHome } from '../../shell/settings.ts';
import { bandwidthArgument } from '../../values/disk-options.ts';
import { readCredentials, readKeyFile } from './secret-files.ts';

type AccessOptions = ReturnType<ReturnType<typeof withS3Options>['opts']> & { keyFile?: string };

export function withS3Options(command: Command) {
  return command
    .option('--endpoint <url>', 'URL of the S3 server')
    .option('--region <region>', `region of the bucket (default: ${defaultRegion})`)
    .option('--virtual-host', 'reach the bucket at BUCKET.ENDPOINT, not at ENDPOINT/BUCKET')
    .option(
      '--credentials-file <file>',
      'file with AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and any AWS_SESSION_TOKEN, or - for standard input',
      withHome,
    )
    .option('--ca-file <file>', "the CA of the S3 server's certificate, in PEM", withHome)
    .option(
      '--bandwidth <size>',
      'bytes per second for each task, such as 20MiB; 0: no limit',
      (text) => (text === '0' ? 0 : bandwidthArgument(text)),
    );
}

/** Reads the files that the options name, on this machine. `location` is a directory or `s3://BUCKET/PREFIX`. */
export async function directAccess(
  io: Io,
  location: string,
  options: AccessOptions,
): Promise<RepositoryAccess> {
  const { keyFile, bandwidth, endpoint, region, credentialsFile, caFile } = options;
  const common = defined({
    key: keyFile === undefined ? undefined : await readKeyFile(keyFile),
    maxBytesPerSecond: bandwidth || undefined,
  });
  if (isBucket(location))
    return { path: location, ...common, s3: await s3Of(io, location, options) };
  if (location === '' || location.includes('://'))
    throw new UsageError('Expected a directory, or s3://BUCKET/PREFIX.');
  if ((endpoint ?? region ?? credentialsFile ?? caFile ?? options.virtualHost) !== undefined) {
    throw new UsageError(`${location} is a directory, but the options are for s3://BUCKET/PREFIX.`);
  }
  return { path: resolve(location), ...common };
}

async function s3Of(io: Io, location: string, options: AccessOptions): Promise<S3Settings> {
  const { endpoint, region = defaultRegion, credentialsFile, caFile } = options;
  if (endpoint === undefined)
    throw new UsageError('A bucket needs --endpoint, the URL of its server.');
  const s3 = {
    endpoint,
    region,
    ...(options.virtualHost && { virtualHost: true }),
    ...(await readCredentials(io, credentialsFile)),
    ...(caFile === undefined ? {} : { caCertificate: await readInput('A CA file', caFile) }),
  };
  const problem = bucketProblem(location, s3);
  if (problem !== null) throw new UsageError(`${problem.join(': ')}.`);
  return s3;
}
