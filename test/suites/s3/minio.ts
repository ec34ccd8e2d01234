// A real S3 server. It starts only under scripts/own-network.sh, where it can reach nothing but the test.

import { type ChildProcess, spawn } from 'node:child_process';
import { randomBytes, randomInt } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { networkInterfaces, tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Bucket } from '../../../src/backup/worker/s3/bucket.ts';
import { S3Client } from '../../../src/backup/worker/s3/client.ts';
import type { RepositoryAccess, S3Settings } from '../../../src/model/backup/backup.ts';

export const minioProgram = join(import.meta.dirname, '../../../build/minio/bin/minio');

export interface TestBucket {
  readonly at: RepositoryAccess & { readonly s3: S3Settings };
  /** The objects under the repository's prefix. */
  readonly bucket: Bucket;
}

export function clientOf(settings: S3Settings, bucket: string): S3Client {
  const job = {
    signal: new AbortController().signal,
    async step() {},
    async confirm() {},
    progress() {},
  };
  return new S3Client(settings, bucket, job, async () => {});
}

export function minioEnvironment(
  { accessKeyId, secretAccessKey, region }: Omit<S3Settings, 'endpoint'>,
  folder: string,
) {
  const marks = Object.entries(process.env).filter(([name]) =>
    name.startsWith('HOLDFAST_TEST_RUN'),
  );
  return {
    ...Object.fromEntries(marks),
    HOME: folder,
    MINIO_ROOT_USER: accessKeyId,
    MINIO_ROOT_PASSWORD: secretAccessKey,
    MINIO_SITE_REGION: region,
    MINIO_DOMAIN: 's3.test',
    MINIO_UPDATE: 'off',
    MINIO_CALLHOME_ENABLE: 'off',
    MINIO_BROWSER: 'off',
  };
}

export class Minio {
  readonly settings: S3Settings;
  readonly #folder: string;
  readonly #child: ChildProcess;
  readonly #exited: Promise<unknown>;
  #buckets = 0;

  static async start(parent = tmpdir()): Promise<Minio> {
    if (Object.keys(networkInterfaces()).join() !== 'lo')
      throw new Error('run this under scripts/own-network.sh');
    const minio = new Minio(mkdtempSync(join(parent, 'minio-')));
    const health = `${minio.settings.endpoint}/minio/health/cluster`;
    while (!(await fetch(health).catch(() => null))?.ok) {
      if (await Promise.race([minio.#exited, sleep(100)])) throw new Error('MinIO has exited');
    }
    return minio;
  }

  private constructor(folder: string) {
    const address = `127.0.0.1:${randomInt(10_000, 30_000)}`;
    const [accessKeyId, secretAccessKey] = ['holdfast-test', randomBytes(16).toString('hex')];
    this.settings = {
      endpoint: `http://${address}`,
      region: 'us-east-1',
      accessKeyId,
      secretAccessKey,
    };
    this.#folder = folder;
    this.#child = spawn(minioProgram, ['server', '--address', address, join(folder, 'data')], {
      env: minioEnvironment(this.settings, folder),
      stdio: 'ignore',
    });
    this.#exited = once(this.#child, 'exit');
  }

  /** With `lockDays`, it has Object Lock and so versions. */
  async newBucket({ lockDays }: { readonly lockDays?: number } = {}): Promise<TestBucket> {
    const name = `bucket-${++this.#buckets}`;
    const client = clientOf(this.settings, name);
    const headers = { 'X-Amz-Bucket-Object-Lock-Enabled': String(lockDays !== undefined) };
    await client.send({ method: 'PUT', headers });
    const s3 = { ...this.settings, ...(lockDays && { lockDays }) };
    return {
      at: { path: `s3://${name}/site/a`, s3 },
      bucket: await Bucket.open(client, 'site/a/'),
    };
  }

  async stop(): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.#exited;
    rmSync(this.#folder, { recursive: true, force: true });
  }
}

/** Deletes every version that the server lets go, and then overwrites and deletes every object. */
export async function deleteEverything(bucket: Bucket): Promise<void> {
  for (const { file, versions } of (await bucket.list('')).values()) {
    for (const version of versions) await bucket.deleteVersion(version);
    await bucket.put(file, Buffer.from('overwritten'));
    await bucket.deleteVersion({ file, id: null });
  }
}
