// The catalog of VMs: look-up, creation, change and removal. Look-ups come from the directory in memory and may lag.
// Changes go through the register of the VM's namespace object and are linearizable.

import type { Epoch, HostId, VmId } from '../../model/ids.ts';
import type { JsonValue } from '../../model/json.ts';
import type { Lifecycle, Lock, NamespaceRecord } from '../../model/record.ts';
import { type SpareDisk } from '../../model/storage/disk-move.ts';
import { type LinkParents } from '../../model/storage/links.ts';
import type { RecordWriter } from '../../model/storage/record-room.ts';
import type { UnreadableDisk } from '../../model/text/unreadable-text.ts';
import type { VmSpec } from '../../model/vm/vm.ts';
import type { Accessibility } from './access.ts';

/** A VM as the directory of this host knows it. */
export interface VmView {
  readonly vm: VmId;
  readonly name: string;
  readonly spec: VmSpec;
  /** The specification that the lock's holder runs the guest with: `spec` without the changes that wait for the next
   * start. The same object as `spec` if there are none. */
  readonly activeSpec: VmSpec;
  /** Features that a host must know to run the VM. */
  readonly needs: readonly string[];
  readonly lifecycle: Lifecycle;
  /** Shown as free (no holder) while it is held for repair. */
  readonly lock: Lock;
  /** The host that is resyncing the VM's disks while the VM is powered off. */
  readonly repairedBy: HostId | null;
  readonly accessible: Accessibility;
  /** Hosts that hold in-sync data of at least one disk, all of it or a part; used to place the VM near its data. */
  readonly dataHosts: readonly HostId[];
  /** Revision of the VM's namespace record: grows with every change. */
  readonly revision: number;
  /** Disks that its present guest was started without. */
  readonly detached: readonly string[];
  /** Disks with blocks that no replica can read. */
  readonly unreadable: readonly UnreadableDisk[];
}

/**
 * Chooses the hosts of a new VM's objects, where that is not left to the store. It applies once, at creation, and is
 * not part of the VM. Each list names the 2f+1 hosts of an object: first the f+1 hosts with a replica (no
 * witnesses), then those that only vote. The namespace object holds no data; its f follows from the length of its list,
 * and must not be smaller than that of any disk.
 */
export interface VmPlacement {
  /** Hosts of every object, so the length has to fit the policies of all disks. */
  readonly hosts?: readonly HostId[];
  /** Hosts of single objects: `namespace` or the name of a disk (`disk0`, ...). Takes precedence over `hosts`. */
  readonly objectHosts?: Readonly<Record<string, readonly HostId[]>>;
  /** If too few hosts are reachable for an object's policy, it gets fewer replicas and voters, and repair adds the others
   * later. Does not apply to objects whose hosts are chosen. */
  readonly allowDegraded?: boolean;
  /** The same, but only while no more hosts are down than the policy tolerates. */
  readonly toleratesOutage?: boolean;
  /** The request could have had `allowDegraded`, so a refusal may suggest it. Absent: true. */
  readonly offersDegraded?: boolean;
  /** The disks are copies, whose sizes the user cannot choose. Only a configured overcommit ratio limits them. */
  readonly isCopy?: boolean;
}

export interface Creation {
  /** From `newVmId`; absent: a new one. */
  readonly vm?: VmId;
  /** Writes the content of the new disks, under the lock of this epoch. The VM becomes `ready` only when this resolves,
   * and is removed if it rejects or this host fails. */
  readonly fill?: (vm: VmId, epoch: Epoch) => Promise<void>;
  /** What its new RBD images are linked to. */
  readonly parents?: LinkParents;
  /** The VM does not become `ready`, and is kept, until `resumeCreation` has filled its disks. */
  readonly awaitsContent?: boolean;
  /** Data is copied to the new disks at once. By default that is so with `fill`. */
  readonly isFilled?: boolean;
  /** For each disk, whether it may exceed the free space. By default each thin one may, so `fill` must watch the space. */
  readonly mayOvercommit?: readonly boolean[];
}

/** Writes to the disks of a VM that awaits its content, under the lock of this epoch. `copied` completes it too,
 * and is recorded among the traits of its source. */
export type Refill = (
  epoch: Epoch,
) => Promise<'complete' | 'discard' | { readonly copied: string }>;

