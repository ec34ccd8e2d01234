// Handlers for the snapshots and clones of a VM.

import type { FastifyRequest } from 'fastify';
import type { Manager } from '../../../manager/api.ts';
import { assertSnapshotGrantsNothing } from '../../../manager/vms/projects/privileges.ts';
import type { snapshotRoutes } from '../../routes/vm/snapshots.ts';
import { callerOf } from '../access/callers.ts';
import { conditionOf } from '../conventions/setting-tags.ts';
import type { Handlers } from '../handlers.ts';

/** Refuses a snapshot whose settings only an admin may give a VM. */
export async function assertMayUse(
  manager: Manager,
  request: FastifyRequest,
  { vm, snapshot }: { vm: string; snapshot?: string | undefined },
  isClone: boolean,
): Promise<void> {
  if (snapshot === undefined || (callerOf(request)?.role ?? 'admin') === 'admin') return;
  await manager.caughtUp();
  const { spec } = await manager.showVm(vm);
  const isFiltered = Boolean(manager.projects.stored(spec.project ?? '')?.filter);
  assertSnapshotGrantsNothing(spec, snapshot, { isFiltered, isClone });
}

export function snapshotHandlers(manager: Manager): Handlers<typeof snapshotRoutes> {
  return {
    'POST /v1/vms/:vm/clone': async (request) => {
      const { params, body, user } = request;
      await assertMayUse(manager, request, { ...params, snapshot: body.snapshot }, true);
      return manager.cloneVm(params.vm, body, user);
    },
    'GET /v1/cluster/snapshot-warning': () => manager.snapshots.warning(),
    'PUT /v1/cluster/snapshot-warning': (request) =>
      manager.snapshots.setWarning(request.body.afterMs, conditionOf(request)),
    'GET /v1/snapshots': () => manager.snapshots.listAll(),
    'PATCH /v1/vms/:vm/snapshots/:snapshot': ({ params, body }) =>
      manager.snapshots.setExpiry(params.vm, params.snapshot, body.expiresInMs),
    'GET /v1/vms/:vm/snapshots': ({ params }) => manager.snapshots.list(params.vm),
    'POST /v1/vms/:vm/snapshots': ({ params, body, user }) =>
      manager.snapshots.create(params.vm, body, user),
    'POST /v1/vms/:vm/snapshots/:snapshot/revert': async (request) => {
      const { params, body, user } = request;
      await assertMayUse(manager, request, params, false);
      const { removeLater = false } = body;
      return manager.snapshots.revert(
        params.vm,
        params.snapshot,
        removeLater,
        user,
        body.purge === true,
        { fingerprint: body.fingerprint },
      );
    },
    'DELETE /v1/vms/:vm/snapshots/:snapshot': ({ params, query, user }) =>
      manager.snapshots.remove(params.vm, params.snapshot, user, query.purge === 'true', {
        fingerprint: query.fingerprint,
      }),
  };
}
