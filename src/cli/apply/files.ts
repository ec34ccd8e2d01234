// The files that `apply -f` reads: a directory stands for the YAML files directly in it.

import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { UsageError } from '../shell/failure.ts';

export async function withDirectoriesExpanded(paths: readonly string[]): Promise<string[]> {
  return (await Promise.all(paths.map(filesAt))).flat();
}

async function filesAt(path: string): Promise<string[]> {
  const status = path === '-' ? null : await stat(path).catch(() => null); // the reader says why
  if (status?.isDirectory() !== true) return [path];
  // Hidden files are those of editors and of other tools.
  const names = (await readdir(path)).filter((name) => /^[^.].*\.ya?ml$/i.test(name));
  if (names.length === 0) throw new UsageError(`${path} contains no .yaml or .yml file.`, '');
  return names.sort().map((name) => join(path, name));
}
