// The message with which a host hands its events to the HA master, for the master's next mail.

import type { Message } from '../../../peer/typed-peer.ts';
import type { MailedEvent } from './digest.ts';

export interface EmailMessages {
  'email.relay': Message<
    { readonly name: string; readonly events: readonly MailedEvent[] },
    { readonly isQueued: boolean }
  >;
}
