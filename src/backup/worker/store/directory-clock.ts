// Signs of life in a directory are dated and judged by the share's clock, which is the time of a file just created there.

import { randomBytes } from 'node:crypto';
import { lstatSync, lutimesSync, unlinkSync } from 'node:fs';
import { attempt, mark } from '../files.ts';
import { abandonedAfterMs, lifetimeOf } from './store.ts';

export const setTime = (path: string, atMs: number): void =>
  lutimesSync(path, atMs / 1000, atMs / 1000);

/** Null if nothing can be changed in the folder. The file is named as a hold on no backup, so one that stays expires. */
function timeOfShare(folder: string): number | null {
  const path = `${folder}/00000000-000000-00000000.${randomBytes(12).toString('hex')}`;
  let nowMs: number | null = null;
  attempt(() => {
    mark(path);
    nowMs = lstatSync(path).mtimeMs;
    unlinkSync(path);
  });
  if (nowMs !== null) return nowMs;
  // A share that is too full for a file still dates a change of attributes.
  attempt(() => {
    setTime(folder, Date.now());
    nowMs = lstatSync(folder).ctimeMs;
  });
  return nowMs;
}

/** The folder gets the later of the share's time and the host's, so that it outlasts the correction of a slow share's clock. */
export function touchFolder(folder: string): void {
  const nowMs = Math.max(timeOfShare(folder) ?? 0, Date.now());
  // Where this is not allowed, the file that was just created has dated the folder.
  attempt(() => setTime(folder, nowMs));
}

/** Those of `names` in the folder that have shown no sign of life for too long. */
export function abandonedIn(
  folder: string,
  names: readonly string[],
  lifetimeMs = lifetimeOf,
): string[] {
  const nowMs = names.length === 0 ? null : timeOfShare(folder);
  if (nowMs === null) return [];
  return names.filter((name) => {
    const path = `${folder}/${name}`;
    const atMs = lstatSync(path, { throwIfNoEntry: false })?.mtimeMs;
    // The share's clock may have jumped.
    if (atMs === undefined || Math.abs(Date.now() - atMs) < lifetimeMs(name)) return false;
    // A date in the future tells no age, so the hour begins now.
    if (atMs - nowMs >= abandonedAfterMs) attempt(() => setTime(path, nowMs));
    return nowMs - atMs >= lifetimeMs(name);
  });
}
