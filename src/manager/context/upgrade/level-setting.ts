// This host's copy of the cluster's feature level and floor. Both merge by maximum and take effect at once. They are
// then saved in two places: the level file, which outlives an emptied store, and the store's superblock, which older
// builds refuse to open.

import { asHoldfastError } from '../../../model/errors.ts';
import {
  type Build,
  buildTooOld,
  formatLevelFile,
  type Levels,
  noLevels,
  oldestLevel,
  parseLevelFile,
} from '../../../model/feature-level.ts';
import type { Job, Jobs } from '../../../ports/jobs.ts';
import type { Log } from '../../../ports/log.ts';
import type { SmallFile } from '../../../ports/small-file.ts';

const retryMs = 1000;

/** The floor in the superblock of this host's store. */
export interface StoreFloor {
  /** 0 if the store could not be opened. */
  floor(): number;
  /** Resolves when the floor is durable. */
  raiseFloor(floor: number): Promise<void>;
  /** Why the store is not in use, or null. */
  failure(): Error | null;
}

export interface LevelSettingOptions {
  readonly file: SmallFile;
  /** What `loadLevels` found in the file. */
  readonly loaded: Levels;
  readonly store: StoreFloor;
  readonly jobs: Jobs;
  readonly log: Log;
  /** Called when `saved` or `problem` has changed. */
  readonly onSaved: () => void;
}

/** Reads the level file. The store and the other hosts restore a missing or damaged one.
 * Rejects with `bad-request` if the cluster has locked this build out. */
export async function loadLevels(file: SmallFile, build: Build, log: Log): Promise<Levels> {
  const levels = await file.read().then(
    (text) => (text === null ? noLevels : parseLevelFile(text)),
    () => null,
  );
  if (levels === null) {
    log.error('the level file is damaged; restoring it from the store and the other hosts');
    return noLevels;
  }
  if (levels.floor > build.supportedLevel) throw buildTooOld('This cluster', levels.floor, build);
  return levels;
}

export class LevelSetting {
  readonly #options: LevelSettingOptions;
  #current: Levels;
  #inFile: Levels;
  #saveError: string | null = null;
  #isSaving = false;
  readonly #job: Job;

  constructor(options: LevelSettingOptions) {
    const { loaded, store } = options;
    this.#options = options;
    this.#job = options.jobs.add('feature-level', {
      intervalMs: retryMs,
      run: () => this.#attempt(),
    });
    this.#inFile = loaded;
    this.#current = {
      floor: Math.max(loaded.floor, store.floor(), oldestLevel),
      level: Math.max(loaded.level, oldestLevel),
    };
  }

  get current(): Levels {
    return this.#current;
  }

  /** What is durable: the floor in both places, the level in the file. */
  get saved(): Levels {
    const floor = Math.min(this.#inFile.floor, this.#options.store.floor());
    return { floor, level: Math.min(floor, this.#inFile.level) };
  }

  /** Why this host cannot save higher levels, or null. */
  get problem(): string | null {
    return this.#options.store.failure()?.message ?? this.#saveError;
  }

  /** Returns whether anything rose. */
  merge(other: Levels): boolean {
    const { floor, level } = this.#current;
    if (other.floor <= floor && other.level <= level) return false;
    this.#current = { floor: Math.max(floor, other.floor), level: Math.max(level, other.level) };
    this.save();
    return true;
  }

  /** Saves in the background what is not durable yet, and retries until it is. */
  save(): void {
    if (!this.#isSaving && !this.#isSaved()) this.#job.start('now');
  }

  /** A failed store is not written to. It gets the floor from the file when it is next opened. */
  #isSaved(): boolean {
    const { store } = this.#options;
    const isInStore = store.floor() >= this.#current.floor || store.failure() !== null;
    return isInStore && isSame(this.#inFile, this.#current);
  }

  async #write(levels: Levels): Promise<void> {
    const { file, store } = this.#options;
    if (!isSame(this.#inFile, levels)) {
      await file.write(formatLevelFile(levels));
      this.#inFile = levels;
    }
    if (!this.#job.isStopped && store.failure() === null) await store.raiseFloor(levels.floor);
  }

  async #attempt(): Promise<'idle' | undefined> {
    if (this.#isSaved()) return 'idle';
    const { log, onSaved } = this.#options;
    this.#isSaving = true;
    const error = await this.#write(this.#current).then(
      () => null,
      (error: unknown) => asHoldfastError(error).message,
    );
    this.#isSaving = false;
    if (this.#job.isStopped || (error !== null && error === this.#saveError)) return undefined;
    this.#saveError = error;
    if (error === null) this.save();
    else log.error(`cannot save the feature level: ${error}`);
    onSaved();
    return undefined;
  }
}

function isSame(a: Levels, b: Levels): boolean {
  return a.floor === b.floor && a.level === b.level;
}
