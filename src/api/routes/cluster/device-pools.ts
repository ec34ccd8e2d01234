// Routes for the PCI and USB devices of hosts, and for device pools.

import {
  DevicePoolChangeSchema,
  DevicePoolParamsSchema,
  DevicePoolQuerySchema,
  DevicePoolRequestSchema,
  DevicePoolSavedSchema,
  DevicePoolSchema,
  HostDeviceQuerySchema,
  HostDeviceSchema,
  PoolDeviceParamsSchema,
  PoolDeviceRequestSchema,
} from '../../../schema/cluster/device-pools.ts';
import type { RouteTable } from '../route.ts';

const change = {
  role: 'admin',
  params: DevicePoolParamsSchema,
  reply: DevicePoolSavedSchema,
} as const;

const settingKeys = ['bus', 'description'];

export const devicePoolRoutes = {
  'GET /v1/hosts/:host/passthrough-devices': {
    role: 'viewer',
    summary: 'List the PCI and USB devices of a host.',
    details: 'The host must be reachable.',
    isSlow: true,
    query: HostDeviceQuerySchema,
    reply: [HostDeviceSchema],
  },
  'GET /v1/device-pools': {
    role: 'viewer',
    members: 'filtered',
    summary: 'List the device pools.',
    query: DevicePoolQuerySchema,
    reply: [DevicePoolSchema],
  },
  'GET /v1/device-pools/:pool': {
    role: 'viewer',
    members: 'filtered',
    summary: 'Get a device pool.',
    params: DevicePoolParamsSchema,
    reply: DevicePoolSchema,
    settingKeys,
  },
  'POST /v1/device-pools': {
    role: 'admin',
    summary: 'Create a device pool.',
    body: DevicePoolRequestSchema,
    status: 201,
    reply: DevicePoolSavedSchema,
    isReplayable: true,
  },
  'PATCH /v1/device-pools/:pool': {
    ...change,
    summary: 'Change a device pool.',
    body: DevicePoolChangeSchema,
    settingKeys,
  },
  'DELETE /v1/device-pools/:pool': {
    ...change,
    summary: 'Remove a device pool, which no VM may name.',
    settingKeys,
  },
  'POST /v1/device-pools/:pool/devices': {
    ...change,
    summary: 'Add a PCI or USB device to a pool.',
    details: 'Its host must be reachable. Adding a device of the pool again changes nothing.',
    operationId: 'addPoolDevice',
    body: PoolDeviceRequestSchema,
  },
  'DELETE /v1/device-pools/:pool/devices/:host/:address': {
    ...change,
    summary: 'Remove a PCI or USB device from a pool.',
    details: 'Its host may be down. A guest that has the device keeps it until it stops.',
    operationId: 'removePoolDevice',
    params: PoolDeviceParamsSchema,
  },
} satisfies RouteTable;
