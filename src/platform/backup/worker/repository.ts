// Creates and opens a repository: its store, `repository.json`, and its key.

import { createHash, randomBytes } from 'node:crypto';
import { readFileSync, statSync } from 'node:fs';
import type { RepositoryAccess, RepositoryInfo } from '../../../model/backup/backup.ts';
import { HoldfastError } from '../../../model/errors.ts';
import { Codec, deriveKeys, type Keys } from './codec.ts';
import { errnoOf } from './files.ts';
import type { Job } from './job.ts';
import { openStore } from './store/open.ts';
import { configFile, type Store, unusable } from './store/store.ts';

const format = 'holdfast-backup';
const version = 1;
const [minKeyBytes, maxKeyBytes] = [16, 4096];

interface Config {
  readonly id: string;
  readonly encryption: { readonly salt: string; readonly keyCheck: string } | null;
}

export class Repository {
  /** Its path or URL, for messages. */
  readonly root: string;
  readonly store: Store;
  readonly info: RepositoryInfo;
  readonly codec: Codec;

  /** Of two hosts that create a repository at once, one wins, and both use the result. */
  static async open(at: RepositoryAccess, job: Job, { create = false } = {}): Promise<Repository> {
    const store = await openStore(at, job);
    if (create && (await store.readConfig()) === null) await store.create(newConfig(at));
    const content = await store.readConfig();
    if (content === null) throw unusable(`There is no backup repository at ${at.path}`);
    return new Repository(at, store, parseConfig(at.path, content.toString()));
  }

  private constructor(at: RepositoryAccess, store: Store, config: Config) {
    if (at.id !== undefined && at.id !== config.id) {
      throw unusable(`${at.path} is the repository ${config.id}, not ${at.id}`);
    }
    this.root = at.path;
    this.store = store;
    this.info = { id: config.id, encrypted: config.encryption !== null };
    this.codec = new Codec(keysOf(at, config));
  }

  close(): void {
    this.store.close();
  }
}

function newConfig(at: RepositoryAccess): Buffer {
  const salt = randomBytes(16).toString('hex');
  const encryption = hasKey(at) ? { salt, keyCheck: deriveKeys(readKey(at), salt).check } : null;
  const config = { id: randomBytes(16).toString('hex'), encryption };
  const text = JSON.stringify({ format, version, ...config, checksum: sumOf(config) }, null, 2);
  return Buffer.from(`${text}\n`);
}

function sumOf({ id, encryption }: Config): string {
  const fields = [format, version, id, encryption?.salt ?? '', encryption?.keyCheck ?? ''];
  return createHash('sha256').update(fields.join('\n')).digest('hex');
}

function parseConfig(root: string, text: string): Config {
  const todo = 'Restore that file from a copy.';
  const corrupt = new HoldfastError('backup-damaged', `${root}/${configFile} is corrupt`, { todo });
  let found: Config & Record<string, unknown>;
  try {
    found = { ...JSON.parse(text) };
  } catch {
    throw corrupt;
  }
  if (found.format === format && typeof found.version === 'number' && found.version > version) {
    throw unusable(`${root} has the format version ${found.version}`, 'Use a newer release.');
  }
  const { id, encryption } = found;
  const fields = encryption === null ? [id] : [id, encryption?.salt, encryption?.keyCheck];
  const isHex = fields.every(
    (field) => typeof field === 'string' && /^[0-9a-f]{32,64}$/.test(field),
  );
  if (!isHex || found.checksum !== sumOf(found)) throw corrupt;
  return { id, encryption };
}

const hasKey = ({ key, keyFile }: RepositoryAccess): boolean => (key ?? keyFile) !== undefined;

function keysOf(at: RepositoryAccess, { encryption }: Config): Keys | null {
  const { path, keyFile = 'The given key' } = at;
  if (encryption === null && !hasKey(at)) return null;
  if (encryption === null) {
    const todo = 'Leave out --key-file, or use a new directory for encrypted backups.';
    throw new HoldfastError('wrong-key', `The repository ${path} is not encrypted`, { todo });
  }
  if (!hasKey(at)) {
    const todo = 'Give its key with --key-file.';
    throw new HoldfastError('wrong-key', `The repository ${path} is encrypted`, { todo });
  }
  const keys = deriveKeys(readKey(at), encryption.salt);
  if (keys.check === encryption.keyCheck) return keys;
  throw new HoldfastError('wrong-key', `${keyFile} is not the key of the repository ${path}`);
}

function readKeyFile(keyFile: string): Buffer {
  try {
    const status = statSync(keyFile);
    return status.isFile() && status.size <= maxKeyBytes ? readFileSync(keyFile) : Buffer.alloc(0);
  } catch (error) {
    const text = `The key file ${keyFile} cannot be read (${errnoOf(error)})`;
    throw new HoldfastError('wrong-key', text, { todo: 'It must exist on the hosts.' });
  }
}

/** A final newline is not part of the key, so that a key survives being typed in again. */
function readKey({ key: base64 = '', keyFile }: RepositoryAccess): Buffer {
  const content = keyFile === undefined ? Buffer.from(base64, 'base64') : readKeyFile(keyFile);
  const key = content.at(-1) === 0x0a ? content.subarray(0, -1) : content;
  if (key.length >= minKeyBytes) return key;
  const subject = keyFile === undefined ? 'The key' : `The key file ${keyFile}`;
  const text = `${subject} must be a file of ${minKeyBytes} to ${maxKeyBytes} bytes`;
  throw new HoldfastError('wrong-key', text, {
    todo: 'Create a key with `head -c 32 /dev/urandom | base64`.',
  });
}
