// Creates and opens a repository: its store, `repository.json`, and its key.

import { randomBytes } from 'node:crypto';
import type { RepositoryAccess, RepositoryInfo } from '../../model/backup/backup.ts';
import { Codec, deriveKeys } from './codec.ts';
import { type Config, formatConfig, parseConfig } from './config/config.ts';
import { masterKeyOf, newEncryption, withKeys } from './config/master-key.ts';
import type { Job } from './job.ts';
import { DirectoryStore } from './store/directory-store.ts';
import type { Store, Urgency } from './store/store.ts';
import { noRepository, unusable } from './store/store.ts';
import { createThrottle } from './store/throttle.ts';
import { perform, type ResultOf, type Task, type TaskName } from './threads/tasks.ts';

export class Repository {
  /** Its path or URL, for messages. */
  readonly root: string;
  readonly store: Store;
  readonly info: RepositoryInfo;
  readonly codec: Codec;
  readonly threads: Job['threads'];
  readonly #masterKey: Buffer | null;

  /** Of two hosts that create a repository at once, one wins, and both use the result. */
  static async open(
    at: RepositoryAccess,
    job: Job,
    { create = false, isQuestion = false } = {},
  ): Promise<Repository> {
    const urgency = isQuestion ? 'question' : 'working';
    const store = await openStore(at, job, at.isTrial ? 'trial' : urgency);
    if (create && (await store.readConfig()) === null) await store.create(newConfig(at));
    const content = await store.readConfig((version) => identityOf(at, version));
    if (content === null) throw noRepository(at.path);
    return new Repository(at, store, parseConfig(at.path, content.toString()), job);
  }

  private constructor(at: RepositoryAccess, store: Store, config: Config, job: Job) {
    if (at.id !== undefined && at.id !== config.id) {
      throw unusable(`${at.path} is the repository ${config.id}, not ${at.id}`);
    }
    this.root = at.path;
    this.store = store;
    this.threads = job.threads;
    this.info = { id: config.id, encrypted: config.encryption !== null };
    this.#masterKey = masterKeyOf(at, config);
    this.codec = new Codec(this.#masterKey && deriveKeys(this.#masterKey));
  }

  /** The task's run must be left alone until this has settled. */
  async compute<Name extends TaskName>(task: Task<Name>): Promise<ResultOf<Name>> {
    const inline = (): ResultOf<Name> => perform(this.codec, task);
    return this.threads?.run(this.#masterKey?.toString('hex') ?? null, task, inline) ?? inline();
  }

  /** Afterwards exactly these keys, in base64, open the repository. */
  async setKeys(keys: readonly string[]): Promise<null> {
    if (this.#masterKey === null) throw unusable(`${this.root} is not encrypted`, '');
    const encryption = withKeys(this.#masterKey, keys);
    await this.store.replaceConfig(formatConfig({ id: this.info.id, encryption }));
    return null;
  }

  close(): void {
    this.store.close();
  }
}

/** What stays the same when the key changes; null if this version of `repository.json` cannot be opened. */
function identityOf(at: RepositoryAccess, content: Buffer): string | null {
  try {
    const config = parseConfig(at.path, content.toString());
    return `${config.id} ${masterKeyOf(at, config)?.toString('hex')}`;
  } catch {
    return null;
  }
}

function newConfig(at: RepositoryAccess): Buffer {
  return formatConfig({ id: randomBytes(16).toString('hex'), encryption: newEncryption(at) });
}

/** Chooses the store for an address. */
async function openStore(at: RepositoryAccess, job: Job, urgency: Urgency): Promise<Store> {
  const throttle = createThrottle(at.maxBytesPerSecond, job);
  if (!at.path.startsWith('s3://')) return new DirectoryStore(at.path, throttle);
  const { BucketStore } = await import('./s3/bucket-store.ts');
  return BucketStore.open(at, job, throttle, urgency);
}
