// The host of an ordinary machine: where it lives, and how commands find it without being told.

import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';

export const defaultHostDir = '/var/lib/holdfast';

export const configFileIn = (dir: string): string => join(dir, 'config.yaml');

/** `hidden`: the directory is closed to this user, as a host's directory is. */
export type HostSearch =
  { readonly kind: 'found'; readonly configFile: string } | { readonly kind: 'none' | 'hidden' };

/** Looks for a host in `dir`, or in exactly one of its subdirectories: older releases could not use a mount point
 * itself. */
export async function findHost(dir = defaultHostDir): Promise<HostSearch> {
  const own = await search(dir);
  if (own.kind !== 'none') return own;
  const names = await readdir(dir).catch(() => []);
  const inner = await Promise.all(
    names.filter((name) => !name.startsWith('.')).map((name) => search(join(dir, name))),
  );
  const [only, second] = inner.filter(({ kind }) => kind === 'found');
  return only !== undefined && second === undefined ? only : own;
}

async function search(dir: string): Promise<HostSearch> {
  const configFile = configFileIn(dir);
  try {
    await stat(configFile);
    return { kind: 'found', configFile };
  } catch (error) {
    return { kind: (error as NodeJS.ErrnoException).code === 'EACCES' ? 'hidden' : 'none' };
  }
}
