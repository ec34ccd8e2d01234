// A capture: a read-only image of a VM at one instant, which backups and clones read. See docs/internals/protocols/capture.md.

import type { HoldfastError } from '../errors.ts';
import type { VmId } from '../ids.ts';
import type { Control } from '../operations/control.ts';
import { type LinkParents, type LinkRequest } from '../storage/links.ts';
import type { VmSpec } from '../vm/vm.ts';
import type { FullReadReason } from './full-reads.ts';

/** `filesystem`: the guest agent had frozen the file systems. `crash`: as after a power cut. `offline`: the VM was off. */
export const consistencies = ['filesystem', 'crash', 'offline'] as const;
export type Consistency = (typeof consistencies)[number];

export type ConsistencyReport = {
  readonly consistency: Consistency;
  /** Why it is only crash-consistent, such as "the guest agent does not answer"; null otherwise. */
  readonly consistencyNote: string | null;
};

/** A read-only NBD export on a Unix socket of this host, for root. It may lack block status. An unreadable block of the
 * built-in store fails its reads with an I/O error, and does not break the capture. */
export type CapturedDisk = {
  /** As in the definition: a hard disk, a CD-ROM, `efivars` or `tpm`. */
  readonly name: string;
  readonly sizeBytes: number;
  readonly socket: string;
  readonly exportName: string;
  /** All that differs from the capture that was kept as `since` has bit 0 set in this NBD metadata context. A consumer
   * that no longer has that capture reads everything. Null: the changes are not known. */
  readonly changes: { readonly since: string; readonly context: string } | null;
  /** An export of the same name through which a consumer gives ranges up, by writing zeros to them. A later read of such a
   * range may break the capture. Absent: nothing is preserved, because no guest writes to the disk. */
  readonly preservedSocket?: string;
  /** Why `changes` is null, for a consumer that tracks them. */
  readonly whyUnknown?: FullReadReason;
};

/** The NBD metadata context of `preservedSocket`. Bit 0 is set where the host holds data that the guest has overwritten. */
export const preservedContext = 'qemu:dirty-bitmap:preserved';

export interface CaptureRequest {
  /** Completes "VM web is being ...". */
  readonly purpose: 'backed up' | 'cloned' | 'copied' | 'exported';
  /** Cancelling it ends the wait for the VM, and breaks the capture. */
  readonly control?: Control;
  /** Absent: the VM's present state. */
  readonly snapshot?: string;
  /** Tracks changes for this consumer, such as a repository's id. Letters, digits and hyphens. */
  readonly trackFor?: string;
  /** The consumer reads nothing twice, so what it has read need not be preserved. */
  readonly isReadOnce?: boolean;
  /** The consumer reads only this disk, so the capture may lack the others. */
  readonly onlyDisk?: string;
  /** The capture lacks the disks with `backup=no`. */
  readonly skipsExcluded?: boolean;
  /** The consumer links to RBD images where it can, instead of reading them. */
  readonly link?: LinkRequest | undefined;
}

export interface SnapshotCaptureRequest extends CaptureRequest {
  readonly snapshot: string;
  /** The capture has only this disk, at a socket that the caller chooses. */
  readonly only?: { readonly disk: string; readonly socket: string };
}

export interface VmCapture extends ConsistencyReport {
  readonly vm: VmId;
  /** The definition at that instant, without snapshot layers and saved memory. */
  readonly spec: VmSpec;
  /** Milliseconds since 1970. */
  readonly takenAt: number;
  /** Each of `spec.disks`, except scratch disks, `parents`, those that the request leaves out, and optional disks that are not accessible. */
  readonly disks: readonly CapturedDisk[];
  /** For a request with `link`. These RBD snapshots exist until `releaseParents` or `close`. */
  readonly parents?: LinkParents | undefined;
  /** Begins to remove the RBD snapshots that were taken for `parents`. */
  releaseParents?(): void;
  /** Resolves if the capture breaks before `close`: the guest or the lock is lost, or the scratch area is full. Reads then
   * fail or hang, so a consumer races its work against this. */
  readonly broken: Promise<HoldfastError>;
  /** Rejects if the capture has broken. What was read counts only if this resolves afterwards. */
  verify(): Promise<void>;
  /** Always to be called; never rejects. With `keepAs` (letters, digits and hyphens), the next capture for the same
   * `trackFor` has the changes since this one. Otherwise it has those since the capture that was kept before. */
  close(keepAs?: string): Promise<void>;
}

export type CaptureSource = (vm: VmId, request: CaptureRequest) => Promise<VmCapture>;
