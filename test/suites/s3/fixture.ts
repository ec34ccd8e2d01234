// What the tests of the worker on S3 share.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll } from 'vitest';
import { call, KiB, noise, Site, sourceOf } from '../../machine/backup/fixture.ts';
import { temporaryFolder } from '../../machine/platform/fixture.ts';
import { Minio, type TestBucket } from './minio.ts';

/** Runs a server for the tests of one file. */
export function withMinio(): Minio['newBucket'] {
  let minio: Minio;
  beforeAll(async () => void (minio = await Minio.start()));
  afterAll(() => minio.stop());
  return (options) => minio.newBucket(options);
}

/** The command that adds the bucket as the encrypted repository `offsite`. Its secrets are written to `folder`. */
export function addCommand({ path, s3 }: TestBucket['at'], folder: string): string[] {
  const [key, credentials] = [join(folder, 'key'), join(folder, 'credentials')];
  writeFileSync(key, 'correct horse battery staple\n');
  writeFileSync(
    credentials,
    `AWS_ACCESS_KEY_ID=${s3.accessKeyId}\nAWS_SECRET_ACCESS_KEY=${s3.secretAccessKey}\n`,
  );
  const secrets = ['--credentials-file', credentials, '--key-file', key];
  return ['backup', 'repository', 'add', 'offsite', path, '--endpoint', s3.endpoint, ...secrets];
}

/** Two states of a disk, which share half of their data. */
export async function twoStates(halfBytes = 128 * KiB) {
  const site = new Site(await temporaryFolder(), false);
  const stateOf = async (seed: string) => {
    const content = Buffer.concat([noise('shared', halfBytes), noise(seed, halfBytes)]);
    const disk = await site.disk(content);
    return { content, disk, backUp: (at: TestBucket['at']) => call(at, 'write', sourceOf([disk])) };
  };
  return { site, early: await stateOf('early'), late: await stateOf('late') };
}

export const filesIn = async ({ bucket }: Pick<TestBucket, 'bucket'>): Promise<string[]> => [
  ...(await bucket.list('')).keys(),
];

export const idsIn = async (at: TestBucket['at']): Promise<string[]> =>
  (await call(at, 'list', null)).backups.map(({ id }) => id);
