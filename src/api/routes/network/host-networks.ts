// Routes for the networks of the hosts.

import {
  HostNetworkSchema,
  NetworkChangeSchema,
  NetworkFileSchema,
  NetworkPlanSchema,
  NetworkRequestSchema,
} from '../../../schema/network/host-network.ts';
import type { RouteTable } from '../route.ts';

export const hostNetworkRoutes = {
  'GET /v1/network': {
    role: 'viewer',
    summary: "List each host's ports, bonds, bridges and VLAN interfaces.",
    operationId: 'listHostNetworks',
    reply: [HostNetworkSchema],
  },
  'GET /v1/network/file': {
    role: 'viewer',
    summary: 'Get the content of a network file that describes the hosts as they are.',
    details: 'A host that does not answer is left out.',
    operationId: 'exportHostNetworks',
    reply: NetworkFileSchema,
  },
  'POST /v1/network/plan': {
    role: 'viewer',
    summary: "Show what a change of the hosts' networks would do, and whether it would be refused.",
    operationId: 'planNetworkChange',
    body: NetworkRequestSchema,
    reply: NetworkPlanSchema,
    audit: 'none',
  },
  'GET /v1/network/change': {
    role: 'viewer',
    summary: "Get the progress of the last change of the hosts' networks.",
    reply: NetworkChangeSchema,
  },
  'POST /v1/network/change': {
    role: 'admin',
    summary: "Change the hosts' networks, one host at a time.",
    details:
      'It goes on in the background. A host that no longer hears all it heard before rolls back, and the change stops there.',
    operationId: 'beginNetworkChange',
    body: NetworkRequestSchema,
    reply: NetworkChangeSchema,
    supports: ['task'],
  },
  'POST /v1/network/change/cancel': {
    role: 'admin',
    summary: "Cancel the change of the hosts' networks.",
    details: 'A host that is trying the change rolls back. Those that have kept it stay changed.',
    operationId: 'cancelNetworkChange',
    reply: NetworkChangeSchema,
  },
} satisfies RouteTable;
