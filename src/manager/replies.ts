// The manager's replies about VMs, hosts, objects and the cluster.

import type { Waiting } from '../ha/api.ts';
import type { Grace } from '../model/ha/keeper.ts';
import type { Migration } from '../model/ha/migration.ts';
import type { RestartReason } from '../model/ha/restart.ts';
import type { HostId } from '../model/ids.ts';
import type { HostCapabilities, Offer } from '../model/vm/capabilities.ts';
import type { Warning } from '../model/warnings.ts';
import type { ClusterReply, HostReply } from '../schema/cluster/cluster.ts';
import type { DeviceView, ObjectView, SalvagedDisk } from '../storage/api/storage.ts';
import type { VmInfo } from './services/vm/info.ts';

export interface VmDetail extends VmInfo {
  /** Why HA was allowed to start the VM, the last time that it did; null: it never did, or the VM's record is out of
   * reach. */
  readonly restart: RestartReason | null;
  readonly objects: readonly ObjectView[];
}

/** The members of projects get a host without these fields. */
type ForCluster = 'problem' | 'diskTotalBytes' | 'diskFreeBytes' | 'devices';

export interface HostInfo
  extends Omit<HostReply, ForCluster | 'load' | 'outage' | 'addresses' | 'system'>,
    Required<Pick<HostReply, ForCluster>> {
  readonly name: HostId;
  readonly isBeyondLostLink?: true;
  readonly isRemoved?: true;
  readonly grace?: Grace;
  readonly isWitness?: true;
  readonly blackHoles: readonly HostId[];
  readonly detours: readonly HostId[];
  readonly capabilities: (HostCapabilities & Pick<Offer, 'storages'>) | null;
  readonly devices: readonly DeviceView[];
}

export interface ClusterStatus extends Omit<ClusterReply, 'problems' | 'tolerance' | 'readiness'> {
  readonly answeredBy: HostId;
  readonly master: HostId | null;
  readonly hosts: readonly HostInfo[];
  readonly waiting: readonly (Waiting & ClusterReply['waiting'][number])[];
  readonly migrations: readonly Migration[];
  readonly warnings: readonly Warning[];
}

export interface ObjectInfo extends ObjectView {
  readonly vmName: string;
  /** `namespace`, or the name of a disk: `VM/LABEL` names an object for users. */
  readonly label: string;
}

export interface RecoveredVm {
  readonly vm: VmInfo;
  /** By their names in the original. */
  readonly disks: readonly SalvagedDisk[];
  readonly notes?: readonly string[];
}
