// Routes that manage named storages, and recover VMs from one.

import type { Manager } from '../../../manager/api.ts';
import { NothingSchema } from '../../../schema/common.ts';
import {
  StorageParamsSchema as params,
  StorageChangeSchema,
  type StorageRecoveryReply,
  StorageRecoveryRequestSchema,
  StorageRecoverySchema,
  type StorageReply,
  StorageRequestSchema,
  type StorageSavedReply,
  StorageSavedSchema,
  StorageSchema,
  type StorageWriteReply,
  StorageWriteSchema,
} from '../../../schema/storage/ceph.ts';
import { vmRequestProblem } from '../../../schema/vm/vm-request-check.ts';
import type { App } from '../app.ts';

const checks =
  'Every host that runs VMs checks that it can connect, use the pool and blocklist. If one fails, nothing is stored.';

export function addNamedStorageRoutes(app: App, manager: Manager): void {
  app.get(
    '/v1/storages',
    {
      schema: { summary: 'List the storages, the built-in store first.', returns: [StorageSchema] },
    },
    (): Promise<readonly StorageReply[]> => manager.storages.list(),
  );
  app.post(
    '/v1/storages',
    {
      schema: {
        summary: 'Add a Ceph pool as a storage (status 201).',
        details: checks,
        body: StorageRequestSchema,
        returns: StorageSavedSchema,
      },
    },
    async ({ body }, reply): Promise<StorageSavedReply> => {
      const added = await manager.storages.add(body);
      reply.code(201);
      return added;
    },
  );
  app.get(
    '/v1/storages/:storage',
    { schema: { summary: 'Show a storage.', params, returns: StorageSchema } },
    (request): Promise<StorageReply> => manager.storages.show(request.params.storage),
  );
  app.patch(
    '/v1/storages/:storage',
    {
      schema: {
        summary: "Replace a storage's key, user or `ceph.conf`.",
        details: checks,
        params,
        body: StorageChangeSchema,
        returns: StorageSavedSchema,
      },
    },
    (request): Promise<StorageSavedReply> =>
      manager.storages.change(request.params.storage, request.body),
  );
  app.post(
    '/v1/storages/:storage/default',
    {
      schema: {
        summary: 'Set the default storage.',
        params,
        body: NothingSchema,
        returns: StorageWriteSchema,
      },
    },
    (request): Promise<StorageWriteReply> => manager.storages.setDefault(request.params.storage),
  );
  app.delete(
    '/v1/storages/:storage',
    {
      schema: {
        summary: 'Remove a storage that no VM uses. Nothing is deleted in Ceph.',
        params,
        returns: StorageWriteSchema,
      },
    },
    (request): Promise<StorageWriteReply> => manager.storages.remove(request.params.storage),
  );
  app.post(
    '/v1/storages/:storage/recover',
    {
      schema: {
        summary: 'Rebuild VMs from the metadata of their RBD images.',
        details:
          'Each VM is recovered or refused on its own. The former cluster can no longer start a recovered VM.',
        params,
        body: StorageRecoveryRequestSchema,
        returns: StorageRecoverySchema,
      },
    },
    (request): Promise<StorageRecoveryReply> =>
      manager.recoverFromStorage(request.params.storage, request.body, vmRequestProblem),
  );
}
