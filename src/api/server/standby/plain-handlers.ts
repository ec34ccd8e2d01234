// The handlers of this folder's routes that only pass a request on to the manager.

import type { Manager } from '../../../manager/api.ts';
import type { SomeHandlers } from '../handlers.ts';
import { checks } from '../storage/restore-handlers.ts';

export function plainStandbyHandlers(manager: Manager) {
  return {
    'POST /v1/standbys/test': ({ body, user }) => manager.standbyTests.start(body, user),
    'POST /v1/standbys/plan': ({ body }) => manager.promotions.plan(body),
    'POST /v1/standbys/promote': ({ body, user }) =>
      manager.promotions.start(body, checks.isSchedule, user),
    'POST /v1/standbys/demote': ({ body, user }) => manager.demotions.start(body, user),

    'GET /v1/standbys': () => manager.caughtUp().then(() => manager.standbys.list()),
    'POST /v1/standbys': ({ body, user }) => manager.standbys.add(body, user),
    'GET /v1/standbys/:vm': ({ params }) => manager.standbys.show(params.vm),
    'PATCH /v1/standbys/:vm': ({ params, body }) => manager.standbys.set(params.vm, body),
    'POST /v1/standbys/:vm/update': ({ params, user }) => manager.standbys.update(params.vm, user),
    'DELETE /v1/standbys/:vm': ({ params }) => manager.standbys.remove(params.vm),
    'GET /v1/standby-tags': () => manager.standbys.tags(),
    'PATCH /v1/standby-tags/:tag': ({ params, body }) => manager.standbys.setTag(params.tag, body),
    'DELETE /v1/standby-tags/:tag': ({ params }) => manager.standbys.removeTag(params.tag),
  } satisfies SomeHandlers;
}
