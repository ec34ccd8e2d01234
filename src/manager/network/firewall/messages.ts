// The messages about firewall groups.

import type { VmId } from '../../../model/ids.ts';
import type { FirewallRule } from '../../../model/network/firewall.ts';
import type { StoredGroup } from '../../../model/network/firewall-group.ts';
import type { SettingWrite } from '../../../model/settings/settings.ts';
import type { RuleCounts } from '../../../model/vm/port-rules.ts';
import type { Message } from '../../../peer/typed-peer.ts';
import type { VmAction } from '../../messages.ts';

export type GroupChange = {
  readonly name?: string;
  readonly rules?: readonly FirewallRule[];
  readonly addRule?: { readonly rule: FirewallRule; readonly position?: number };
  readonly removeRule?: number;
};

/** The request of `firewall.edit`. */
export type GroupEdit = {
  readonly id: string;
  /** The group must have one of these entity tags. */
  readonly ifMatch?: readonly string[];
} & (
  | { readonly kind: 'create'; readonly group: StoredGroup }
  | { readonly kind: 'change'; readonly change: GroupChange }
  | { readonly kind: 'remove' }
);

export type EditResult = SettingWrite & {
  /** What was written or removed. */
  readonly group: StoredGroup;
  /** What a change has replaced. */
  readonly before?: StoredGroup;
};

export interface FirewallMessages {
  /** Gives the VM's guest on the receiver the rules of its definition. The response says what it has not got. */
  'firewall.apply': Message<VmAction, readonly string[]>;
  /** The receiver's counts for these counters. */
  'firewall.counts': Message<readonly string[], RuleCounts>;
  /** For each of these VMs, why the receiver cannot load its rules. */
  'firewall.check': Message<readonly VmId[], readonly (readonly string[])[]>;
}
