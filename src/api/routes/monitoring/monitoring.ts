// Routes for monitoring systems and load balancers, the load of VMs and hosts, and the API's own description.
// Metrics and probes have their conventional paths, outside `/v1`.

import { IoWorkerSchema } from '../../../schema/monitoring/io-workers.ts';
import {
  ClusterLoadSchema,
  HostStatsSchema,
  StatsQuerySchema,
  VmStatsSchema,
} from '../../../schema/monitoring/stats.ts';
import { UsedSpaceQuerySchema, UsedSpaceSchema } from '../../../schema/storage/used-space.ts';
import type { RouteTable } from '../route.ts';

export const monitoringRoutes = {
  'GET /metrics': {
    role: 'viewer',
    members: 'filtered',
    summary: 'Get the metrics of this host.',
    reply: 'The Prometheus text format.',
  },
  'GET /healthz': {
    role: 'anyone',
    summary: 'Check that the daemon responds.',
    reply: 'The text `ok`.',
  },
  'GET /readyz': {
    role: 'anyone',
    summary: 'Check that this host has an HA master and a working store.',
    reply: 'The text `ok`, or `not ready` with status 503.',
  },
  'GET /v1/vms/:vm/stats': {
    role: 'viewer',
    members: 'checked',
    summary: 'Get the CPU, disk and network load of a VM over time.',
    query: StatsQuerySchema,
    reply: VmStatsSchema,
  },
  'GET /v1/hosts/:host/stats': {
    role: 'viewer',
    summary: 'Get the CPU, memory, disk and network load of a whole host over time.',
    query: StatsQuerySchema,
    reply: HostStatsSchema,
  },
  'GET /v1/hosts/:host/workers': {
    role: 'viewer',
    summary: 'List the I/O workers of a host, with their load and their disks.',
    details: 'The host must be reachable.',
    reply: [IoWorkerSchema],
  },
  'GET /v1/cluster/load': {
    role: 'viewer',
    members: 'filtered',
    summary: 'Get the present load of all hosts and VMs.',
    reply: ClusterLoadSchema,
  },
  'GET /v1/used-space': {
    role: 'viewer',
    members: 'filtered',
    summary: 'Get the space that each VM, disk and project uses, and its growth.',
    operationId: 'getUsedSpace',
    query: UsedSpaceQuerySchema,
    reply: UsedSpaceSchema,
  },
  'GET /v1/openapi.json': {
    role: 'viewer',
    members: 'open',
    summary: 'Get the description of this API.',
    operationId: 'getOpenApi',
    reply: 'an OpenAPI 3.1 document',
  },
} satisfies RouteTable;
