// The gossip protocol of the policy map. All messages are sent on every network.

import type { JsonValue } from '../../../model/json.ts';
import type { Message } from '../../../peer/typed-peer.ts';

export interface PolicyMessages {
  /** All entries of the sender's map. A newer release may extend them, so `readPolicyMap` validates them. */
  'cluster.policies': Message<JsonValue>;
  /** The digest of the sender's map. A receiver whose digest differs sends its entries. */
  'cluster.policyDigest': Message<number>;
  /** Asks for all entries of the receiver's map. */
  'cluster.fetchPolicies': Message<null, JsonValue>;
}
