// The manager protocol: requests that the host which a user has asked forwards to the host that they concern. They
// travel over the HA network. Consoles, policies and upgrades have protocols of their own, and a task's
// message is part of its definition (tasks/definition.ts).

import type { Epoch, HostId, VmId } from '../model/ids.ts';
import type { JsonValue } from '../model/json.ts';
import type { PowerState } from '../model/vm/vm.ts';
import type { Message } from '../peer/typed-peer.ts';

export interface ManagerMessages {
  /** Starts the VM on the receiver. The response is the epoch of its lock. With `force`, another client of its RBD
   * images does not prevent the start. */
  'manager.start': Message<VmAction & { readonly force?: true }, Epoch>;
  /** Asks the master for the best host but these, and has it count the VM there. */
  'manager.place': Message<VmAction & { readonly except: readonly HostId[] }, HostId | null>;
  /** The start after `manager.place` has ended. */
  'manager.unplace': Message<{ readonly vm: VmId }>;
  /** Ends or awaits the receiver's operation on a stopped VM that is about to be started. The response has the record
   * with the released lock. */
  'manager.makeWay': Message<{ readonly vm: VmId }, VmAction>;
  /** Powers the VM off. The response is `stopping` if the receiver has not been able to record that yet. It is
   * `killed` in place of `off` if the guest did not shut down in time; release 0.8.0 says that only with `tellKill`. */
  'manager.stop': Message<
    { readonly vm: VmId; readonly force: boolean; readonly tellKill?: true },
    PowerState | 'killed'
  >;
  /** Records a power-off at this epoch that the sender cannot record. */
  'manager.keepOff': Message<{ readonly vm: VmId; readonly epoch: Epoch }>;
  'manager.reboot': Message<VmAction>;
  'manager.reset': Message<VmAction>;
  'manager.syncCdrom': Message<VmAction>;
  /** The response says what the guest has not got, and has the record with what it has. */
  'manager.syncDevices': Message<VmAction, VmAction & { readonly problems: readonly string[] }>;
  'manager.canOpenPath': Message<{ readonly path: string }, boolean>;
  /** The sender is about to remove `host`. Fails with `conflict` if the receiver still reaches that host, or is
   * removing another one. */
  'manager.removing': Message<{ readonly host: HostId }>;
}

export interface VmAction {
  readonly vm: VmId;
  /** The sender's directory entries for the VM: the receiver may not have the latest changes yet. */
  readonly knowledge: JsonValue;
}
