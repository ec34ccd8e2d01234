// The gossip protocol of the cluster settings. All messages travel on both networks.

import type { Message } from '../../peer/typed-peer.ts';
import type { Entry } from './entries.ts';

export interface SettingMessages {
  /** One way: the digest of the sender's entries. A receiver whose digest differs fetches. */
  'settings.digest': Message<number>;
  /** The request has the checksums of the sender's entries, and the response the receiver's other entries. */
  'settings.fetch': Message<
    readonly number[],
    { readonly entries: readonly Entry[]; readonly incomplete: boolean }
  >;
  /** New entries. The response is sent when they are durable. */
  'settings.save': Message<readonly Entry[]>;
}
