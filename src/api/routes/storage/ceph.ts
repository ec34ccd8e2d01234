// Routes for Ceph pools as named storages, and the recovery of VMs from one.

import {
  ListedStorageSchema,
  RemoveStorageQuerySchema,
  StorageChangeSchema,
  StorageRecoveryRequestSchema,
  StorageRecoverySchema,
  StorageRequestSchema,
  StorageSavedSchema,
  StorageSchema,
  StorageWriteSchema,
} from '../../../schema/storage/ceph.ts';
import type { RouteTable } from '../route.ts';

const checks =
  'Every host that runs VMs checks that it can connect, use the pool and blocklist. If one fails, nothing is stored.';

export const cephRoutes = {
  'GET /v1/storages': {
    role: 'viewer',
    members: 'filtered',
    summary: 'List the storages, the built-in store first.',
    reply: [ListedStorageSchema],
  },
  'POST /v1/storages': {
    role: 'admin',
    summary: 'Add a Ceph pool as a storage.',
    details: checks,
    body: StorageRequestSchema,
    status: 201,
    reply: StorageSavedSchema,
    isReplayable: true,
  },
  'GET /v1/storages/:storage': {
    role: 'viewer',
    summary: 'Show a storage.',
    reply: StorageSchema,
  },
  'PATCH /v1/storages/:storage': {
    role: 'admin',
    summary: "Replace a storage's key, user or `ceph.conf`.",
    details: checks,
    body: StorageChangeSchema,
    reply: StorageSavedSchema,
  },
  'POST /v1/storages/:storage/default': {
    role: 'admin',
    summary: 'Set the default storage.',
    operationId: 'setDefaultStorage',
    reply: StorageWriteSchema,
  },
  'DELETE /v1/storages/:storage': {
    role: 'admin',
    summary: 'Remove a storage that no VM uses. Nothing is deleted in Ceph without `purge`.',
    query: RemoveStorageQuerySchema,
    reply: StorageWriteSchema,
  },
  'POST /v1/storages/:storage/recover': {
    role: 'admin',
    summary: 'Rebuild VMs from the metadata of their RBD images.',
    details:
      'Each VM is recovered or refused on its own. The former cluster can no longer start a recovered VM.',
    body: StorageRecoveryRequestSchema,
    reply: StorageRecoverySchema,
  },
} satisfies RouteTable;
