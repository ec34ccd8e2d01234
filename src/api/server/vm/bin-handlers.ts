// Handlers for the recycle bin.

import type { FastifyRequest } from 'fastify';
import type { Manager } from '../../../manager/api.ts';
import { assertGrantsNothing } from '../../../manager/vms/projects/privileges.ts';
import type { binRoutes } from '../../routes/vm/recycle-bin.ts';
import { callerOf } from '../access/callers.ts';
import { conditionOf } from '../conventions/setting-tags.ts';
import type { Handlers } from '../handlers.ts';

export function binHandlers(manager: Manager): Handlers<typeof binRoutes> {
  const { bin } = manager;

  /** Disks change their VM, so the checks of that VM's own routes apply. Resolves with the item's id. */
  async function checked(request: FastifyRequest, nameOrId: string): Promise<string> {
    const binned = await bin.find(nameOrId);
    const { vm, spec } = binned.view;
    if (!('item' in binned)) return vm;
    const { item } = binned;
    manager.assertNotStandby(vm, 'changed');
    if (item.kind !== 'disk' && (callerOf(request)?.role ?? 'admin') !== 'admin') {
      const isFiltered = Boolean(manager.projects.stored(spec.project ?? '')?.filter);
      const saved = item.kind === 'revert' ? item.head.settings : { boot: item.former.boot };
      assertGrantsNothing(spec, 'The item', saved, { isFiltered, isClone: false });
    }
    return item.mark.id;
  }

  return {
    'GET /v1/recycle-bin': () => bin.list(),
    'GET /v1/recycle-bin/:item': ({ params }) => bin.show(params.item),
    'GET /v1/vms/:vm/check': ({ params, query: { change, of = '', purge } }) =>
      manager.checkDiscard(params.vm, { change, of, purge: purge === 'true' }),
    'GET /v1/recycle-bin/:item/check': async (request) =>
      bin.checkUndo(await checked(request, request.params.item)),
    'POST /v1/recycle-bin/:item/restore': async (request) =>
      bin.restore(await checked(request, request.params.item), request.body, request.user),
    'DELETE /v1/recycle-bin/:item': ({ params }) => bin.purge(params.item),
    'GET /v1/cluster/recycle-bin': () => bin.setting(),
    'PUT /v1/cluster/recycle-bin': (request) =>
      bin.setKeep(request.body.keepMs, conditionOf(request)),
  };
}
