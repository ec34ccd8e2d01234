// Finds the program of an installation that ships only sources, as npm's do, and builds it on first use.
//
// No install script could do that: users disable them, and npm cannot install a git URL globally if the package has a
// script named `build`, `prepare`, `prepack`, `preinstall`, `install` or `postinstall`.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { buildEntry, CacheError, entryOf, filesIn } from './cache.mjs';

const root = join(import.meta.dirname, '..');

/** Resolves with the program's main file. If it cannot be built, says why and exits. */
export async function cachedProgram() {
  const recipe = {
    name: 'program',
    what: 'the program',
    root,
    sources: [
      ...['package.json', 'tsconfig.json', 'scripts/bundle.mjs', 'bin/cache.mjs'],
      ...filesIn(root, 'src', { recursive: true }),
      ...filesIn(root, 'native', { recursive: true }),
      ...filesIn(root, 'guest'),
      'scripts/build-web.mjs',
      ...filesIn(root, 'web', { recursive: true }),
    ],
    script: '"$node" scripts/bundle.mjs "$out"; "$node" scripts/build-web.mjs "$out"',
  };
  try {
    const entry = entryOf(recipe);
    if (!existsSync(entry)) {
      console.error(`building the program into ${entry} (first use) ...`);
      await buildEntry(recipe, entry);
    }
    return join(entry, 'dist/program/main.js');
  } catch (error) {
    if (!(error instanceof CacheError)) throw error;
    const lines =
      error.output === ''
        ? [`error: ${error.message}`, error.hint]
        : [error.output, 'error: Cannot build the program.', error.hint || reinstall];
    console.error(lines.join('\n').trim());
    return process.exit(1);
  }
}

const reinstall =
  'If a package is missing, install Holdfast again with `npm install --include=optional`.';
