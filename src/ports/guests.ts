// The hypervisor port: the guests of one machine, each a process under its own guard. The guard outlives the daemon. It
// pauses the guest when the latest deadline set by the daemon has passed; only `resume` undoes that.

import type { DiskLimits } from '../model/disk-limits.ts';
import type { MigrationLimits } from '../model/ha/migration.ts';
import type { Epoch, VmId } from '../model/ids.ts';
import type { DiskIo } from '../model/monitoring/disk-io.ts';
import type { PassedDevice } from '../model/passthrough/requests.ts';
import type { DeviceReservation } from '../model/passthrough/reservations.ts';
import type { CephAccess } from '../model/storage/storage.ts';
import type { HostCapabilities } from '../model/vm/capabilities.ts';
import type { CloudInit } from '../model/vm/cloud-init.ts';
import type { DiskAttachment } from '../model/vm/disk-settings.ts';
import type { UefiBuild } from '../model/vm/firmware.ts';
import type { Hardware } from '../model/vm/hardware.ts';
import type { Nic } from '../model/vm/nic.ts';
import type { PathDisk } from '../model/vm/path-disk.ts';
import type { PathIdentity } from '../model/vm/path-identity.ts';
import type { PortRulesByCard, RuleCounts } from '../model/vm/port-rules.ts';
import type { MachineSettings } from '../model/vm/settings/values.ts';
import type { BootDevice, CdromName } from '../model/vm/vm.ts';
import type { CopyBeforeWrite } from './capture/copy-before-write.ts';
import type { DirtyBitmaps } from './capture/dirty-bitmaps.ts';
import type { BlockCopy, TargetFiles } from './hypervisor/block-copy.ts';
import type { GuestCpu } from './hypervisor/cpu-share.ts';
import type { DiskHotplug } from './hypervisor/disk-hotplug.ts';
import type { GuestLayers, LayerFormat } from './hypervisor/disk-layers.ts';
import type { GuestAgent } from './hypervisor/guest-agent.ts';
import type { GuestDevices } from './hypervisor/guest-devices.ts';
import type {
  GuestUsage,
  IncomingMigration,
  IncomingRequest,
  MachineState,
  OutgoingMigration,
  OutgoingRequest,
} from './hypervisor/migration.ts';
import type { Passthrough } from './hypervisor/passthrough.ts';
import type { GuestChecker } from './hypervisor/service-checks.ts';
import type { Stalls } from './hypervisor/stalls.ts';

/** A disk object, which the host serves to the guest. */
export interface ServedDisk {
  readonly name: string;
  /** Path of the NBD server's socket. */
  readonly socket: string;
}

/** An RBD image, which the guest's process opens for writing, with a Ceph client of its own. That client never changes
 * its address: once it is blocklisted, all its I/O fails. The key must not appear in a command line or a log. */
export interface RbdGuestDisk {
  readonly name: string;
  readonly image: string;
  readonly ceph: CephAccess;
}

export type GuestDisk = ServedDisk | PathDisk | RbdGuestDisk;

/** QEMU's lock on a disk at a path. See docs/internals/protocols/shared-disks.md. */
export interface PathLock {
  /** A guest of this host would write there only under an NFS 4 lock, whose loss makes the server refuse its writes. */
  readonly fences: boolean;
  /** A process of any host has the disk locked, or the storage does not say in time. */
  readonly isHeld: boolean;
}

