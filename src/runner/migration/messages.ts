// The messages of a live migration. The source sends them all, over the storage network. The guest's memory takes
// another connection.

import type { Track } from '../../model/capture/tracks.ts';
import type { Epoch, VmId } from '../../model/ids.ts';
import type { JsonValue } from '../../model/json.ts';
import type { ServiceStatus } from '../../model/vm/service-checks.ts';
import type { VmSpec } from '../../model/vm/vm.ts';
import type { Message } from '../../peer/typed-peer.ts';
import type { MachineState, StreamEndpoint } from '../../ports/hypervisor/migration.ts';
import type { TransferTicket } from '../../storage/api/storage.ts';

export interface MigrationMessages {
  /** Reserves memory, and starts a process that waits for the stream. */
  'migration.prepare': Message<Preparation, Prepared>;
  /** Without these the target discards what it has. Fails if it has done so. */
  'migration.keepalive': Message<Attempt>;
  /** Answered when the whole state is loaded. */
  'migration.awaitState': Message<Attempt>;
  /** The source has yielded its lock. Answered when the guest runs on the target, and its disks have been opened. */
  'migration.commit': Message<Commit, Arrived>;
  /** Repeats the answer to a commit. Null: the target does not know it, because its daemon was restarted. */
  'migration.outcome': Message<Attempt, Arrived | null>;
  /** Has no effect after a commit. */
  'migration.abort': Message<Attempt>;
}

export interface Attempt {
  readonly vm: VmId;
  /** Unique among the source's migrations, even if a restarted daemon gets the same order again. */
  readonly attempt: string;
}

export interface Preparation extends Attempt {
  readonly epoch: Epoch;
  /** The definition that the guest runs with, without the changes that wait for its next start. */
  readonly spec: VmSpec;
  /** The disk objects that the guest has. */
  readonly disks: readonly string[];
  readonly machine: MachineState;
  readonly accelerator: string;
  /** The source's directory entries for the VM. */
  readonly knowledge: JsonValue;
  /** For the target's guest to continue. */
  readonly tracks?: readonly Track[];
}

export interface Prepared {
  readonly endpoint: StreamEndpoint;
  readonly ticket: TransferTicket;
}

/** With what the source knows of the guest's agent. */
export interface Commit extends Attempt {
  readonly isReady: boolean;
  readonly wasHeard: boolean;
  readonly service?: ServiceStatus;
  readonly hasAgentStopped: boolean;
  readonly addresses: readonly string[];
  /** See `Guest.pending`. */
  readonly pending?: MachineState;
}

export type Arrived =
  /** `ranForMs`: how long before this answer the guest's processors were started. */
  | { readonly isRunning: true; readonly ranForMs: number }
  | { readonly isRunning: false; readonly error: string };
