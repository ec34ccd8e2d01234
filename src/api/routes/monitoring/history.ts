// Routes for a host's events, and the history of the whole cluster.

import { ClusterEventSchema } from '../../../schema/cluster/cluster.ts';
import {
  AvailabilityQuerySchema,
  AvailabilitySchema,
} from '../../../schema/monitoring/availability.ts';
import {
  AuditRetentionChangeSchema,
  AuditRetentionSchema,
  HistoryEventSchema,
  HistoryPageSchema,
  HistoryQuerySchema,
  HistoryStreamQuerySchema,
  VmTimelineSchema,
} from '../../../schema/monitoring/history.ts';
import type { RouteTable } from '../route.ts';

export const historyRoutes = {
  'GET /v1/events': {
    role: 'viewer',
    members: 'filtered',
    summary: "Follow the answering host's own events, as server-sent events.",
    details:
      'Each `data:` line is one event. The recent events come first, then the comment `: live`, then new ones. An empty comment every 5 s is a keep-alive.',
    reply: ClusterEventSchema,
    stream: 'events',
  },
  'GET /v1/history': {
    role: 'viewer',
    members: 'filtered',
    summary: 'List the events of all hosts, a page at a time.',
    query: HistoryQuerySchema,
    reply: HistoryPageSchema,
  },
  'GET /v1/history/stream': {
    role: 'viewer',
    members: 'filtered',
    summary: 'Follow the new events of all hosts, as server-sent events.',
    details:
      'The comment `: live` comes first. To miss nothing, list the history after it, and drop duplicates. Each message without a type is one event. A message of type `gaps` has the hosts that cannot be followed, as in `GET /v1/history`, whenever they change; their events come when they answer again.',
    query: HistoryStreamQuerySchema,
    reply: HistoryEventSchema,
    stream: 'events',
  },
  'GET /v1/cluster/audit-retention': {
    role: 'viewer',
    members: 'open',
    summary: 'Get how long audit records stay.',
    operationId: 'getAuditRetention',
    reply: AuditRetentionSchema,
    settingKeys: ['keepMs'],
  },
  'PUT /v1/cluster/audit-retention': {
    role: 'admin',
    summary: 'Set how long audit records stay.',
    operationId: 'setAuditRetention',
    body: AuditRetentionSchema,
    reply: AuditRetentionChangeSchema,
    settingKeys: ['keepMs'],
  },
  'GET /v1/vms/:vm/timeline': {
    role: 'viewer',
    members: 'checked',
    summary: "List a VM's outages and migrations, with their parts.",
    details: 'It also finds a VM that was removed.',
    reply: VmTimelineSchema,
  },
  'GET /v1/availability': {
    role: 'viewer',
    members: 'filtered',
    summary: "Report each VM's uptime, and its outages by cause.",
    query: AvailabilityQuerySchema,
    reply: AvailabilitySchema,
    isSlow: true,
  },
} satisfies RouteTable;