export interface GuestLaunch {
  readonly vm: VmId;
  readonly name: string;
  readonly epoch: Epoch;
  readonly cpus: number;
  readonly memoryBytes: number;
  /** `disk`, or the name of a boot image of this host's configuration. */
  readonly boot: string;
  /** In the order in which the guest sees them. */
  readonly disks: readonly GuestDisk[];
  /** By the name of a disk of the store that has any, its qcow2 layers from the bottom up. They are not in `disks`, and
   * not in `Guest.disks`. The guest writes to the last one. */
  readonly layers?: Readonly<Record<string, readonly ServedDisk[]>>;
  /** Names of disks at paths whose lock the guest neither takes nor heeds. */
  readonly locklessDisks?: readonly string[];
  /** Names of disks that the guest is started without, and may get while it runs. */
  readonly absentDisks: readonly string[];
  /** Names of all the VM's disks in the order of its definition, absent ones included, the CD-ROM not. Absent: `disks`,
   * then `absentDisks`. */
  readonly diskOrder?: readonly string[];
  /** The one of `disks` or `absentDisks` that belongs into the CD-ROM drive. */
  readonly cdrom?: { readonly disk: string; readonly ejected: boolean };
  readonly cdrom2?: GuestLaunch['cdrom'];
  /** By the name of the disk; absent for a virtio disk whose serial number is its name. */
  readonly attachments?: Readonly<Record<string, DiskAttachment>>;
  readonly diskLimits?: Readonly<Record<string, DiskLimits>>;
  /** The VM's setting of this name. Its `pci` is among the `settings`. */
  readonly usb?: readonly string[];
  /** The devices that its optional requests must leave to other VMs of the failover. */
  readonly reservations?: readonly DeviceReservation[] | undefined;
  readonly settings?: MachineSettings;
  /** They are in force before a card passes its first frame. */
  readonly portRules?: PortRulesByCard;
  /** These five are those of the VM's definition. */
  readonly generation?: number;
  readonly hardware?: Hardware;
  readonly nics?: readonly Nic[];
  readonly cloudInit?: CloudInit;
  readonly bootOrder?: readonly BootDevice[];
  /** Absent: BIOS. The variables are the one of `disks` that is named `efivars`. */
  readonly uefi?: UefiBuild;
  /** The guest has a TPM, whose state is the one of `disks` that is named `tpm`. */
  readonly tpm?: true;
  /** The guest waits for `Guest.begin`, and is no instance of the VM until then. */
  readonly isPrestarted?: true;
  /** The guest waits for `Guest.begin`, so that it can get dirty bitmaps first. */
  readonly isHeld?: true;
  /** Time until which the guest may run, by the host's `Clock.now()`. */
  readonly deadlineMs: number;
  /** The deadline as it is now; null: the lease has lapsed. For a guest whose start can take longer than a lease,
   * and fails at a deadline: one with PCI or USB devices, or with disks at paths. */
  readonly leaseDeadline?: () => number | null;
}

export type GuestEvent =
  /** The process exited; `clean` if the guest powered itself off. `isFenced`: it was killed in place of a pause. */
  | {
      readonly type: 'exited';
      readonly clean: boolean;
      readonly detail: string;
      readonly isFenced?: true;
      /** The process was killed after the guest's power-off, so some of its writes may still be on their way. */
      readonly wasKilled?: true;
      /** Why the driver has killed a process that could not go on, as a clause. */
      readonly evidence?: string;
    }
  /** The guest has powered itself off, and its process lingers: see `DirtyBitmaps`. `exited` follows. */
  | { readonly type: 'poweredOff' }
  /** The guest has got a USB device, has lost one to a change of its definition, or one was pulled out of the host. */
  | {
      readonly type: 'usb';
      readonly change: 'attached' | 'detached' | 'pulled';
      readonly pool: string;
      readonly address: string;
    }
  /** The guest's kernel has panicked. The guest keeps running, and may write a crash dump and reboot. `isAnnounced`: it has
   * said that it writes one. */
  | { readonly type: 'dumping'; readonly isAnnounced: boolean }
  /** The guest has crashed, and its processors will not run again. */
  | { readonly type: 'panicked' }
  /** The guest has let go of this disk or network card, whether or not it was asked to. */
  | { readonly type: 'deviceLeft'; readonly name: string }
  /** `thawProblem` has become null, or `isOutOfSpace` or `isWatchdogOff` has changed. */
  | { readonly type: 'faultsChanged' }
  /** The guest agent keeps refusing or ignoring the request to thaw the file systems. */
  | { readonly type: 'thawFailed'; readonly detail: string }
  /** The guest has let its watchdog device expire since its last reset. It keeps running. */
  | { readonly type: 'watchdog' }
  /** `qemuVersion` has become known. */
  | { readonly type: 'identified' }
  /** The guest has reset itself. `isUnseen`: it may have done so while no daemon was connected. */
  | { readonly type: 'reset'; readonly isUnseen?: true }
  /** The guest's agent has closed its port, so missing heartbeats no longer indicate a hang. */
  | { readonly type: 'mute' }
  /** A line on the heartbeat port, or an answer of the guest agent. */
  | { readonly type: 'heartbeat'; readonly line: string }
  /** The guest agent reports other IP addresses than before. Loopback and link-local addresses are left out. */
  | { readonly type: 'addresses'; readonly addresses: readonly string[] }
  /** The guard paused it because the deadline passed. */
  | { readonly type: 'paused' }
  /** The guest reported an I/O error of a disk and was stopped by the virtual machine monitor. */
  | { readonly type: 'ioError'; readonly disk: string; readonly detail: string }
  /** The guest has got an error for a write, and runs on. Only a disk that was served when it was attached does that. */
  | { readonly type: 'writeFailed'; readonly disk: string; readonly detail: string };

