// The message that only the strategies with a protection file need.

import type { ProtectionState } from '../../model/ha/protection.ts';
import type { VmId } from '../../model/ids.ts';
import type { Message } from '../../peer/typed-peer.ts';

export interface StrategyMessages {
  /** From an agent to the master: a user has powered the VM off. The response confirms that the file has it. */
  'strategy.switchedOff': Message<{ readonly vm: VmId; readonly state: ProtectionState }>;
}
