// Found replicas: the files of replicas on adopted drives, which no disk uses and only a user deletes.

import type { ComponentId, HostId, StoreId, VmId } from '../../model/ids.ts';

export interface FoundFiles {
  readonly component: ComponentId;
  readonly host: HostId;
  readonly device: string;
  readonly formerStore: StoreId;
  readonly usedBytes: number;
  /** Why its disk does not use it, although the disk lacks it. */
  readonly obstacle: string | null;
}

export interface FoundReplica extends FoundFiles {
  /** Each is null if no record of the disk is left. */
  readonly vm: VmId | null;
  readonly vmName: string | null;
  readonly disk: string | null;
  readonly state: 'needed' | 'kept' | 'spare' | 'unknown';
}

export interface StorageFound {
  /** Those of the reachable hosts. */
  foundReplicas(): Promise<FoundReplica[]>;
  /** Deletes the spare ones of a host, or with `force` all, and returns them. `vm`: only those of the VM with this name or id. */
  discardFound(host: HostId, which: { vm?: string; force?: boolean }): Promise<FoundReplica[]>;
}
