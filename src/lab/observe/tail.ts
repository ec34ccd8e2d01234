// `tail -f` by whole lines. A large lab follows thousands of files, and most do not exist or have not grown: those cost
// only a `stat`.

import { closeSync, openSync, readSync, statSync } from 'node:fs';
import { valueOr } from '../../model/primitives/value-or.ts';

export class Tail {
  readonly #path: string;
  #offset = 0;
  #rest = '';

  constructor(path: string) {
    this.#path = path;
  }

  /** The lines that were completed since the last call; none if there is no file yet. */
  lines(): string[] {
    const size = statSync(this.#path, { throwIfNoEntry: false })?.size ?? 0;
    if (size <= this.#offset) return [];
    const file = valueOr(() => openSync(this.#path, 'r'), null);
    if (file === null) return []; // removed in between
    try {
      const bytes = Buffer.alloc(size - this.#offset);
      const read = readSync(file, bytes, 0, bytes.length, this.#offset);
      this.#offset += read;
      const lines = (this.#rest + bytes.toString('latin1', 0, read)).split('\n');
      this.#rest = lines.pop() as string;
      return lines;
    } finally {
      closeSync(file);
    }
  }
}
