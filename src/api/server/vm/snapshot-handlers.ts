// Handlers for the snapshots and clones of a VM.

import type { Manager } from '../../../manager/api.ts';
import type { snapshotRoutes } from '../../routes/vm/snapshots.ts';
import type { Handlers } from '../handlers.ts';

export function snapshotHandlers(manager: Manager): Handlers<typeof snapshotRoutes> {
  return {
    'POST /v1/vms/:vm/clone': ({ params, body, user }) => manager.cloneVm(params.vm, body, user),
    'GET /v1/vms/:vm/snapshots': ({ params }) => manager.snapshots.list(params.vm),
    'POST /v1/vms/:vm/snapshots': ({ params, body, user }) =>
      manager.snapshots.create(params.vm, body, user),
    'POST /v1/vms/:vm/snapshots/:snapshot/revert': ({ params, body, user }) => {
      const { removeLater = false } = body;
      return manager.snapshots.revert(params.vm, params.snapshot, removeLater, user);
    },
    'DELETE /v1/vms/:vm/snapshots/:snapshot': ({ params, user }) =>
      manager.snapshots.remove(params.vm, params.snapshot, user),
  };
}
