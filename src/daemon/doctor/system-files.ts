// Reads the small files in which Linux describes a machine, below a root that a test can choose.

import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { valueOr } from '../../model/primitives/value-or.ts';

export class SystemFiles {
  readonly root: string;

  constructor(root = '/') {
    this.root = root;
  }

  has(path: string): boolean {
    return existsSync(join(this.root, path));
  }

  /** Trimmed; null if it cannot be read. */
  text(path: string): string | null {
    return valueOr(() => readFileSync(join(this.root, path), 'utf8').trim(), null);
  }

  /** Sorted; empty if the folder cannot be read. */
  names(path: string): string[] {
    return valueOr(() => readdirSync(join(this.root, path)).sort(), []);
  }
}
