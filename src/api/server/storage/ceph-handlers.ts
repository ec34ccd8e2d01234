// Handlers for Ceph pools as named storages, and the recovery of VMs from one.

import type { Manager } from '../../../manager/api.ts';
import { vmRequestProblem } from '../../../schema/vm/vm-request-check.ts';
import type { cephRoutes } from '../../routes/storage/ceph.ts';
import type { Handlers } from '../handlers.ts';

export function cephHandlers(manager: Manager): Handlers<typeof cephRoutes> {
  return {
    'GET /v1/storages': () => manager.storages.list(),
    'POST /v1/storages': ({ body }) => manager.storages.add(body),
    'GET /v1/storages/:storage': ({ params }) => manager.storages.show(params.storage),
    'PATCH /v1/storages/:storage': ({ params, body }) =>
      manager.storages.change(params.storage, body),
    'POST /v1/storages/:storage/default': ({ params }) =>
      manager.storages.setDefault(params.storage),
    'DELETE /v1/storages/:storage': ({ params, query }) =>
      manager.storages.remove(params.storage, query.purge === 'true'),
    'POST /v1/storages/:storage/recover': ({ params, body }) =>
      manager.recoverFromStorage(params.storage, body, vmRequestProblem),
  };
}
