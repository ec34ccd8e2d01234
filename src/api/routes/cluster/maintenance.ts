// Routes for maintenance, and the shutdown of a host or of the cluster.

import {
  ClusterShutdownRequestSchema,
  ClusterShutdownSchema,
  HostShutdownRequestSchema,
  HostShutdownSchema,
  MaintenanceRequestSchema,
  MaintenanceStatusSchema,
  StopQuerySchema,
  StopVerdictSchema,
} from '../../../schema/cluster/maintenance.ts';
import type { RouteTable } from '../route.ts';

const maintenanceKeys = ['host', 'on', 'since', 'evacuateData'];

export const maintenanceRoutes = {
  'GET /v1/hosts/:host/maintenance': {
    role: 'viewer',
    summary: "Get the state of a host's maintenance.",
    reply: MaintenanceStatusSchema,
    settingKeys: maintenanceKeys,
  },
  'PUT /v1/hosts/:host/maintenance': {
    role: 'admin',
    summary: "Begin or end a host's maintenance.",
    details: 'The VMs move afterwards. It fails with `conflict` if objects depend on the host.',
    body: MaintenanceRequestSchema,
    reply: MaintenanceStatusSchema,
    supports: ['task'],
    settingKeys: maintenanceKeys,
    auditAs: {
      flag: 'on',
      ifTrue: 'put a host into maintenance',
      ifFalse: 'take a host out of maintenance',
    },
  },
  'GET /v1/cluster/ok-to-stop': {
    role: 'viewer',
    summary: 'Check whether every object stays accessible if these hosts stop.',
    query: StopQuerySchema,
    reply: StopVerdictSchema,
  },
  'POST /v1/host/shutdown': {
    isPowerAction: true,
    role: 'admin',
    summary: 'Empty this host before it is powered off.',
    details: 'The reply comes when that is done. A second request joins the first.',
    body: HostShutdownRequestSchema,
    reply: HostShutdownSchema,
    supports: ['task', 'respond-async'],
    auditAs: 'empty this host for its shutdown',
  },
  'GET /v1/host/shutdown': {
    role: 'viewer',
    summary: "Get the progress of this host's shutdown.",
    reply: HostShutdownSchema,
  },
  'DELETE /v1/host/shutdown': {
    role: 'admin',
    summary: "Cancel this host's shutdown.",
    reply: HostShutdownSchema,
  },
  'POST /v1/cluster/shutdown': {
    isPowerAction: true,
    role: 'admin',
    summary: 'Shut down all guests until the cluster is back.',
    details: 'The reply comes when they have stopped or the time is up. Check `vms` in it.',
    body: ClusterShutdownRequestSchema,
    reply: ClusterShutdownSchema,
    supports: ['task', 'respond-async'],
    auditAs: 'shut down the cluster',
  },
  'GET /v1/cluster/shutdown': {
    role: 'viewer',
    summary: 'Get the progress of a cluster shutdown.',
    reply: ClusterShutdownSchema,
  },
  'DELETE /v1/cluster/shutdown': {
    isPowerAction: true,
    role: 'admin',
    summary: 'End a cluster shutdown, so that the guests start again.',
    reply: ClusterShutdownSchema,
  },
} satisfies RouteTable;
