// The protocol of rolling upgrades. Level reports also travel unasked, with each host's member list.

import type { JsonValue } from '../../../model/json.ts';
import type { Message } from '../../../peer/typed-peer.ts';

export interface UpgradeMessages {
  /** Asks for the receiver's `LevelReport`. It may come from a later release, so `readReport` validates it. */
  'cluster.level': Message<null, JsonValue>;
}
