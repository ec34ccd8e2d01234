// Creates and opens a repository: its directories, `repository.json`, and its key.

import { createHash, randomBytes } from 'node:crypto';
import {
  linkSync,
  lstatSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
} from 'node:fs';
import { dirname } from 'node:path';
import type { RepositoryAddress, RepositoryInfo } from '../../../model/backup/backup.ts';
import { HoldfastError } from '../../../model/errors.ts';
import { Codec, deriveKeys, type Keys } from './codec.ts';
import {
  errnoOf,
  exists,
  gone,
  makeDirectory,
  readWhole,
  syncDirectory,
  unless,
  writeDurably,
} from './files.ts';

const configFile = 'repository.json';
const format = 'holdfast-backup';
const version = 1;
const directories = ['backups', 'incoming', 'removed', 'packs', 'refs', 'damaged'] as const;
type Directory = (typeof directories)[number];
/** What file systems and file servers put into an empty share, and the drafts of `configFile`. */
const ignored = /^(lost\+found|\.snapshots?|\.zfs|#recycle|@eaDir|\.repository-[0-9a-f]+)$/;
const [minKeyBytes, maxKeyBytes] = [16, 4096];

interface Config {
  readonly id: string;
  readonly encryption: { readonly salt: string; readonly keyCheck: string } | null;
}

export class Repository {
  readonly root: string;
  readonly info: RepositoryInfo;
  readonly codec: Codec;

  constructor(at: RepositoryAddress) {
    const config = readConfig(at.path);
    if (at.id !== undefined && at.id !== config.id) {
      throw unusable(`${at.path} is the repository ${config.id}, not ${at.id}`);
    }
    for (const directory of directories) {
      const status = lstatSync(`${at.path}/${directory}`, { throwIfNoEntry: false });
      if (status?.isDirectory() === false)
        throw unusable(`${at.path}/${directory} is no directory`);
    }
    this.root = at.path;
    this.info = { id: config.id, encrypted: config.encryption !== null };
    this.codec = new Codec(keysOf(at, config));
  }

  path(directory: Directory, ...names: readonly string[]): string {
    return [this.root, directory, ...names].join('/');
  }

  /** Sorted. A copy of the repository may lack its empty directories. */
  names(directory: Directory, pattern: RegExp): string[] {
    let names: string[] = [];
    if (!unless(gone, () => (names = readdirSync(this.path(directory))))) this.assertPresent();
    return names.filter((name) => pattern.test(name)).sort();
  }

  /** Tells a file that is missing from a repository that is. */
  assertPresent(): void {
    if (readConfig(this.root).id !== this.info.id) throw unusable(`${this.root} was replaced`);
  }

  prepareForWriting(): void {
    makeDirectories(this.root);
  }
}

/** Does nothing if the repository exists. Of two hosts that create it at once, one wins, and both use the result. */
export function createRepository(at: RepositoryAddress): void {
  const root = at.path;
  const path = `${root}/${configFile}`;
  if (exists(path)) return;
  const salt = randomBytes(16).toString('hex');
  const keys = at.keyFile === undefined ? null : deriveKeys(readKey(at.keyFile), salt);
  if (!exists(dirname(root))) throw unusable(`The directory ${dirname(root)} does not exist`);
  if (unless(['EEXIST'], () => makeDirectory(root))) syncDirectory(dirname(root));
  const isOwn = (name: string): boolean =>
    directories.some((one) => one === name) && readdirSync(`${root}/${name}`).length === 0;
  if (!readdirSync(root).every((name) => ignored.test(name) || isOwn(name))) {
    if (exists(path)) return;
    throw unusable(`${root} is neither empty nor a repository`, 'Choose a new or empty directory.');
  }
  makeDirectories(root);
  const id = randomBytes(16).toString('hex');
  const config = { id, encryption: keys && { salt, keyCheck: keys.check } };
  const text = JSON.stringify({ format, version, ...config, checksum: sumOf(config) }, null, 2);
  const draft = `${root}/.repository-${id}`;
  try {
    writeDurably(draft, Buffer.from(`${text}\n`));
    const link = (): boolean => unless(['EEXIST'], () => linkSync(draft, path));
    const hasLinks = unless(['EPERM', 'ENOTSUP', 'ENOSYS'], link);
    if (!hasLinks && !exists(path)) renameSync(draft, path);
  } finally {
    rmSync(draft, { force: true });
  }
  syncDirectory(root);
}

function makeDirectories(root: string): void {
  const made = directories.filter((name) =>
    unless(['EEXIST'], () => makeDirectory(`${root}/${name}`)),
  );
  if (made.length > 0) syncDirectory(root);
}

function unusable(text: string, todo?: string): HoldfastError {
  return new HoldfastError('repository-unusable', text, todo === undefined ? {} : { todo });
}

function sumOf({ id, encryption }: Config): string {
  const fields = [format, version, id, encryption?.salt ?? '', encryption?.keyCheck ?? ''];
  return createHash('sha256').update(fields.join('\n')).digest('hex');
}

function readConfig(root: string): Config {
  if (!unless([...gone, 'ENOTDIR'], () => lstatSync(`${root}/${configFile}`))) {
    throw unusable(`There is no backup repository at ${root}`);
  }
  const text = readWhole(root, configFile, 4096).toString();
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

function keysOf({ path, keyFile }: RepositoryAddress, { encryption }: Config): Keys | null {
  if (encryption === null && keyFile === undefined) return null;
  if (encryption === null) {
    const todo = 'Leave out --key-file, or use a new directory for encrypted backups.';
    throw new HoldfastError('wrong-key', `The repository ${path} is not encrypted`, { todo });
  }
  if (keyFile === undefined) {
    const todo = 'Give its key with --key-file.';
    throw new HoldfastError('wrong-key', `The repository ${path} is encrypted`, { todo });
  }
  const keys = deriveKeys(readKey(keyFile), encryption.salt);
  if (keys.check === encryption.keyCheck) return keys;
  throw new HoldfastError('wrong-key', `${keyFile} is not the key of the repository ${path}`);
}

/** A final newline is not part of the key, so that a key survives being typed in again. */
function readKey(keyFile: string): Buffer {
  let content = Buffer.alloc(0);
  try {
    const status = statSync(keyFile);
    if (status.isFile() && status.size <= maxKeyBytes) content = readFileSync(keyFile);
  } catch (error) {
    const text = `The key file ${keyFile} cannot be read (${errnoOf(error)})`;
    throw new HoldfastError('wrong-key', text, { todo: 'It must exist on the hosts.' });
  }
  const key = content.at(-1) === 0x0a ? content.subarray(0, -1) : content;
  if (key.length >= minKeyBytes) return key;
  const text = `The key file ${keyFile} must be a file of ${minKeyBytes} to ${maxKeyBytes} bytes`;
  throw new HoldfastError('wrong-key', text, {
    todo: 'Create a key with `head -c 32 /dev/urandom | base64`.',
  });
}