/** The RBD images of VMs, which the store does not hold. It has them created and removed with their VMs' objects, while
 * the VM's record names them. Adopted images are neither created nor removed. */
export interface VmImages {
  create(record: NamespaceRecord, parents?: LinkParents): Promise<void>;
  /** May be repeated. `isCleanup`: no user has asked for it. */
  remove(record: NamespaceRecord, isCleanup: boolean): Promise<void>;
  /** Deletes an image that is garbage. May be repeated. */
  removeSpare(vm: VmId, garbage: SpareDisk): Promise<void>;
  /** Whether `remove` has a chance on this host now. */
  canRemove(record: NamespaceRecord): boolean;
}

/** Places a VM in the space that the earlier ones of the trial have left, and throws what `createVm` would. */
export type TrialPlacement = (spec: VmSpec, placement: VmPlacement) => void;

/** Returns the changed specification, or throws to refuse. It may be called several times, must be pure and must keep
 * the list of disks. */
export type SpecEditor = (current: VmSpec) => VmSpec;

/** Throws to refuse a change. It runs in the same step as the change, may be called several times and must be pure. */
export type SpecCheck = (current: VmSpec) => void;

/** The same, for a caller that does not know the result beforehand. */
export type ChangeCheck = (before: VmSpec, after: VmSpec) => void;

/** Sets whether the VM needs this disk to be accessible and to start. An unknown disk is a `bad-request`. Unlike an
 * editor, it leaves the specification's version and the protection state alone. */
export type SpecPatch = { readonly disk: string; readonly required: boolean };

export interface StorageCatalog {
  /** All owners of objects, so also the images of the library and the cluster address. */
  vms(): VmView[];
  /** Only VMs. Takes far less time than `vms`. */
  vmIds(): VmId[];
  vm(vm: VmId): VmView | null;
  /** Ignores case. Returns more than one VM if hosts that could not reach each other each created one with this name. */
  vmsNamed(name: string): VmView[];
  /** Names all owners of objects at once, and then each that is created, changed or removed. The listener runs in the
   * middle of that change, so it may only take note. */
  watchCatalog(listener: (vm: VmId) => void): void;
  /** Whether this cluster had the VM, and has removed it. It may still be in the recycle bin, and come back. */
  wasRemoved(vm: VmId): boolean;
  /** Resolves once this host knows every VM and object that any host it can reach knows. */
  caughtUp(): Promise<void>;
  /** Whether this daemon has just started, and is about to learn of more VMs. */
  isLearning(): boolean;
  /** Why a VM that this host does not know may exist nevertheless; null if nothing suggests so. */
  doubtAbout(nameOrId: string): string | null;
  /** This host's directory entries for a VM's objects. Meant for another host that must act on the VM at once and may
   * not have received the latest changes. */
  exportEntries(vm: VmId): JsonValue;
  /** Imports the directory entries that another host exported. */
  importEntries(entries: JsonValue): void;
  /** For a caller that derives parts of a specification from the VM's id. */
  newVmId(): VmId;
  /** Creates the VM's objects. If it rejects, incomplete objects are removed, in the background if they cannot be
   * reached now. Hosts chosen in `placement` are taken or refused with `bad-request`, `policy-unsatisfiable` or
   * `no-capacity`, naming key and host. */
  createVm(spec: VmSpec, placement?: VmPlacement, creation?: Creation): Promise<VmId>;
  /** Takes the lock of a VM that awaits its content, and then completes or removes the VM as `fill` says. If `fill`
   * rejects, the VM stays as it is. Rejects as `lock` does. */
  resumeCreation(vm: VmId, fill: Refill): Promise<void>;
  /** Begins a trial of new VMs, which writes nothing. */
  trialPlacement(): TrialPlacement;
  /** Changes a VM's specification; with an editor, also its protection state in the same step. Rejects as
   * `setMetadata` does. `writer`: whose room in the record the change may take; absent: the user's. */
  changeSpec(
    vm: VmId,
    change: SpecEditor | SpecPatch,
    check?: SpecCheck,
    writer?: RecordWriter,
  ): Promise<void>;
  /** Removes a VM that is powered off, for good. Rejects with `lock-held` if it runs. `isLost`: its record has lost its
   * quorum for good, so nobody can change it. */
  removeVm(vm: VmId, check?: (spec: VmSpec, isLost: boolean) => void): Promise<void>;
}
