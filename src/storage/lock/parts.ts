// The parts of the store up to the locks, for those that are built on them.

import type { DirectoryParts } from '../directory/parts.ts';
import type { Heartbeats } from './heartbeat.ts';
import type { LeaseHolder } from './holder.ts';
import type { Locks } from './locks.ts';

export interface LockParts extends DirectoryParts {
  readonly heartbeats: Heartbeats;
  readonly holder: LeaseHolder;
  readonly locks: Locks;
}
