// What is mounted, and what /etc/fstab mounts at boot, as findmnt reads them. Listing them asks no drive, which might hang.

import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { runTool } from '../../platform/tool.ts';

export interface Mount {
  readonly source: string;
  readonly target: string;
  readonly fstype: string;
  readonly options: string | null;
  /** The folder of the file system that is mounted. Null in fstab. */
  readonly fsroot: string | null;
}

/** `root` is `/`, except in tests. */
export const fstabOf = (root: string): string => join(root, 'etc/fstab');
export const hasSystemd = (root: string): boolean => existsSync(join(root, 'run/systemd/system'));

/** Null if the program has found nothing, which findmnt and findfs say with the status 1. */
export function lookUp(program: string, ...args: string[]): Promise<string | null> {
  return runTool(program, args).catch((error: Error) => {
    if ((error.cause as { readonly code?: unknown }).code === 1) return null;
    throw error;
  });
}

async function table(...options: string[]): Promise<Mount[]> {
  const columns = ['--output', 'SOURCE,TARGET,FSTYPE,OPTIONS,FSROOT'];
  const listing = await lookUp('findmnt', '--json', '--list', ...columns, ...options);
  const mounts = listing ? (JSON.parse(listing) as { filesystems: Mount[] }).filesystems : [];
  return mounts
    .filter(({ target }) => target.startsWith('/'))
    .map((mount) => ({ ...mount, target: resolve(mount.target) }));
}

export const mounted = (): Promise<Mount[]> => table('--kernel');
export const listed = (root: string): Promise<Mount[]> =>
  table('--fstab', '--tab-file', fstabOf(root));

/** The UUID by which a line of fstab names its file system; null if it has another kind of name. */
export function uuidIn({ source }: Mount): string | null {
  return /^(?:UUID=|\/dev\/disk\/by-uuid\/)"?([^"]+)"?$/.exec(source)?.[1] ?? null;
}
