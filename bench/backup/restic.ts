// Debian's restic with its default settings, in a bucket beside Holdfast's repository.

import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import type { TestBucket } from '../../test/suites/s3/minio.ts';

export type Restic = (...args: string[]) => Promise<object>;

export async function initRestic({ path, s3 }: TestBucket['at'], home: string): Promise<Restic> {
  const env = {
    PATH: process.env.PATH,
    HOME: home,
    RESTIC_REPOSITORY: `s3:${s3.endpoint}/${path.slice('s3://'.length)}-restic`,
    RESTIC_PASSWORD: 'benchmark',
    AWS_ACCESS_KEY_ID: s3.accessKeyId,
    AWS_SECRET_ACCESS_KEY: s3.secretAccessKey,
    AWS_DEFAULT_REGION: s3.region,
  };
  const restic: Restic = (...args) => promisify(execFile)('restic', ['--quiet', ...args], { env });
  await restic('init');
  return restic;
}
