// The object store as HA and the manager see it. Answers from the directory (GET, accessibility, views) are for
// information and may lag. Changes of a record go through the object's register and are exact. All times are
// milliseconds of the host's clock.

import type { DeviceClass } from '../../model/device.ts';
import type { HoldfastError } from '../../model/errors.ts';
import type { ComponentId, Epoch, HostId, ObjectId, StoreId, VmId } from '../../model/ids.ts';
import type { JsonValue } from '../../model/json.ts';
import type { StoragePolicy } from '../../model/policy.ts';
import type { Lifecycle, Lock, LockUse } from '../../model/record.ts';
import type { Boot, VmSpec } from '../../model/vm/vm.ts';
import type { DiskActivity } from '../../ports/guests.ts';
import type { Progress } from './progress.ts';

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
  /** The host that is bringing the VM's disks up to date while the VM is switched off. */
  readonly repairedBy: HostId | null;
  readonly accessible: Accessibility;
  /** Hosts that hold in-sync data of at least one disk, all of it or a part; used to place the VM near its data. */
  readonly dataHosts: readonly HostId[];
  /** Revision of the VM's namespace record: grows with every change. */
  readonly revision: number;
  /** Disks that its present guest was started without. */
  readonly detached: readonly string[];
}

export type Accessibility =
  | { readonly accessible: true }
  | {
      readonly accessible: false;
      readonly object: ObjectId | null;
      readonly hosts: readonly HostId[];
      /** A sentence that names the object, what it lacks, and the hosts that could provide it. */
      readonly text: string;
    };

/** What must hold of the VM's namespace record for a change to be made. */
export interface SetCondition {
  /** The lock is held, with this epoch. */
  readonly heldAtEpoch?: Epoch;
  /** The key's present value; null: it has none. */
  readonly expected?: JsonValue;
  readonly revision?: number;
  /** The VM's specification has this version. */
  readonly specVersion?: number;
  /** Largest size of all metadata of the VM after the change, in bytes. */
  readonly withinBytes?: number;
}

export interface MetadataChange {
  readonly vm: VmId;
  readonly service: string;
  readonly key: string;
  /** Null removes the key. */
  readonly value: JsonValue;
  readonly condition?: SetCondition;
}

export interface SetResult {
  readonly vm: VmId;
  readonly error: HoldfastError | null;
}

export interface ValueOfVm {
  readonly vm: VmId;
  readonly value: JsonValue;
}

export interface MetadataValues {
  /** Each VM appears once. A list, because most callers iterate over it, and a map takes ten times as long to build. */
  readonly values: readonly ValueOfVm[];
  /** Values of VMs that are not accessible, as the directory last heard them: they may have changed since. */
  readonly hearsay: readonly ValueOfVm[];
  /** Object reads that the answer took; 0 if it came from memory. */
  readonly objectReads: number;
}

/** What must be accessible: all objects that the VM needs, or only its namespace object, whatever its disks' state. */
export type AccessScope = 'vm' | 'namespace';

/** How a listener is told that something became accessible. */
export interface Notice {
  /** `some` names no VM: some object may have become accessible, and a caller that waits for one must ask again. The
   * default is `vm`. */
  readonly form?: AccessScope | 'some';
  /** News is gathered and reported once per this interval; absent: at once. */
  readonly everyMs?: number;
}

export interface LockStatus {
  readonly holder: HostId | null;
  readonly epoch: Epoch;
  /** The newest record that any voter has accepted says that the VM is protected: HA would be allowed to start it. */
  readonly isProtected: boolean;
  readonly use?: LockUse;
  /** How long the voters still protect the lock; 0: it may be taken now. */
  readonly remainingMs: number;
}

export interface LockOptions {
  /** Take the lock only if the record still says that the VM is protected (a start by HA). */
  readonly onlyIfProtected?: boolean;
  /** With `onlyIfProtected`: refuse also if the VM has been protected anew since this epoch. */
  readonly notSince?: Epoch;
  /** HA must not start the VM any more, whatever becomes of this lock. */
  readonly endProtection?: boolean;
  /** Metadata to set in the same change. */
  readonly set?: { readonly service: string; readonly key: string; readonly value: JsonValue };
  readonly use?: LockUse;
}

