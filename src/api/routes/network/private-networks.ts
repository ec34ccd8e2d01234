// Routes for private networks.

import {
  PrivateNetworkDetailSchema,
  PrivateNetworkParamsSchema,
  PrivateNetworkRequestSchema,
  PrivateNetworkSavedSchema,
  PrivateNetworkSchema,
} from '../../../schema/network/private-networks.ts';
import type { RouteTable } from '../route.ts';

export const privateNetworkRoutes = {
  'GET /v1/private-networks': {
    role: 'viewer',
    members: 'filtered',
    summary: 'List the private networks.',
    reply: [PrivateNetworkSchema],
  },
  'GET /v1/private-networks/:network': {
    role: 'viewer',
    members: 'filtered',
    summary: 'Get a private network, with its state on each host.',
    params: PrivateNetworkParamsSchema,
    reply: PrivateNetworkDetailSchema,
  },
  'POST /v1/private-networks': {
    role: 'operator',
    members: 'checked',
    summary: 'Create a private network.',
    details: 'The reply comes when the reachable hosts have its bridge, or after 4 s.',
    body: PrivateNetworkRequestSchema,
    status: 201,
    reply: PrivateNetworkSavedSchema,
    isReplayable: true,
  },
  'DELETE /v1/private-networks/:network': {
    role: 'operator',
    members: 'checked',
    summary: 'Remove a private network, on which no VM may have a card.',
    params: PrivateNetworkParamsSchema,
    reply: PrivateNetworkSavedSchema,
  },
} satisfies RouteTable;
