// Routes for draining and removing a host's devices.

import {
  DeviceDrainRequestSchema,
  DeviceDrainSchema,
  DeviceRemovalSchema,
} from '../../../schema/cluster/devices.ts';
import type { RouteTable } from '../route.ts';

export const deviceRoutes = {
  'GET /v1/hosts/:host/devices/:device/drain': {
    role: 'viewer',
    summary: 'Get the replicas on a device, and the progress of its drain.',
    reply: DeviceDrainSchema,
  },
  'PUT /v1/hosts/:host/devices/:device/drain': {
    role: 'admin',
    summary: 'Drain a device.',
    details: 'The replicas move afterwards. It fails with `conflict` if one of them could not.',
    body: DeviceDrainRequestSchema,
    reply: DeviceDrainSchema,
    supports: ['task'],
  },
  'DELETE /v1/hosts/:host/devices/:device/drain': {
    role: 'admin',
    summary: 'Cancel the drain of a device.',
    details: 'The device takes replicas again. Those that have moved stay where they are.',
    reply: DeviceDrainSchema,
  },
  'DELETE /v1/hosts/:host/devices/:device': {
    role: 'admin',
    summary: 'Remove an empty data device.',
    details: 'Its host closes it, and deletes it from its configuration file.',
    query: DeviceRemovalSchema,
  },
} satisfies RouteTable;
