// Creates the directory of a new host. It is filled as a draft and then moved into place, so a failure or a crash
// leaves no host that is half made.

import {
  chmod,
  lstat,
  mkdir,
  mkdtemp,
  readdir,
  readFile,
  realpath,
  rename,
  rm,
  rmdir,
  stat,
} from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import { asHoldfastError, HoldfastError } from '../../model/errors.ts';
import { syncFolder } from '../../platform/disk/durable-file.ts';
import { configFileIn } from './default-host.ts';

const draftPrefix = '.holdfast-draft.';

/** Fills a draft of the folder and moves it to its place. */
export async function makeFolder<T>(dir: string, fill: (draft: string) => Promise<T>): Promise<T> {
  const place = resolve(dir);
  const isMounted = await refuseContent(place);
  const made = await mkdir(dirname(place), { recursive: true }).catch((error: unknown) => {
    throw cannotCreate(place, error);
  });
  let draft: string | null = null;
  try {
    const prefix = isMounted
      ? join(place, draftPrefix)
      : join(dirname(place), `.${basename(place)}.`);
    draft = await mkdtemp(prefix); // mode 0700
    const result = await fill(draft);
    await syncFolder(draft);
    if (isMounted) await moveContent(draft, place);
    else await rename(draft, place); // also over an empty folder, and over nothing else
    await syncFolder(dirname(place));
    return result;
  } catch (error) {
    if (draft !== null) await rm(draft, { recursive: true, force: true });
    if (made !== undefined) await removeEmpty(dirname(place), made);
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ENOTEMPTY' || code === 'EEXIST') throw notEmpty(place);
    if (draft === null) throw cannotCreate(place, error);
    throw asHoldfastError(error);
  }
}

/** Nothing can be renamed over a mount point, so the entries move one by one. `data` is first, because its rename fails
 * if another command got there before. The configuration is last, because it makes the directory a host. */
async function moveContent(draft: string, place: string): Promise<void> {
  const config = basename(configFileIn(draft));
  const others = (await readdir(draft)).filter((name) => name !== 'data' && name !== config);
  await chmod(place, (await stat(draft)).mode & 0o777);
  const moved: string[] = [];
  try {
    for (const name of ['data', ...others, config]) {
      if (name === config) await syncFolder(place);
      await rename(join(draft, name), join(place, name));
      moved.push(name);
    }
  } catch (error) {
    for (const name of moved) await rm(join(place, name), { recursive: true, force: true });
    throw error;
  }
  await rmdir(draft);
  await syncFolder(place);
}

/** Removes the folders from `path` up to `last` again, unless others use them by now. */
async function removeEmpty(path: string, last: string): Promise<void> {
  try {
    for (let folder = path; folder.length >= last.length; folder = dirname(folder)) {
      await rmdir(folder);
    }
  } catch {
    // Not empty: no longer ours.
  }
}

/** Rejects if the folder has content. Returns whether it is a mount point or a link. */
async function refuseContent(place: string): Promise<boolean> {
  try {
    const isMounted = await isFixed(place);
    const isIgnored = (name: string): boolean =>
      isMounted && (name === 'lost+found' || name.startsWith(draftPrefix));
    const names = await readdir(place);
    if (!names.every(isIgnored)) {
      const hasDraft = names.some((name) => name.startsWith(draftPrefix));
      if (!hasDraft || names.includes(basename(configFileIn(place)))) throw notEmpty(place);
      const hint = 'If no such command still runs, empty the directory and run this one again.';
      const text = `${place} holds the files of an interrupted \`cluster init\` or \`host join\``;
      throw new HoldfastError('conflict', text, { hint });
    }
    return isMounted;
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    if (error instanceof HoldfastError) throw error;
    if (code !== 'ENOENT') throw new HoldfastError('disk-error', message, { cause: error });
    return false;
  }
}

/** Whether a directory cannot be renamed over this one. A bind mount can be on its parent's device. */
async function isFixed(place: string): Promise<boolean> {
  if ((await stat(place)).dev !== (await stat(dirname(place))).dev) return true;
  if ((await lstat(place)).isSymbolicLink()) return true;
  const octal = (character: string) => `\\${character.charCodeAt(0).toString(8).padStart(3, '0')}`;
  const listed = (await realpath(place)).replace(/[ \t\n\\]/g, octal);
  const mounts = await readFile('/proc/self/mountinfo', 'utf8').catch(() => '');
  return mounts.split('\n').some((line) => line.split(' ')[4] === listed);
}

function cannotCreate(place: string, cause: unknown): HoldfastError {
  const why = cause instanceof Error ? cause.message : String(cause);
  return new HoldfastError('bad-request', `Cannot create the directory ${place}: ${why}`, {
    cause,
  });
}

function notEmpty(place: string): HoldfastError {
  return new HoldfastError('conflict', `${place} exists and is not empty`);
}
