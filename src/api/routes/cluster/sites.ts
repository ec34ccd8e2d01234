// Routes for sites: their hosts, and their maintenance.

import {
  HostSiteRequestSchema,
  HostSiteSchema,
  SiteMaintenanceRequestSchema,
  SiteMaintenanceSchema,
  SiteParamsSchema,
  SiteSchema,
} from '../../../schema/cluster/sites.ts';
import type { RouteTable } from '../route.ts';

export const siteRoutes = {
  'GET /v1/sites': {
    role: 'viewer',
    summary: 'List the sites.',
    reply: [SiteSchema],
  },
  'PUT /v1/hosts/:host/site': {
    role: 'admin',
    summary: 'Set the site of a host.',
    details: "It replaces `site` in the host's configuration, and works while the host is down.",
    body: HostSiteRequestSchema,
    reply: HostSiteSchema,
  },
  'GET /v1/sites/:site/maintenance': {
    role: 'viewer',
    summary: "Get the state of a site's maintenance.",
    params: SiteParamsSchema,
    reply: SiteMaintenanceSchema,
  },
  'PUT /v1/sites/:site/maintenance': {
    role: 'admin',
    summary: 'Begin or end the maintenance of all hosts of a site.',
    details:
      'The VMs move to other sites afterwards. It fails with `conflict` if objects or running VMs depend on the site. A host that was in maintenance before stays in it after the end.',
    params: SiteParamsSchema,
    body: SiteMaintenanceRequestSchema,
    reply: SiteMaintenanceSchema,
    auditAs: {
      flag: 'on',
      ifTrue: 'put a site into maintenance',
      ifFalse: 'take a site out of maintenance',
    },
  },
} satisfies RouteTable;
