// The gossip of the cluster settings, and the turns to edit them. All messages travel on both networks.

import type { Message } from '../../peer/typed-peer.ts';
import type { Entry } from './entries.ts';

export type Grant = {
  /** Random, and new each time that the lock is granted. */
  readonly ticket: string;
  readonly counter: number;
};

export interface TurnMessages {
  /** With the turn's id. Answered when the turn has the receiver's lock, with the highest counter announced there. */
  'settings.takeTurn': Message<string, Grant>;
  /** To the host whose turn has this id. Answered when the turn is over. */
  'settings.awaitTurnEnd': Message<string>;
  /** Announces the counter of a write. The response says whether the ticket still has the lock. */
  'settings.confirmTurn': Message<Grant, boolean>;
}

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
