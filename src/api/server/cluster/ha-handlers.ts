// Handlers for disarming and arming HA, its timing profile, the grace for daemons, and the second path for storage.

import type { Manager } from '../../../manager/api.ts';
import type { haRoutes } from '../../routes/cluster/ha.ts';
import type { Handlers } from '../handlers.ts';

export function haHandlers(manager: Manager): Handlers<typeof haRoutes> {
  return {
    'GET /v1/ha': () => manager.ha.status(),
    'POST /v1/ha/disarm': ({ body }) => manager.ha.disarm(body),
    'POST /v1/ha/arm': () => manager.ha.arm(),
    'PUT /v1/ha/timing': ({ body }) => manager.ha.setTimingProfile(body.profile),
    'PUT /v1/ha/grace': ({ body }) => manager.ha.setGrace(body.graceMs),
    'PUT /v1/ha/second-path': ({ body }) => manager.ha.setSecondPath(body.enabled),
    'PUT /v1/ha/vote-retreat': ({ body }) => manager.ha.setVoteRetreat(body.enabled),
    'PUT /v1/ha/preferred-site': ({ body }) => manager.ha.setPreferredSite(body.site),
  };
}
