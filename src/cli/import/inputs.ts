// Sorts the arguments of `vm import` by kind, and finds the VMware VMs in a folder.

import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { UsageError } from '../shell/failure.ts';
import { datastoreUrl, isUrl } from './datastores.ts';

/** `other` is recognised by its content. */
export function kindOf(file: string): 'vmx' | 'vma' | 'other' {
  if (isUrl(file) || /\.vmt?x$/i.test(file)) return 'vmx';
  return /\.vma(\.(gz|lzo|xz|zstd?))?$/i.test(file) ? 'vma' : 'other';
}

/** Replaces a folder by the `.vmx` files in it, or else in its subfolders. */
export async function inputsOf(names: readonly string[]): Promise<string[]> {
  const files: string[] = [];
  for (const name of names) {
    if (isUrl(name)) datastoreUrl(name);
    files.push(...((await isFolder(name)) ? await vmsIn(name) : [name]));
  }
  return [...new Set(files)];
}

async function isFolder(path: string): Promise<boolean> {
  return (await stat(path).catch(() => null))?.isDirectory() === true;
}

async function entriesOf(folder: string): Promise<string[]> {
  const names = (await readdir(folder)).filter(
    (name) => !name.startsWith('.') && name !== 'lost+found',
  );
  return names.sort().map((name) => join(folder, name));
}

async function vmsIn(folder: string): Promise<string[]> {
  const isVm = (path: string): boolean => kindOf(path) === 'vmx';
  const entries = await entriesOf(folder);
  if (entries.some(isVm)) return entries.filter(isVm);
  const found: string[] = [];
  for (const entry of entries)
    if (await isFolder(entry)) found.push(...(await entriesOf(entry)).filter(isVm));
  if (found.length > 0) return found;
  throw new UsageError(
    `There is no .vmx file in ${folder} or its subfolders.`,
    'Name other kinds of definitions by their files.',
  );
}
