// Checks that the machine has the programs that a task needs, and names the command that installs the missing ones.

import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { installHint } from '../../model/debian-packages.ts';
import { HoldfastError } from '../../model/errors.ts';

/** Debian leaves these out of the PATH of users other than root. */
const systemFolders = ['/usr/sbin', '/sbin'];
const libraryFolders = [
  '/usr/lib/x86_64-linux-gnu',
  '/usr/lib/aarch64-linux-gnu',
  '/usr/lib64',
  '/usr/lib',
];

/** `name` is a program, a C header or a library. */
export function isInstalled(name: string): boolean {
  if (name.endsWith('.h')) return existsSync(join('/usr/include', name));
  const path = (process.env['PATH'] ?? '/usr/bin:/bin').split(delimiter);
  const folders = /\.(a|so\.\d+)$/.test(name) ? libraryFolders : [...path, ...systemFolders];
  return folders.some((folder) => existsSync(join(folder, name)));
}

/** Throws `path-unusable` with all that is missing. `task` begins the message, such as "The demo". */
export function assertInstalled(task: string, names: readonly string[]): void {
  const missing = [...new Set(names)].filter((name) => !isInstalled(name));
  if (missing.length === 0) return;
  const text = `${task} needs ${missing.join(', ')}, which ${missing.length === 1 ? 'is' : 'are'} not installed.`;
  const hint = missing.includes('apt-get')
    ? "The built-in guest is made from Debian's kernel package, and can be built only on Debian."
    : installHint(missing);
  throw new HoldfastError('path-unusable', text, { hint });
}
