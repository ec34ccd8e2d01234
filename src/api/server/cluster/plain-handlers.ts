// The handlers of this folder's routes that only pass a request on to the manager.

import type { Manager } from '../../../manager/api.ts';
import type { SomeHandlers } from '../handlers.ts';

export function plainClusterHandlers(manager: Manager) {
  return {
    'GET /v1/cluster/address': () => manager.address.show(),
    'PUT /v1/cluster/address': ({ body }) => manager.address.set(body.address),
    'DELETE /v1/cluster/address': () => manager.address.remove(),

    'GET /v1/drills': () => manager.drills.list(),
    'GET /v1/drills/plan': ({ query }) => manager.drills.plan(query),
    'POST /v1/drills': ({ body, user }) => manager.drills.start(body, user),

    'GET /v1/ha': () => manager.ha.status(),
    'POST /v1/ha/disarm': ({ body }) => manager.ha.disarm(body),
    'POST /v1/ha/arm': () => manager.ha.arm(),
    'PUT /v1/ha/timing': ({ body }) => manager.ha.setTimingProfile(body.profile),
    'PUT /v1/ha/grace': ({ body }) => manager.ha.setGrace(body.graceMs),
    'PUT /v1/ha/second-path': ({ body }) => manager.ha.setSecondPath(body.enabled),
    'PUT /v1/ha/vote-retreat': ({ body }) => manager.ha.setVoteRetreat(body.enabled),
    'PUT /v1/ha/preferred-site': ({ body }) => manager.ha.setPreferredSite(body.site),

    'GET /v1/sites': () => manager.sites.list(),
    'PUT /v1/hosts/:host/site': ({ params, body }) => manager.sites.set(params.host, body),
    'GET /v1/sites/:site/maintenance': ({ params }) =>
      manager.maintenance.ofSite.status(params.site),
    'PUT /v1/sites/:site/maintenance': ({ params, body }) =>
      manager.maintenance.ofSite.set(params.site, body),
  } satisfies SomeHandlers;
}
