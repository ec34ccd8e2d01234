// Named storages and the recovery of VMs from them, as the API sees them.

import type { HostId, VmId } from '../../model/ids.ts';
import type { SettingWrite } from '../../model/settings/settings.ts';

export interface HostAccess {
  readonly host: HostId;
  readonly state: 'ok' | 'failed' | 'unknown';
  readonly problem: string | null;
}

/** It never has the key. What does not apply to the built-in store is null. */
export interface StorageInfo {
  readonly name: string;
  readonly type: 'builtin' | 'ceph';
  readonly isDefault: boolean;
  readonly state: 'ok' | 'degraded' | 'unavailable';
  readonly pool: string | null;
  readonly user: string | null;
  readonly fsid: string | null;
  readonly conf: string | null;
  readonly storedBytes: number | null;
  readonly availableBytes: number | null;
  readonly provisionedBytes: number;
  readonly disks: number;
  readonly vms: readonly string[];
  readonly hosts: readonly HostAccess[];
}

export interface StorageChange {
  readonly conf?: string;
  readonly user?: string;
  readonly key?: string;
  /** Accept hosts that are down or fail the check. */
  readonly force?: boolean;
}

export interface StorageRequest extends StorageChange {
  readonly name: string;
  readonly conf: string;
  readonly pool: string;
  readonly user: string;
  readonly key: string;
}

export interface SavedStorage extends StorageInfo, SettingWrite {
  readonly ignoredOptions: readonly string[];
}

export interface StorageRecoveryRequest {
  /** Names or former ids; absent: all. */
  readonly vms?: readonly string[];
  readonly dryRun?: boolean;
  readonly acceptDataLoss?: boolean;
  readonly start?: boolean;
}

/** Says what is wrong with a value as a request for a new VM; null if nothing is. The schema is outside the core. */
export type RequestCheck = (request: unknown) => string | null;

export interface FoundDisk {
  readonly name: string;
  /** `STORAGE/IMAGE`. */
  readonly image: string | null;
  readonly problem: string | null;
}

export interface FoundVm {
  readonly name: string;
  readonly formerId: string;
  readonly cluster: string;
  readonly id: VmId | null;
  readonly outcome: 'recovered' | 'recoverable' | 'present' | 'refused';
  readonly refusal: string | null;
  readonly wasProtected: boolean;
  readonly started: boolean;
  readonly disks: readonly FoundDisk[];
  readonly notes: readonly string[];
}

export interface StorageRecovery {
  readonly vms: readonly FoundVm[];
  readonly skipped: readonly { readonly image: string; readonly reason: string }[];
}
