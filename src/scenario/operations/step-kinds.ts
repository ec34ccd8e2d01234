// The steps of planned operations: migration, maintenance, shutdown and HA's settings, and the guest behaviour that
// scenarios about them need.

import type { MigrationRequest } from '../../model/ha/migration.ts';
import { hostId } from '../../model/ids.ts';
import type { TimingProfile } from '../../model/settings/timing-profile.ts';
import { builtInStorage } from '../../model/storage/storage.ts';
import { scenarioCeph } from '../ceph/step-kinds.ts';

export const addedDiskStorages = ['object', 'scratch', 'ceph'] as const;

/** `via`: the host that receives the request; null: the first that responds. */
type OperationRequest = { readonly via: string | null } & (
  | {
      readonly kind: 'migrate';
      readonly vm: string;
      /** Null: Holdfast chooses. */
      readonly to: string | null;
      readonly bandwidthBytesPerSecond?: number;
    }
  | { readonly kind: 'cancelMigration'; readonly vm: string }
  | {
      readonly kind: 'maintenance';
      readonly host: string;
      readonly on: boolean;
      readonly evacuateData?: true;
      readonly force?: true;
    }
  | { readonly kind: 'ha'; readonly armed: boolean; readonly forMs?: number }
  | { readonly kind: 'timing'; readonly profile: TimingProfile }
  | {
      readonly kind: 'resizeDisk';
      readonly vm: string;
      /** `disk0`, `disk1`, ... */
      readonly disk: string;
      readonly addBytes: number;
    }
  | {
      readonly kind: 'addDisk';
      readonly vm: string;
      readonly sizeBytes: number;
      readonly storage: (typeof addedDiskStorages)[number];
    }
  | { readonly kind: 'removeDisk'; readonly vm: string; readonly disk: string }
  | { readonly kind: 'createSnapshot'; readonly vm: string; readonly snapshot: string }
  /** The later snapshots are removed. */
  | { readonly kind: 'revertSnapshot'; readonly vm: string; readonly snapshot: string }
  | { readonly kind: 'removeSnapshot'; readonly vm: string; readonly snapshot: string }
  | { readonly kind: 'backup'; readonly vm: string }
  | { readonly kind: 'clone'; readonly vm: string; readonly as: string }
  /** `powerOn` resumes it. */
  | { readonly kind: 'suspend'; readonly vm: string }
  | {
      readonly kind: 'moveDisk';
      readonly vm: string;
      readonly disk: string;
      readonly to: 'object' | 'ceph';
    }
  /** Null: as before. The tag is added. */
  | {
      readonly kind: 'setVm';
      readonly vm: string;
      readonly memoryBytes: number | null;
      readonly tag: string | null;
    }
  | { readonly kind: 'protect'; readonly vm: string; readonly on: boolean }
);

export type OperationStep =
  | OperationRequest
  /** The operating system shuts down: the host is drained, and then powers off. */
  | { readonly kind: 'shutdown'; readonly host: string }
  /** Stops all guests of the cluster. The hosts keep running. */
  | { readonly kind: 'shutdownCluster'; readonly via: string }
  /** The shares of its CPUs and of its memory that the VM uses from now on; null: as before. */
  | {
      readonly kind: 'setLoad';
      readonly vm: string;
      readonly cpu: number | null;
      readonly memory: number | null;
    }
  /** No process of the VM can start on these hosts (null: on any) for this time (null: until the end). */
  | {
      readonly kind: 'failStart';
      readonly vm: string;
      readonly on: readonly string[] | null;
      readonly forMs: number | null;
    };

const operationKinds: Readonly<Record<OperationStep['kind'], true>> = {
  migrate: true,
  cancelMigration: true,
  maintenance: true,
  ha: true,
  timing: true,
  protect: true,
  resizeDisk: true,
  addDisk: true,
  removeDisk: true,
  createSnapshot: true,
  revertSnapshot: true,
  removeSnapshot: true,
  backup: true,
  clone: true,
  suspend: true,
  moveDisk: true,
  setVm: true,
  shutdown: true,
  shutdownCluster: true,
  setLoad: true,
  failStart: true,
};

export function isOperation(step: { readonly kind: string }): step is OperationStep {
  return Object.hasOwn(operationKinds, step.kind);
}

export function migrationRequestOf({
  to,
  bandwidthBytesPerSecond,
}: Extract<OperationStep, { readonly kind: 'migrate' }>): MigrationRequest {
  return {
    ...(to === null ? {} : { to: hostId(to) }),
    ...(bandwidthBytesPerSecond === undefined ? {} : { bandwidthBytesPerSecond }),
  };
}

export function diskRequestOf({
  sizeBytes,
  storage,
}: Extract<OperationStep, { readonly kind: 'addDisk' }>) {
  if (storage === 'scratch') return { sizeBytes, scratch: true };
  return { sizeBytes, storage: storageNameOf(storage) };
}

export function storageNameOf(storage: 'object' | 'ceph'): string {
  return storage === 'ceph' ? scenarioCeph.storage : builtInStorage;
}

export function maintenanceRequestOf({
  on,
  evacuateData,
  force,
}: Extract<OperationStep, { readonly kind: 'maintenance' }>) {
  return { on, ...(evacuateData ? { evacuateData } : {}), ...(force ? { force } : {}) };
}

/** The steps that ask Holdfast for something, and that it can therefore refuse. */
export const requestKinds = [
  'migrate',
  'cancelMigration',
  'maintenance',
  'ha',
  'timing',
  'protect',
  'resizeDisk',
  'addDisk',
  'removeDisk',
  'createSnapshot',
  'revertSnapshot',
  'removeSnapshot',
  'backup',
  'clone',
  'suspend',
  'moveDisk',
  'setVm',
  'shutdownCluster',
  'powerOn',
  'powerOff',
  'setPolicy',
  'removeVm',
  'createVm',
  'serveDisk',
  'removeHost',
  'prepareRestart',
] as const;

export type RequestKind = (typeof requestKinds)[number];
