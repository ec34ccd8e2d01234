// A durable small file with a seal and a copy (model/primitives/seal.ts). Reading it repairs either one from the other.

import { rm } from 'node:fs/promises';
import { Mutex } from '../../model/primitives/mutex.ts';
import {
  copyOf,
  type FileDamage,
  judge,
  seal,
  unseal,
  type Verdict,
} from '../../model/primitives/seal.ts';
import type { SmallFile } from '../../ports/small-file.ts';
import { smallFile, writeFileDurably } from './durable-file.ts';

export interface SealedFileOptions {
  readonly path: string;
  readonly label: string;
  readonly onDamage: (damage: FileDamage) => void;
}

export class SealedFile implements SmallFile {
  readonly #options: SealedFileOptions;
  readonly #turns = new Mutex();
  /** Null until the files have been read. */
  #sequence: number | null = null;
  /** What was last reported, so that damage which lasts is reported once. */
  #reported = 'null';

  constructor(options: SealedFileOptions) {
    this.#options = options;
  }

  /** The text is empty, which is no JSON, if both files are damaged. A full device only postpones a repair. */
  read(): Promise<string | null> {
    return this.#turns.run(async () => {
      const { content, damage, needsWrite } = await this.#examine();
      if (content !== null && needsWrite) await this.#write(content).catch(() => {});
      return content ?? (damage === null ? null : '');
    });
  }

  write(content: string): Promise<void> {
    return this.#turns.run(async () => {
      if (this.#sequence === null) await this.#examine();
      await this.#write(content);
    });
  }

  async #examine(): Promise<Verdict> {
    const { path, label, onDamage } = this.#options;
    const failures: unknown[] = [];
    const read = async (from: string) => {
      const text = await smallFile(from)
        .read()
        .catch((error: unknown) => {
          failures.push(error);
          return '';
        });
      return unseal(text, label);
    };
    const verdict = judge(path, await read(path), await read(copyOf(path)), true);
    if (verdict.content === null && failures.length > 0) throw failures[0];
    this.#sequence = Math.max(this.#sequence ?? 0, verdict.sequence);
    const found = JSON.stringify(verdict.damage);
    if (verdict.damage !== null && found !== this.#reported) onDamage(verdict.damage);
    this.#reported = found;
    return verdict;
  }

  async #write(content: string): Promise<void> {
    const { path, label } = this.#options;
    this.#sequence = (this.#sequence ?? 0) + 1;
    const text = seal(content, label, this.#sequence);
    await writeFileDurably(path, text);
    // No copy is better than one that lacks an acknowledged change.
    await writeFileDurably(copyOf(path), text)
      .catch(() => rm(copyOf(path), { force: true }))
      .catch(() => {});
    this.#reported = 'null';
  }
}
