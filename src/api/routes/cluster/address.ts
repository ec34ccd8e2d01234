// Routes for the cluster address.

import {
  ClusterAddressRequestSchema,
  ClusterAddressSchema,
} from '../../../schema/cluster/address.ts';
import type { RouteTable } from '../route.ts';

export const addressRoutes = {
  'GET /v1/cluster/address': {
    role: 'viewer',
    summary: 'Show the cluster address, and which hosts can hold it.',
    reply: ClusterAddressSchema,
  },
  'PUT /v1/cluster/address': {
    role: 'admin',
    summary: 'Set the cluster address.',
    details: 'The reply does not wait until a host holds it.',
    body: ClusterAddressRequestSchema,
    reply: ClusterAddressSchema,
  },
  'DELETE /v1/cluster/address': {
    role: 'admin',
    summary: 'Remove the cluster address.',
    reply: ClusterAddressSchema,
  },
} satisfies RouteTable;