/** A guest's disk requests so far. Whether the number grows tells whether the guest still sends any. */
export interface DiskActivity {
  readonly requests: number;
  /** Requests that are not answered yet. */
  readonly inFlight: number;
}

export interface GuestDiskSizes {
  /** The size that the guest sees. */
  sizeOf(disk: string): Promise<number>;
  /** Makes the guest see a larger size, and never shrinks a disk. A file grows with it; any other disk must have the size
   * already. `isServed`: it is an NBD export. Rejects with `guest-failed` if this guest cannot see the size. */
  grow(disk: string, sizeBytes: number, isServed: boolean): Promise<void>;
}

export interface Guest {
  readonly vm: VmId;
  readonly name: string;
  readonly epoch: Epoch;
  readonly state: 'running' | 'paused' | 'exited';
  /** Names of the disks that the guest has or may have. They are known even to a daemon that found the guest at its
   * start; a disk that was being attached when the previous daemon died is included. Null if unknown. */
  readonly disks: readonly string[] | null;
  /** Names of the disks at paths that it writes only under a lock that fences. It has those locks when its start resolves,
   * unless it is an incoming guest, which takes them before its first write. Undefined: no later disk gets one either. */
  readonly fencedDisks?: readonly string[] | undefined;
  /** For a guest that has exited. False: its host's NFS client may still have writes of it, as when it was killed together
   * with its holder. */
  readonly isDrained?: boolean;
  /** The guest has sent a heartbeat since its start or last reset, to this daemon or an earlier one. */
  readonly hasSentHeartbeat: boolean;
  /** The guest's agent has since closed its port, so missing heartbeats do not indicate a hang. */
  readonly hasAgentStopped: boolean;
  /** Whoever keeps the guest from answering holds one of these meanwhile. */
  readonly stalls: Stalls;
  /** Why its file systems may still be frozen, long after a freeze. */
  readonly thawProblem?: string | null;
  /** It is stopped until the storage of one of its disks has space again. */
  readonly isOutOfSpace?: boolean;
  /** Its watchdog has expired in or after a stall, and may not have been armed again. */
  readonly isWatchdogOff?: boolean;
  /** Withdraws the event `watchdog`, because a stall that explains it was found only afterwards. Sets `isWatchdogOff`. */
  excuseWatchdog?(): void;
  /** What is under way inside the guest, for the `activate` of a migration's target. */
  readonly pending?: MachineState;
  /** Presses a key that does nothing, which wakes a guest that sleeps without its firmware. Never throws. */
  nudge?(): void;
  /** I/O on the guest's disks at paths and on Ceph, which bypasses the daemon; null if unknown at the moment. A request
   * in flight may not be counted until it completes. */
  pathActivity(): Promise<DiskActivity | null>;
  /** A number that changes when the guest sends a frame. Null: that cannot be seen, now or for one of its devices. */
  sentFrames?(): Promise<number | null>;
  /** Lets the processors of a prestarted or held guest, or one with RBD disks, run for the first time. Until then its process has the images open,
   * but writes nothing, not even after `resume`. It never lifts a pause by the guard: a paused guest begins at its next
   * `resume`. Not called for incoming guests, which `activate` starts. */
  begin?(): Promise<void>;
  /** Sets a later deadline; never resumes a paused guest. */
  extend(deadlineMs: number): void;
  /** Like `extend`. Resolves when the guard has the deadline and the guest is running, and rejects otherwise. */
  extendAndConfirm(deadlineMs: number): Promise<void>;
  /** The deadline that the guard had when this daemon connected to it; 0 if it has not, and the guest is being killed. */
  readonly foundDeadlineMs: number;
  /** Known also while the VM's record is out of reach. */
  readonly memoryBytes: number;
  /** Stops the guest's processors at once (SIGSTOP); resolves when they have stopped. */
  pause(): Promise<void>;
  /** Resumes a paused guest until the deadline. That replaces the deadline of a prestarted guest, even by an earlier one. */
  resume(deadlineMs: number): Promise<void>;
  /** Asks the guest to power off, by its power button and through its agent. */
  powerDown(): Promise<void>;
  /** Records, also for a later daemon, whether the guest shuts down to be started again. If so, its exit is not reported
   * as clean, so that HA restarts the VM if this daemon cannot. */
  expectRestart(isExpected: boolean): Promise<void>;
  /** Resets the machine, like its reset button. The event `reset` follows. */
  reset(): Promise<void>;
  /** Empties the CD-ROM drive, even if the guest has locked it, or puts the VM's image back. Does nothing if the drive is
   * in that state already. An image that is still absent is inserted by `attachDisk`, unless it is ejected by then. For a
   * paused guest the change is recorded, and applied when it resumes. */
  setCdromEjected(ejected: boolean, drive?: CdromName): Promise<void>;
  /** Empties the drive and closes its image, so that `attachDisk` can insert another. Absent: the guest has no drives. */
  closeIso?(drive: CdromName): Promise<void>;
  /** Plugs a disk in while the guest runs; does nothing if the guest has the disk already. Rejects with `guest-failed`
   * if this guest cannot get the disk; after any other error it may be tried again. */
  attachDisk(disk: ServedDisk): Promise<void>;
  /** Kills the guest, paused or not, because a user powers it off, and records that: a later daemon that finds it gets
   * a clean `exited` event. Resolves when no process of the guest is left; `kill` removes its files. */
  powerOff(): Promise<void>;
  /** Records a power-off as `powerOff` does, for a guest that was killed and has not exited yet. */
  notePowerOff?(): Promise<void>;
  /** An earlier daemon has powered it off. It may not have exited yet. */
  readonly wasPoweredOff?: boolean;
  /** Kills the guest, paused or not, unless it has exited, and removes its files. Resolves when no process of the guest
   * is left, and no request to a disk that it had locked. */
  kill(): Promise<void>;
  /** An earlier daemon was migrating it, so its processors may be stopped until its next `resume`. `recover` tries to
   * pause such a guest, but does not wait long for that. */
  readonly wasMigrating?: boolean;
  /** Set from `startIncoming` until the guest is activated. */
  readonly incoming?: IncomingMigration | null;
  /** Rejects with `conflict`, and the reason, if this guest cannot be migrated. */
  machineState?(limits?: MigrationLimits): Promise<MachineState>;
  /** Begins to send the guest to another host, while it runs. */
  migrate?(request: OutgoingRequest): Promise<OutgoingMigration>;
  /** Like `migrate`, into an empty object of the size that `memoryObject` gives. It always converges: a guest that changes its memory too
   * fast is stopped early. The object describes the guest's machine too, and is complete after `finish`. */
  saveMemory?(to: ServedDisk): Promise<OutgoingMigration>;
  /** One for each of its requests, known also to a later daemon. */
  readonly passedDevices?: readonly PassedDevice[];
  /** It has a device that can reach the outside. Its deadline and `pause` kill it, and it exits uncleanly. */
  readonly endsAtDeadline?: boolean;
  /** The version of the QEMU that it runs in, such as `10.0.2`. Null until that has answered, or if there is none. */
  readonly qemuVersion?: string | null;
  /** Absent: it sees a new size only at its next start. */
  readonly diskSizes?: GuestDiskSizes;
  /** Absent: its disks cannot be moved. */
  readonly blockCopy?: BlockCopy;
  /** Absent: it has no port for a guest agent. */
  readonly agent?: GuestAgent | undefined;
  readonly checker?: GuestChecker | undefined;
  /** Absent: it cannot be backed up or cloned while it runs. */
  readonly copyBeforeWrite?: CopyBeforeWrite | undefined;
  /** A guest with `copyBeforeWrite` has them. */
  readonly bitmaps?: DirtyBitmaps | undefined;
  /** Absent: it can have no snapshots. */
  readonly layers?: GuestLayers | undefined;
  /** Absent: its limits and network cards change only at a start. */
  readonly devices?: GuestDevices | undefined;
  /** Absent: it has no CPU weight or limit. */
  readonly cpu?: GuestCpu;
  /** Absent: no disk can be added to it or removed. */
  readonly hotplug?: DiskHotplug;
  /** Null if unknown at the moment. */
  usage?(): Promise<GuestUsage | null>;
  /** Its own counters for each of its disks; null if they are unknown at the moment. */
  diskIo?(): Promise<DiskIo[] | null>;
  handle(onEvent: (event: GuestEvent) => void): void;
  /** Releases the guest without touching it: the daemon stops, the guard continues. Resolves when the writes to
   * the guest's files have ended, or their device has hung for seconds. Never rejects. */
  detach(): Promise<void>;
}

