// The store of a repository in a directory.

import { readdirSync, readFileSync, renameSync, unlinkSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  attempt,
  exists,
  InputFile,
  Missing,
  makeDirectory,
  mark,
  readWhole,
  syncDirectory,
  Unreadable,
} from '../files.ts';
import type { Job } from '../job.ts';
import { Directory } from './directory.ts';
import { DirectoryDraft } from './directory-draft.ts';
import { isHeld, placeHold, releaseHold } from './directory-holds.ts';
import { dropCheckpoints, prune, syncWithdrawals, withdrawAll } from './directory-prune.ts';
import {
  backupName,
  catalogFile,
  configFile,
  handoverName,
  type PacksOf,
  packName,
  type Source,
  type Store,
  type StoreDraft,
} from './store.ts';
import type { Throttle } from './throttle.ts';

const maxOpenFiles = 64;
const retryAfterMs = [50, 500];

export class DirectoryStore implements Store {
  readonly isRemote = false;
  readonly #directory: Directory;
  readonly #throttle: Throttle;
  readonly #open = new Map<string, InputFile>();

  constructor(root: string, throttle: Throttle) {
    this.#throttle = throttle;
    this.#directory = new Directory(root);
  }

  readConfig(): Promise<Buffer | null> {
    return this.#retrying(() => this.#directory.readConfig());
  }

  async create(config: Buffer): Promise<void> {
    this.#directory.create(config);
  }

  async replaceConfig(config: Buffer): Promise<void> {
    this.#directory.assertPresent();
    this.#directory.writeFile(configFile, config, renameSync);
  }

  async read(file: string, position: number, length: number): Promise<Buffer> {
    const data = await this.#retrying(() => this.#input(file).read(position, length));
    await this.#throttle(data.length);
    return data;
  }

  readWhole(file: string, maxBytes: number): Promise<Buffer> {
    const read = (path: string): Buffer => readWhole(this.#directory.root, path, maxBytes);
    return this.#retrying(() => this.#evenIfRemoved(file, read));
  }

  readIntact<Result>(_file: string, check: (source: Source) => Promise<Result>): Promise<Result> {
    return check(this);
  }

  async backups(among?: readonly string[]): Promise<string[]> {
    if (among === undefined) return this.backupFolders();
    const isThere = (id: string): boolean => exists(this.#directory.path('backups', id));
    const found = among.filter((id) => backupName.test(id) && isThere(id));
    if (found.length < among.length) this.#directory.assertPresent();
    return found.sort();
  }

  async backupFolders(): Promise<string[]> {
    return this.#directory.names('backups', backupName);
  }

  async replaceCatalog(catalog: Buffer): Promise<void> {
    this.#directory.assertPresent();
    this.#directory.writeFile(catalogFile, catalog, renameSync);
  }

  async hasBackup(id: string): Promise<boolean> {
    if (exists(this.#directory.path('backups', id))) return true;
    this.#directory.assertPresent();
    return false;
  }

  async locked(): ReturnType<Store['locked']> {
    return [];
  }

  async hasNote(file: string): Promise<boolean> {
    return exists(`${this.#directory.root}/${file}`);
  }

  async setNote(file: string, isSet: boolean): Promise<void> {
    const path = `${this.#directory.root}/${file}`;
    if (file.startsWith('damaged/')) attempt(() => makeDirectory(this.#directory.path('damaged')));
    attempt(() => (isSet ? mark(path) : unlinkSync(path)));
  }

  async writeAttachment(id: string, name: string, data: Buffer): Promise<void> {
    this.#directory.assertPresent();
    this.#directory.writeFile(`backups/${id}/${name}`, data, renameSync);
    syncDirectory(this.#directory.path('backups', id));
  }

  async filesOf(id: string): Promise<string[]> {
    return readdirSync(this.#directory.path('backups', id));
  }

  async handovers(): Promise<string[]> {
    return this.#directory.names('handovers', handoverName);
  }

  async writeOnce(file: string, data: Buffer): Promise<void> {
    this.#directory.assertPresent();
    this.#directory.writeOnce(file, data);
  }

  async probe(): Promise<string[]> {
    this.#directory.writeFile('', Buffer.from('probe'), (draft) => readFileSync(draft));
    return [];
  }

  async damagedPacks(): Promise<string[]> {
    return this.#directory.names('damaged', packName);
  }

  async begin(id: string): Promise<StoreDraft> {
    return new DirectoryDraft(this.#directory, id, this.#throttle);
  }

  async checkpoints(): ReturnType<Store['checkpoints']> {
    return this.#directory
      .names('incoming', backupName)
      .flatMap((backup) => this.#directory.checkpointsOf(backup).map((name) => ({ backup, name })));
  }

  async dropCheckpoints(id: string, job: Job): Promise<void> {
    // NFS keeps a file that is deleted while it is open.
    this.close();
    await dropCheckpoints(this.#directory, id, job);
  }

  async hold(id: string, reader: string): Promise<void> {
    placeHold(this.#directory, id, reader);
  }

  async release(id: string, reader: string): Promise<void> {
    releaseHold(this.#directory, id, reader);
  }

  async withdraw(backups: readonly string[], job: Job): ReturnType<Store['withdraw']> {
    await withdrawAll(this.#directory, backups, job);
    syncWithdrawals(this.#directory);
    return [];
  }

  prune(backups: readonly string[], packsOf: PacksOf, job: Job): ReturnType<Store['prune']> {
    return prune(this.#directory, backups, packsOf, job);
  }

  close(): void {
    for (const input of this.#open.values()) input.close();
    this.#open.clear();
  }

  #input(file: string): InputFile {
    let input = this.#open.get(file);
    if (input === undefined) {
      if (this.#open.size >= maxOpenFiles) this.close();
      input = this.#evenIfRemoved(file, (path) => new InputFile(this.#directory.root, path));
      this.#open.set(file, input);
    }
    return input;
  }

  #evenIfRemoved<Result>(file: string, open: (path: string) => Result): Result {
    try {
      return open(file);
    } catch (error) {
      const [folder, id = '', name] = file.split('/');
      const isElsewhere =
        error instanceof Missing &&
        folder === 'backups' &&
        exists(this.#directory.path('removed', id)) &&
        isHeld(this.#directory, id);
      if (!isElsewhere) throw error;
      return open(`removed/${id}/${name}`);
    }
  }

  async #retrying<Result>(read: () => Result): Promise<Result> {
    for (const waitMs of retryAfterMs) {
      try {
        return read();
      } catch (error) {
        if (!(error instanceof Unreadable)) throw error;
      }
      this.close();
      await sleep(waitMs);
    }
    return read();
  }
}
