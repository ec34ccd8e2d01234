// Routes for draining and removing a host's devices, for requiring that they are encrypted, and for repair's share of them.

import {
  DeviceDrainRequestSchema,
  DeviceDrainSchema,
  DeviceRemovalSchema,
  DeviceRemovedSchema,
  EncryptionChangeSchema,
  EncryptionRequestSchema,
  EncryptionStatusSchema,
} from '../../../schema/cluster/devices.ts';
import {
  DiscardedSchema,
  FoundDiscardSchema,
  FoundReplicasSchema,
} from '../../../schema/storage/found.ts';
import {
  PartialReplicasRequestSchema,
  RepairChangeSchema,
  RepairRequestSchema,
  RepairStatusSchema,
} from '../../../schema/storage/repair.ts';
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
    reply: DeviceRemovedSchema,
  },
  'GET /v1/found-replicas': {
    role: 'viewer',
    summary: 'List the replicas on adopted drives that no disk uses.',
    reply: FoundReplicasSchema,
  },
  'POST /v1/hosts/:host/found-replicas/discard': {
    role: 'admin',
    summary: 'Discard the found replicas of a host.',
    details: 'Without `force`, only the spare ones are deleted.',
    body: FoundDiscardSchema,
    reply: DiscardedSchema,
  },
  'GET /v1/cluster/encryption': {
    role: 'viewer',
    summary: 'Get which devices are encrypted, and whether the cluster requires that.',
    reply: EncryptionStatusSchema,
  },
  'PUT /v1/cluster/encryption': {
    role: 'admin',
    summary: 'Set whether the cluster requires encrypted devices.',
    details:
      'Replicas and votes leave the other devices afterwards. It fails with `conflict` if one of them could not.',
    body: EncryptionRequestSchema,
    reply: EncryptionChangeSchema,
  },
  'GET /v1/cluster/repair': {
    role: 'viewer',
    summary: 'Get the priority of repair, and the time until every disk is redundant.',
    reply: RepairStatusSchema,
    settingKeys: ['priority'],
  },
  'PUT /v1/cluster/repair/partial-replicas': {
    role: 'admin',
    summary: 'Set whether disks get partial replicas.',
    details: 'Turning them off removes those of all open disks.',
    body: PartialReplicasRequestSchema,
    reply: RepairChangeSchema,
  },
  'PATCH /v1/cluster/repair': {
    role: 'admin',
    summary: 'Set the priority of repair.',
    details: 'It also applies to running repairs.',
    body: RepairRequestSchema,
    reply: RepairChangeSchema,
    settingKeys: ['priority'],
  },
} satisfies RouteTable;
