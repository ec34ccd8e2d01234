// Handlers for the recycle bin.

import type { FastifyRequest } from 'fastify';
import type { Manager } from '../../../manager/api.ts';
import { assertGrantsNothing } from '../../../manager/vms/projects/privileges.ts';
import type { DiscardRequest } from '../../../schema/vm/recycle-bin.ts';
import { type Route, routeList } from '../../routes/route-list.ts';
import type { RouteKey } from '../../routes/table.ts';
import type { binRoutes } from '../../routes/vm/recycle-bin.ts';
import { callerOf } from '../access/callers.ts';
import { conditionOf } from '../conventions/setting-tags.ts';
import type { Handlers } from '../handlers.ts';
import { checkVm } from './checks.ts';
import { assertMayUse } from './snapshot-handlers.ts';

const discardRoutes: Readonly<Record<DiscardRequest['change'], RouteKey>> = {
  remove: 'DELETE /v1/vms/:vm',
  'remove-share': 'DELETE /v1/shares/:vm',
  'remove-disk': 'DELETE /v1/vms/:vm/disks/:disk',
  'remove-snapshot': 'DELETE /v1/vms/:vm/snapshots/:snapshot',
  revert: 'POST /v1/vms/:vm/snapshots/:snapshot/revert',
  restore: 'POST /v1/vms/:vm/restore',
};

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
    'GET /v1/vms/:vm/check': async (request) => {
      const { params } = request;
      const { change, of = '', purge, lost } = request.query;
      const route = routeList.find(({ key }) => key === discardRoutes[change]) as Route;
      checkVm(manager, route, { params, body: undefined });
      if (change === 'revert')
        await assertMayUse(manager, request, { ...params, snapshot: of }, false);
      const flags = { purge: purge === 'true', lost: lost === 'true' };
      return manager.checkDiscard(params.vm, { change, of, ...flags });
    },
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