export interface GuestDriver {
  /** What the firewall rules in force on this host have matched, for all its guests together. */
  ruleCounts?(): Promise<RuleCounts>;
  /** `kvm` or `tcg`, for display. */
  readonly accelerator: string;
  /** Absent: its guests can have no devices of the host. A start that lacks one rejects with `no-capacity`. */
  readonly passthrough?: Passthrough;
  /** Absent: no disk can be moved to a path. */
  readonly targetFiles?: TargetFiles;
  /** Absent: its guests can have no snapshots. */
  readonly layerFormat?: LayerFormat;
  /** Returns why no guest can use what is at this path on this machine now, or null if no reason is known. Never waits
   * long, even if the storage does not answer. */
  pathProblem(path: string): Promise<string | null>;
  /** Returns the first `signatureBytes` at this path, or null if they cannot be read in time. */
  pathHead(path: string): Promise<Uint8Array | null>;
  /** True only if no killed process has left a write to this path with the machine's NFS client. Never waits long. */
  isPathDrained(path: string): Promise<boolean>;
  /** Never rejects, and never waits long. */
  pathLock(path: string): Promise<PathLock>;
  /** Returns the ids of what is at this path, or null if no guest can use it now. */
  pathIdentity(path: string): Promise<PathIdentity | null>;
  /** Returns why no guest can boot from `boot` on this machine now, or null if no reason is known. */
  bootProblem(boot: GuestLaunch['boot']): Promise<string | null>;
  /** Starts a guest. Rejects with `guest-failed`, `path-unusable` or `no-capacity`, and then leaves no process
   * behind; the `path-unusable` of a disk whose lock is held has the kind `disk-locked`. A guest with RBD disks has
   * opened them when this resolves, and waits for `Guest.begin`. */
  start(launch: GuestLaunch): Promise<Guest>;
  /** Like `start`, for a guest that waits for its state from another host. The launch has the source's epoch. */
  startIncoming?(launch: GuestLaunch, request: IncomingRequest): Promise<Guest>;
  /** Like `startIncoming`, for a guest that loads what `saveMemory` has written. It gets the machine that was saved, and
   * those of the launch's disks that it had. It writes to none of them until it is activated. */
  startFromSavedMemory?(launch: GuestLaunch, from: ServedDisk): Promise<Guest>;
  /** Returns the guests that an earlier daemon left under their guards. Those that were never activated or begun are
   * killed instead, and an outgoing migration is ended as by `abort`. */
  recover(): Promise<Guest[]>;
  /** Absent: the host has one NUMA node. Returns the work for each guest that has to be bound to other CPUs. */
  readonly reviewNodes?: () => Promise<
    readonly { readonly guest: Guest; readonly bind: () => Promise<void> }[]
  >;
  /** Returns at once, and returns the same object until something has changed. */
  capabilities(): HostCapabilities;
  capacity(): { readonly cpus: number; readonly memoryBytes: number };
}
