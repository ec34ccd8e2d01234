// Paths as users write them in files.

import { homedir } from 'node:os';
import { resolve } from 'node:path';

/** Makes a path of a file in `folder` absolute. No shell has expanded its `~`. */
export function resolvePath(folder: string, path: string): string {
  return resolve(folder, withHome(path));
}

export function withHome(path: string): string {
  return /^~(\/|$)/.test(path) ? homedir() + path.slice(1) : path;
}
