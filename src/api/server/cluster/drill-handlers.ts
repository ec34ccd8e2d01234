// Handlers for drills.

import type { Manager } from '../../../manager/api.ts';
import type { drillRoutes } from '../../routes/cluster/drills.ts';
import type { Handlers } from '../handlers.ts';

export function drillHandlers(manager: Manager): Handlers<typeof drillRoutes> {
  return {
    'GET /v1/drills': () => manager.drills.list(),
    'GET /v1/drills/plan': ({ query }) => manager.drills.plan(query),
    'POST /v1/drills': ({ body, user }) => manager.drills.start(body, user),
  };
}
