// The messages by which hosts report the progress of resyncs.

import type { ObjectId } from '../../model/ids.ts';
import type { Message } from '../../peer/typed-peer.ts';
import type { Progress } from '../api/progress.ts';

export interface ObjectMessages {
  /** One-way. All resyncs that the sender runs; an empty list says that the last one has ended. */
  'storage.resync': Message<readonly ObjectResync[]>;
  /** One-way. Why the sender's repairs fail. */
  'storage.obstacles': Message<readonly RepairObstacle[]>;
}

export interface ObjectResync extends Progress {
  readonly object: ObjectId;
  readonly components: readonly string[];
}

export interface RepairObstacle {
  readonly object: ObjectId;
  readonly isSpace: boolean;
  readonly text: string;
}
