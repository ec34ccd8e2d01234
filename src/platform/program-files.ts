// Where the program's own files are. It runs as a bundle in dist/program/, or from src/ in tests.

import { join } from 'node:path';
import entryPoints from './entry-points.json' with { type: 'json' };

export const isBundled = !import.meta.filename.endsWith('.ts');

/** The checkout, the package's directory, or the cache entry of the program. Like the bundle, this file is two folders below it. */
export const programRoot = join(import.meta.filename, '../../..');

/** A file that scripts/bundle.mjs writes. */
export const builtFile = (name: string): string => join(programRoot, 'dist/program', name);

/** The file that starts a process or a thread. */
export function entryPoint(name: keyof typeof entryPoints): string {
  return isBundled ? builtFile(`${name}.js`) : join(programRoot, 'src', entryPoints[name]);
}
