// Planned downtime as users ask for it: maintenance of a host, the shutdown of a host, and that of the whole cluster.

import type { HostId, VmId } from '../../model/ids.ts';

/** An object that would be inaccessible without some hosts. */
export interface StopBlocker {
  /** `web` for a VM's namespace object, `web/disk0` for a disk. */
  readonly object: string;
  /** What it would lose. `spareHost`: it has no host to which its data could be evacuated. */
  readonly loses: 'majority' | 'replica' | 'spareHost';
  /** A replica is being resynchronised, so waiting may help. */
  readonly isResyncing: boolean;
  /** A sentence that names the object and the hosts that it cannot count on. */
  readonly text: string;
}

export interface StopVerdict {
  readonly hosts: readonly HostId[];
  readonly ok: boolean;
  readonly blockers: readonly StopBlocker[];
  /** Names of the VMs that run on these hosts. They do not affect `ok`. */
  readonly vms: readonly string[];
}

/** A VM on a host that is being emptied. */
export interface RemainingVm {
  readonly vm: VmId;
  readonly name: string;
  /** `blocked`: it cannot move now; the host keeps trying. */
  readonly state: 'pending' | 'migrating' | 'blocked' | 'stopping';
  /** The target of its migration, and how much of its memory has arrived there. */
  readonly to: HostId | null;
  readonly percent: number | null;
  /** Why the last attempt to move it failed. */
  readonly problem: string | null;
}

export interface MaintenanceStatus {
  readonly host: HostId;
  readonly on: boolean;
  /** When it was last ordered, in milliseconds since 1970; null unless it is on. */
  readonly since: number | null;
  readonly evacuateData: boolean;
  /** The host has answered, and knows whether it is in maintenance. */
  readonly confirmed: boolean;
  /** The VMs that have yet to leave. */
  readonly vms: readonly RemainingVm[];
  /** Names of the VMs that have left, and will return. */
  readonly away: readonly string[];
  /** What the host still stores. */
  readonly replicas: number;
  readonly votes: number;
  /** Why its data cannot be evacuated now. */
  readonly dataProblem: string | null;
}

export interface MaintenanceRequest {
  readonly on: boolean;
  readonly evacuateData?: boolean;
  readonly force?: boolean;
}

export interface Maintenance {
  /** Resolves when the change is saved; the VMs move afterwards. Unless forced, rejects with `conflict` if objects
   * depend on the host. */
  set(host: string, request: MaintenanceRequest): Promise<MaintenanceStatus>;
  status(host: string): Promise<MaintenanceStatus>;
  /** Whether all objects stay accessible if these hosts stop together. */
  okToStop(hosts: readonly string[]): Promise<StopVerdict>;
}

export interface ShutdownRequest {
  /** Of a host: how long its guests may take to migrate. Of the cluster: how long all guests may take to stop. */
  readonly timeoutMs?: number;
}

export interface HostShutdownStatus {
  readonly host: HostId;
  /** `waiting`: other hosts still need this one. */
  readonly phase: 'none' | 'migrating' | 'stopping' | 'waiting' | 'done';
  readonly vms: readonly RemainingVm[];
  readonly migrated: readonly string[];
  /** The guests that were shut down, and why they could not move. */
  readonly stopped: readonly { readonly name: string; readonly reason: string }[];
}

export interface ClusterShutdownStatus {
  /** `starting`: hosts have started again, and wait for the others. */
  readonly phase: 'none' | 'stopping' | 'stopped' | 'starting';
  /** Milliseconds since 1970; null in the phase `none`. */
  readonly since: number | null;
  readonly vms: readonly { readonly name: string; readonly host: HostId }[];
  /** Hosts that have not confirmed the shutdown. Guests may still run there. */
  readonly unconfirmed: readonly HostId[];
}

export interface Shutdown {
  /** Empties this host, as at a shutdown of its operating system, and resolves when it may be powered off. It takes no
   * VMs until its daemon starts again. A second call joins the first. */
  host(request?: ShutdownRequest): Promise<HostShutdownStatus>;
  hostStatus(): HostShutdownStatus;
  cancelHost(): HostShutdownStatus;
  /** Stops all guests, and resolves when they have stopped or the time is up. They start when the cluster is back. */
  cluster(request?: ShutdownRequest): Promise<ClusterShutdownStatus>;
  clusterStatus(): ClusterShutdownStatus;
  /** Ends a cluster shutdown: the guests that it has stopped start again. */
  cancelCluster(): Promise<ClusterShutdownStatus>;
}
