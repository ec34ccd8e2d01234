// Where the compiled helpers are: the guard, the process guest and the built-in guest. A built checkout and the Debian
// package ship them beside the program. Any other installation builds them on first use, into the cache.

import { existsSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { buildEntry, CacheError, entryOf, filesIn } from '../../../bin/cache.mjs';
import { installHint } from '../../model/debian-packages.ts';
import { HoldfastError } from '../../model/errors.ts';
import { programRoot } from '../../platform/program-files.ts';
import { assertInstalled, isInstalled } from './prerequisites.ts';
import { type ArtifactName, recipes } from './recipes.ts';

/** Only a checkout's user can be told to run `make`. */
export const isCheckout = (): boolean => existsSync(join(programRoot, 'Makefile'));

/** Only a checkout builds it. */
export const debianImage = join(programRoot, 'build/debian/debian.qcow2');

export interface Artifact {
  /** The directory that holds its files, once it is built. */
  readonly folder: string;
  /** What the machine needs to build it; nothing if it is built. */
  needs(): readonly string[];
  /** Builds it unless it exists. Rejects with `path-unusable`; a later call tries again. */
  ensure(progress: (line: string) => void): Promise<void>;
}

/** Builds nothing. Throws `path-unusable` if the artifact is not shipped and the cache cannot be used. */
export function locate(name: ArtifactName, root = programRoot): Artifact {
  const { what, shippedIn, files, sourceFolders, needs, script } = recipes[name];
  const isIn = (folder: string): boolean => files.every((file) => existsSync(join(folder, file)));
  const shipped = join(root, shippedIn);
  if (isIn(shipped)) return { folder: shipped, needs: () => [], ensure: async () => {} };

  const sources = sourceFolders
    .flatMap((folder) => filesIn(root, folder))
    .filter((file) => !file.endsWith('.ts'));
  if (sources.length === 0) {
    const text = `This installation lacks ${what}, which belongs in ${shipped}.`;
    throw new HoldfastError('path-unusable', text, { hint: 'Install Holdfast again.' });
  }
  const recipe = { name, what, root, sources, script };
  let folder: string;
  try {
    folder = entryOf(recipe);
  } catch (error) {
    throw explained(error);
  }
  let building: Promise<void> | null = null;
  const build = async (progress: (line: string) => void): Promise<void> => {
    if (existsSync(folder)) {
      const hint = 'Remove that directory, so that it is built again.';
      throw new HoldfastError('path-unusable', `Files are missing in ${folder}.`, { hint });
    }
    assertInstalled(`Building ${what}`, needs);
    progress(`building ${what} into ${folder} (first use) ...`);
    await buildEntry(recipe, folder, progress).catch((error: unknown) => {
      throw explained(error);
    });
  };
  return {
    folder,
    needs: () => (isIn(folder) ? [] : needs),
    async ensure(progress) {
      if (isIn(folder)) return;
      building ??= build(progress).finally(() => (building = null));
      await building;
    },
  };
}

/** Returns the path of the guard, and builds it if necessary. */
export async function readyGuard(progress: (line: string) => void = () => {}): Promise<string> {
  const guard = locate('guard');
  await guard.ensure(progress);
  return join(guard.folder, 'guard');
}

/** Whether the file belongs to the built-in guest in a cache, of this release or another. */
export function isOfCachedGuest(file: string): boolean {
  const entry = dirname(file);
  return /^guest-[0-9a-f]{16}$/.test(basename(entry)) && basename(dirname(entry)) === 'holdfast';
}

function explained(cause: unknown): unknown {
  if (!(cause instanceof CacheError)) return cause;
  // Only some kernels have compressed modules, so xz is not asked for beforehand.
  const lacksXz = /\bxz: not found/.test(cause.output) && !isInstalled('xz');
  const hint = lacksXz ? installHint(['xz']) : cause.hint;
  return new HoldfastError('path-unusable', cause.message, { hint, cause });
}