export interface LeaseEvents {
  /** The VM may run until the deadline. */
  extended(vm: VmId, deadlineMs: number): void;
  /** The lease lapsed: the guest must stand still now. Others wait for the lease to end unless `stoodStill` is
   * called. */
  lapsed(vm: VmId, stoodStill: () => void): void;
  /** A lapsed lease is valid again, and nobody else has had the lock: the guest may go on. */
  regained(vm: VmId, deadlineMs: number): void;
  /** Somebody else has the lock: the guest must be ended. */
  lost(vm: VmId): void;
}

export interface OpenDisks {
  /** Sockets in the order of the VM's disks. */
  readonly disks: readonly { readonly name: string; readonly socket: string }[];
  /** Disks that are not required and could not be opened, each with the reason. A guest that goes on after a restart of
   * the daemon gets them as soon as they can be opened; a newly started guest does without them. */
  readonly missing: readonly { readonly name: string; readonly reason: string }[];
  /** Opens one more of the VM's disks that its guest has not had so far, if that is possible now. Returns the socket of
   * a disk that is already open. */
  openLate(name: string): Promise<{ readonly socket: string } | { readonly reason: string }>;
  /** What the guest has asked of all its disks. A new connection counts as a request, because a guest that was waiting
   * for a disk connects first. */
  activity(): DiskActivity;
  /** Ends service once requests in flight are done or, without a lease, dropped. With `unless`, also waits until all
   * writes are durable or `unless` has settled. */
  close(unless?: Promise<unknown>): Promise<void>;
}

export interface OpenDisksOptions {
  readonly epoch: Epoch;
  /** A guest has been using the disks and goes on (the daemon restarted). It must be ended if acknowledged writes that
   * it has not flushed were lost. */
  readonly guestRuns: boolean;
  /** Called once if such writes were lost, now or later. That disk answers no more requests; close all disks once their
   * user has ended. */
  readonly onWritesLost: () => void;
  /** Disks to leave closed: the guest that goes on was started without them. */
  readonly without?: readonly string[];
  /** Open only this one of the VM's disks, at a socket where no guest looks for it. */
  readonly only?: { readonly disk: string; readonly socket: string; readonly readOnly: boolean };
}

/**
 * `active`: in sync and within reach. `absent`: its host does not answer; the component may come back as it was.
 * `degraded`: its host answers, but the device has failed or was replaced. `stale`: it has missed writes. `resyncing`:
 * it is getting what it missed.
 */
export type ComponentState = 'active' | 'absent' | 'stale' | 'resyncing' | 'degraded';

export interface VoteView {
  readonly host: HostId;
  /** A witness votes but holds no data of the object. */
  readonly role: 'data' | 'witness';
  readonly state: 'reachable' | 'absent' | 'degraded';
}

export interface ComponentView {
  readonly component: ComponentId;
  readonly host: HostId;
  readonly mirror: number;
  readonly stripe: number;
  readonly state: ComponentState;
  /** The device of its host that it is on; null if the host has only one. */
  readonly device: string | null;
}

export interface ObjectView {
  readonly object: ObjectId;
  readonly vm: VmId;
  readonly kind: 'namespace' | 'disk';
  readonly name: string;
  readonly sizeBytes: number;
  readonly policy: StoragePolicy;
  readonly accessible: Accessibility;
  readonly components: readonly ComponentView[];
  /** Components of the tree that is being filled to replace the present one; empty: there is no such tree. */
  readonly next: readonly ComponentView[];
  readonly voters: readonly HostId[];
  /** Voters that are replacing `voters`; meanwhile, decisions need majorities of both groups. Otherwise empty. */
  readonly nextVoters: readonly HostId[];
  readonly votes: readonly VoteView[];
  readonly inSync: readonly ComponentId[];
  /** Progress of copies that are being made or brought up to date; null: there are none, or no host reported any. */
  readonly resync: Progress | null;
  /** What keeps the object from complying with its policy, one sentence each; empty: it complies. */
  readonly problems: readonly string[];
}

