// Handlers for sites: their hosts, and their maintenance.

import type { Manager } from '../../../manager/api.ts';
import type { siteRoutes } from '../../routes/cluster/sites.ts';
import type { Handlers } from '../handlers.ts';

export function siteHandlers(manager: Manager): Handlers<typeof siteRoutes> {
  return {
    'GET /v1/sites': () => manager.sites.list(),
    'PUT /v1/hosts/:host/site': ({ params, body }) => manager.sites.set(params.host, body),
    'GET /v1/sites/:site/maintenance': ({ params }) =>
      manager.maintenance.ofSite.status(params.site),
    'PUT /v1/sites/:site/maintenance': ({ params, body }) =>
      manager.maintenance.ofSite.set(params.site, body),
  };
}
