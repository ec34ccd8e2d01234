// The membership protocol. It runs on both networks.

import type { JsonValue } from '../model/json.ts';
import type { Message } from '../peer/typed-peer.ts';

export interface MemberMessages {
  /** One way: the sender's member list, which `MemberList` validates. The payload is its level report, as JSON. */
  'cluster.members': Message<JsonValue>;
}