export interface DeviceView {
  /** Null: unknown. */
  readonly store: StoreId | null;
  readonly name: string;
  readonly class: DeviceClass;
  /** Why the device is not used; null: it is used. */
  readonly problem: string | null;
  readonly totalBytes: number;
  readonly freeBytes: number;
  readonly fill: 'ok' | 'nearFull' | 'full';
  /** Recent average of a small write plus its sync; null: there was none. */
  readonly latencyMs: number | null;
  /** Number of components on the device, by the directory. */
  readonly components: number;
}

export interface StorageHostView {
  readonly host: HostId;
  readonly reachable: boolean;
  /** State of the main device, which holds the host's votes. */
  readonly store: 'ok' | 'failed' | 'unknown';
  /** Why it failed. */
  readonly problem?: string;
  readonly site: string | null;
  /** `nearFull`: an early warning; `full`: the host takes no new objects. */
  readonly fill: 'ok' | 'nearFull' | 'full';
  readonly totalBytes: number;
  readonly freeBytes: number;
  /** Number of components on the host, by the directory. */
  readonly components: number;
  /** The main device first. Space and components above are totals of all devices. */
  readonly devices: readonly DeviceView[];
}

/**
 * Chooses the hosts of a new VM's objects, where that is not left to the store. It applies once, at creation, and is
 * not part of the VM. Each list names the 2f+1 hosts of an object: first the f+1 hosts with a copy of the data (no
 * witnesses), then those that only vote. The namespace object holds no data; its f follows from the length of its list,
 * and must not be smaller than that of any disk.
 */
export interface VmPlacement {
  /** Hosts of every object, so the length has to fit the policies of all disks. */
  readonly hosts?: readonly HostId[];
  /** Hosts of single objects: `namespace` or the name of a disk (`disk0`, ...). Takes precedence over `hosts`. */
  readonly objectHosts?: Readonly<Record<string, readonly HostId[]>>;
}

export interface Creation {
  /** From `newVmId`; absent: a new one. */
  readonly vm?: VmId;
  /** Writes the content of the new disks, under the lock of this epoch. The VM becomes `ready` only when this resolves,
   * and is removed if it rejects or this host fails. */
  readonly fill?: (vm: VmId, epoch: Epoch) => Promise<void>;
}

export interface Storage {
  /** Sets a metadata key. Resolves when a majority of the namespace object's voters has it durably. Rejects with
   * `inaccessible`, `conflict` (the condition does not hold), `unknown-vm`, `bad-request`. */
  setMetadata(
    vm: VmId,
    service: string,
    key: string,
    value: JsonValue,
    condition?: SetCondition,
  ): Promise<void>;
  /** Reads a metadata key of all VMs accessible now, from memory. A caller that knows which VMs have changed names
   * them, so that the others are not looked at. The values are in the namespace objects, so a caller that does not mean
   * to start the VMs can use the scope `namespace`. */
  getMetadata(
    service: string,
    key: string,
    vms?: readonly VmId[],
    scope?: AccessScope,
  ): MetadataValues;
  /** Sets many keys in parallel. Each change succeeds or fails on its own; results are in the order of the changes. */
  setAllMetadata(changes: readonly MetadataChange[]): Promise<SetResult[]>;
  /** Answers from memory, for these VMs or all that the directory knows. `scope`: which objects must be accessible. */
  accessibility(vms?: readonly VmId[], scope?: AccessScope): Map<VmId, Accessibility>;
  /** Calls the listener with batches of VMs that became accessible since its last call. */
  watchAccessibility(listener: (vms: readonly VmId[]) => void, notice?: Notice): void;
  /** Calls the listener with VMs whose metadata of this service changed in the directory. */
  watchMetadata(service: string, listener: (vms: readonly VmId[]) => void): void;
  /** Hosts that answer on the storage network now, this one included. */
  reachableHosts(): HostId[];
  hosts(): StorageHostView[];
  /** Resolves once this host knows every VM and object that any host it can reach knows. */
  caughtUp(): Promise<void>;

