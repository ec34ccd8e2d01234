// A guest's launch record, in memory and in `launch.json`, where a later daemon finds it. An update takes effect in
// memory at once; the writes are serialised.

import { Mutex } from '../../model/primitives/mutex.ts';
import { type LaunchChange, type LaunchRecord, type RunFiles, writeRecord } from '../run-files.ts';

export class LaunchFile {
  readonly #files: RunFiles;
  #record: LaunchRecord | null;
  readonly #writes = new Mutex();

  constructor(files: RunFiles, record: LaunchRecord | null) {
    this.#files = files;
    this.#record = record;
  }

  /** Null if the record was lost; updates then do nothing. */
  get record(): LaunchRecord | null {
    return this.#record;
  }

  /** Resolves when the writes queued so far have finished or failed. */
  idle(): Promise<void> {
    return this.#writes.idle();
  }

  update(change: LaunchChange): Promise<void> {
    if (this.#record === null) return Promise.resolve();
    const record = { ...this.#record, ...change };
    this.#record = record;
    return this.#writes.run(() => writeRecord(this.#files, record));
  }
}
