// What the commands of the gate and of the rotation check before they run a part.

import { basename } from 'node:path';
import { type ParseArgsConfig, parseArgs } from 'node:util';
import type { Part } from './parts.ts';
import { passesPath } from './passes.ts';
import { git } from './run-part.ts';

export function fail(text: string): never {
  console.error(`${basename(process.argv[1] ?? '', '.ts')}: ${text}`);
  process.exit(2);
}

export function parseCommandLine<const Options extends ParseArgsConfig['options']>(
  options: Options,
) {
  try {
    return parseArgs({ allowPositionals: true, options });
  } catch (error) {
    return fail((error as Error).message);
  }
}

export function named(names: readonly string[], parts: readonly Part[]): Part[] {
  const known = parts.map(({ name }) => name);
  const unknown = names.find((name) => !known.includes(name));
  if (unknown !== undefined) fail(`${unknown} is not one of ${known.join(', ')}`);
  return parts.filter(({ name }) => names.includes(name));
}

/** The rotation's record may differ from the commit, because no part depends on it. */
export const isCheckoutOf = (commit: string): boolean =>
  git('status', '--porcelain', '--untracked-files=all', '--', `:!${passesPath}`) === '' &&
  git('rev-parse', 'HEAD') === commit;
