// The hypervisor's part of a live migration. The stream of guest memory has its own mutually authenticated connection,
// which the driver provides. See docs/internals/protocols/migration.md.

import type { MigrationLimits, TransferProgress } from '../../model/ha/migration.ts';
import type { Epoch, HostId } from '../../model/ids.ts';
import type { JsonValue } from '../../model/json.ts';

/** What a driver needs, besides the launch, to build the machine that a running guest has now: its resolved machine
 * type, the addresses of its devices, the state of its CD-ROM drive. Only drivers read it. */
export type MachineState = JsonValue;

/** Where the source sends the stream, and the one-time secrets that admit it. Only drivers read it. */
export type StreamEndpoint = JsonValue;

export interface IncomingRequest {
  /** The only host whose stream is accepted. */
  readonly source: HostId;
  readonly machine: MachineState;
}

export interface OutgoingRequest extends MigrationLimits {
  readonly target: HostId;
  readonly endpoint: StreamEndpoint;
}

/** The source's side. Its promises reject with `guest-failed` if the stream or the guest's process ends. */
export interface OutgoingMigration {
  progress(): Promise<TransferProgress>;
  /** The processors stop once the rest can be sent in this time. */
  allowDowntime?(limitMs: number): Promise<void>;
  liftBandwidthLimit?(): Promise<void>;
  /** Resolves when little memory is left and the guest's processors have stopped. Nothing more is sent until `finish`. */
  converged(): Promise<void>;
  /** Flushes the guest's disks and sends the rest. The guest's processors stay stopped. */
  finish(): Promise<void>;
  /** Ends the migration at any step, also after `finish`, and lets the guest's processors run again. It never lifts a
   * pause by the guard: a paused guest continues at its next `resume`. */
  abort(): Promise<void>;
}

export interface LoadProgress {
  readonly loadedBytes: number;
  readonly totalBytes: number;
}

/** The target's side. Until `activate` the guest's processors have never run here, and it sends nothing on its network
 * cards. The guard's deadline then only limits how long the process may receive. */
export interface IncomingMigration {
  readonly endpoint: StreamEndpoint;
  /** Only for a guest that loads saved memory. */
  progress?(): LoadProgress;
  /** Resolves when the whole state has arrived and is loaded. Rejects with `guest-failed`. */
  received(): Promise<void>;
  /** Makes it the VM's guest under this epoch. It replaces the guard's deadline, even by an earlier one, and records the
   * epoch for a later daemon; only then does it start the processors and announce the guest's addresses. */
  activate(epoch: Epoch, deadlineMs: number, pending?: MachineState): Promise<void>;
}

/** What a guest uses of its host. */
export interface GuestUsage {
  /** CPU time of its process since the process started. */
  readonly cpuMs: number;
  readonly residentBytes: number;
  /** As the guest reports it through its balloon device; absent if it does not. */
  readonly memory?: { readonly totalBytes: number; readonly availableBytes: number };
  /** The traffic of its bridged NICs; absent if it has none. */
  readonly network?: { readonly receivedBytes: number; readonly transmittedBytes: number };
}
