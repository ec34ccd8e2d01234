// The messages about firewall groups.

import type { VmId } from '../../../model/ids.ts';
import type { RuleCounts } from '../../../model/vm/port-rules.ts';
import type { Message } from '../../../peer/typed-peer.ts';
import type { VmAction } from '../../messages.ts';

export interface FirewallMessages {
  /** Gives the VM's guest on the receiver the rules of its definition. The response says what it has not got. */
  'firewall.apply': Message<VmAction, readonly string[]>;
  /** The receiver's counts for these counters. */
  'firewall.counts': Message<readonly string[], RuleCounts>;
  /** For each of these VMs, why the receiver cannot load its rules. */
  'firewall.check': Message<readonly VmId[], readonly (readonly string[])[]>;
}
