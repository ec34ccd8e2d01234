// Planned relocations of replicas: off a host or a device, to a VM's host, and from fuller devices to emptier ones. A relocation
// adds a replica and removes the old one when the new one is in sync, so it never lowers redundancy.

import type { HostId, ObjectId, StoreId, VmId } from '../../model/ids.ts';
import type { MoveReason } from '../../model/storage/move-reasons.ts';

/** One replica's relocation to another host, or to another device of its host. */
export type ReplicaRelocation = {
  /** `web/disk0`. */
  readonly disk: string;
  readonly sizeBytes: number;
  readonly from: HostId;
  readonly fromDevices: readonly string[];
  readonly to: HostId;
  readonly toDevices: readonly string[];
  readonly reason: MoveReason;
  /** Only for `withPlan`: it is made without a request. */
  readonly isAutomatic?: true;
};

/** A replica that is being copied to another place. */
export type ReplicaMoving = {
  readonly vm: VmId;
  /** Of the VM or the image. */
  readonly name: string;
  /** `disk0`. */
  readonly disk: string;
  /** Null: the replica that leaves is chosen when the copy is complete. */
  readonly from: HostId | null;
  readonly fromDevices: readonly string[];
  readonly to: HostId;
  readonly toDevices: readonly string[];
  /** Null: nothing is being copied at the moment. */
  readonly bytesDone: number | null;
  readonly bytesTotal: number | null;
  readonly secondsLeft: number | null;
  readonly reason: MoveReason;
};

export type DiskBalance = {
  /** The plan, or while it is carried out, the relocations that are left. Those under way come first. */
  readonly moves: readonly ReplicaRelocation[];
  readonly isRunning: boolean;
  /** Why no replica is relocated now. */
  readonly blocker: string | null;
  /** Why the last run ended early. */
  readonly error: string | null;
};

export interface ReplicaOnDevice {
  readonly object: ObjectId;
  /** `web/disk0`. */
  readonly disk: string;
  /** Of its components on the device. */
  readonly sizeBytes: number;
  /** Where its successor is being built; null: there is none yet. */
  readonly to: HostId | null;
  /** Why it cannot leave the device now. */
  readonly problem: string | null;
}

export interface StuckObject {
  /** `web` or `web/disk0`. */
  readonly object: string;
  readonly problem: string;
}

export interface StorageRelocation {
  /** Begins to relocate one replica of each of the VM's disks to the host, unless it has one. Call it on the host that
   * runs the VM. Rejects with the reason if a disk cannot relocate; the others relocate all the same. */
  relocateReplicasTo(vm: VmId, host: HostId): Promise<void>;
  /** Begins to relocate the VM's scratch disks to this host, which must run the VM. Returns whether they are all
   * here. */
  gatherScratchDisks(vm: VmId): boolean;
  /** What the host still has, by the directory. */
  dataOn(host: HostId): { readonly replicas: number; readonly votes: number };
  /** Why the evacuation of the host's data cannot finish; null if nothing is in its way, or none was asked for. */
  evacuationProblem(host: HostId): string | null;
  /** What the device has, by the directory, and what a drain meets or would meet. With `isForRelief`, a device that would
   * become nearly full counts as having no room. */
  replicasOn(store: StoreId, isForRelief?: boolean): Promise<ReplicaOnDevice[]>;
  /** The objects with a replica or vote that cannot leave the devices that are not encrypted, or could not. */
  stuckUnencrypted(): Promise<StuckObject[]>;
  /** What the requirement of encryption excludes, as a clause; null if nothing. */
  exclusionText(): string | null;
  /** For any reason, by the names of the VMs. Rebuilds are not listed. */
  replicaMoves(): Promise<ReplicaMoving[]>;
  /** Plans relocations that even out the devices. With `apply`, also begins to carry them out. */
  balanceDisks(request: BalanceRequest): Promise<DiskBalance>;
}

export interface BalanceRequest {
  readonly apply: boolean;
  /** Drops the relocations that have not begun. */
  readonly cancel?: true;
  /** While automatic moves run, also lists those that could follow. */
  readonly withPlan?: true;
}
