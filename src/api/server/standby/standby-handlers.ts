// Handlers for standby VMs.

import type { Manager } from '../../../manager/api.ts';
import type { standbyRoutes } from '../../routes/standby/standbys.ts';
import type { Handlers } from '../handlers.ts';

export function standbyHandlers(manager: Manager): Handlers<typeof standbyRoutes> {
  return {
    'GET /v1/standbys': () => manager.caughtUp().then(() => manager.standbys.list()),
    'POST /v1/standbys': ({ body, user }) => manager.standbys.add(body, user),
    'GET /v1/standbys/:vm': ({ params }) => manager.standbys.show(params.vm),
    'PATCH /v1/standbys/:vm': ({ params, body }) => manager.standbys.set(params.vm, body),
    'POST /v1/standbys/:vm/update': ({ params, user }) => manager.standbys.update(params.vm, user),
    'DELETE /v1/standbys/:vm': ({ params }) => manager.standbys.remove(params.vm),
    'GET /v1/standby-tags': () => manager.standbys.tags(),
    'PATCH /v1/standby-tags/:tag': ({ params, body }) => manager.standbys.setTag(params.tag, body),
    'DELETE /v1/standby-tags/:tag': ({ params }) => manager.standbys.removeTag(params.tag),
  };
}
