// What the command line and the web UI say about the expiry of snapshots.

import { roughDuration } from '../text/rough-duration.ts';
import { keepTimeText } from './bin-text.ts';
import type { ExpiryObstacle } from './snapshot-expiry.ts';

const obstacleTexts: Readonly<Record<ExpiryObstacle, string>> = {
  'recycle-bin': 'kept for the recycle bin',
  suspended: 'kept for the suspended VM',
};

interface Expiring {
  readonly state: string;
  readonly expiresInMs: number | null;
  readonly keptFor?: ExpiryObstacle;
}

/** For a table's cell. */
export function expiryText({ state, expiresInMs, keptFor }: Expiring): string {
  if (expiresInMs === null) return state === 'ready' ? 'never' : '-';
  if (expiresInMs > 0) return `in ${roughDuration(expiresInMs)}`;
  return keptFor === undefined ? 'due' : obstacleTexts[keptFor];
}

/** Continues "The snapshot". */
export function promiseText(expiresInMs: number | null): string {
  return expiresInMs === null ? 'does not expire' : `expires in ${keepTimeText(expiresInMs)}`;
}

export function warningText(afterMs: number): string {
  if (afterMs === 0) return 'The status does not warn of old snapshots';
  return `The status warns of a snapshot that is older than ${keepTimeText(afterMs)} and has no expiry`;
}
