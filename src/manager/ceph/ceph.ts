// The manager's part of Ceph: named storages, the copies of VM definitions, and recovery from those.

import type { Manager } from '../api.ts';
import { CopyWriter } from './copy-writer.ts';
import { recoverVms } from './recover-vms.ts';
import { NamedStorages, type StorageAdminOptions } from './storage-admin.ts';

type CephOptions = StorageAdminOptions &
  ConstructorParameters<typeof CopyWriter>[0] &
  Parameters<typeof recoverVms>[0];

export function createCeph(
  options: CephOptions,
): Pick<Manager, 'storages' | 'recoverFromStorage'> & { stop(): void } {
  const copies = new CopyWriter(options);
  return {
    storages: new NamedStorages(options),
    recoverFromStorage: (from, request, check) => recoverVms(options, from, request, check),
    stop: () => copies.stop(),
  };
}