  vms(): VmView[];
  vm(vm: VmId): VmView | null;
  /** Returns more than one VM if hosts that did not know of each other each made one with this name. */
  vmsNamed(name: string): VmView[];
  objects(vm: VmId): ObjectView[];
  object(object: ObjectId): ObjectView | null;
  /** What this host's directory knows of a VM's objects. Meant for another host that must act on the VM at once and may
   * not have heard of the latest changes. */
  knowledge(vm: VmId): JsonValue;
  /** Takes over the `knowledge` of another host. */
  learn(knowledge: JsonValue): void;
  /** Makes the VM's objects. If it rejects, half-made objects are removed, in the background if they can not be reached
   * now. Hosts chosen in `placement` are taken or refused with `bad-request`, `policy-unsatisfiable` or `no-capacity`,
   * naming key and host. */
  createVm(spec: VmSpec, placement?: VmPlacement, creation?: Creation): Promise<VmId>;
  /** For a caller that derives parts of a specification from the VM's id. */
  newVmId(): VmId;
  /** Changes a VM's specification and, in the same step, its protection state. `change` may be called several times,
   * must be pure and must keep the list of disks; it throws to refuse. Rejects as `setMetadata` does. Needs feature
   * level 1. */
  changeSpec(vm: VmId, change: (current: VmSpec) => VmSpec): Promise<void>;
  /** Sets whether the VM needs this disk to be accessible and to be started. Rejects with `bad-request`, naming the
   * disks that exist, and as `setMetadata` does. */
  setRequired(vm: VmId, disk: string, required: boolean): Promise<void>;
  /** Takes effect at the VM's next start. Rejects as `setMetadata` does. */
  setBoot(vm: VmId, boot: Boot): Promise<void>;
  /** Changes which failures a disk survives and how it is spread. Resolves when the new policy is agreed on; the disk
   * is changed in the background. Rejects with `unknown-object`, `policy-unsatisfiable`, `no-capacity`, and as
   * `setMetadata` does. */
  setDiskPolicy(vm: VmId, disk: string, policy: StoragePolicy): Promise<void>;
  /** Removes a VM that is switched off. Rejects with `lock-held` if it runs. */
  removeVm(vm: VmId): Promise<void>;

  /** Asks the voters; rejects with `inaccessible`. */
  lockStatus(vm: VmId): Promise<LockStatus>;
  /** Takes the VM's lock for this host and begins to hold its lease. Rejects with `lock-held`,
   * `not-protected`, `inaccessible`, `outcome-unknown`. */
  lock(vm: VmId, options?: LockOptions): Promise<Epoch>;
  /** Keeps a lock that an earlier daemon of this host took and whose guest still exists. */
  adopt(vm: VmId, epoch: Epoch): void;
  /** Releases the lock and, if given, changes the protection record in the same step. The guest must be gone. If the
   * object is inaccessible, rejects and keeps trying in the background. */
  unlock(vm: VmId, epoch: Epoch, protection?: JsonValue): Promise<void>;
  /** Whether this host's own store could be opened. Without a store the host makes no ballots: until its next start it
   * takes and releases no lock, changes no record and opens no disk. */
  hasStore(): boolean;
  /** For a VM whose guest can not be served here before the daemon's next start. Ends the lease as if it had lapsed,
   * and does not seek it again: once the guest stands still, any host that can use the VM's objects may take the lock.
   * Call it repeatedly until then. */
  withhold(vm: VmId): void;
  /** The time until which the VM's guest may run; null without a valid lease. */
  leaseDeadline(vm: VmId): number | null;
  onLease(events: LeaseEvents): void;

  openDisks(vm: VmId, options: OpenDisksOptions): Promise<OpenDisks>;
}
