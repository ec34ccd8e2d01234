// Routes for storage objects, VM metadata and storage policies.

import { ObjectInfoSchema } from '../../../schema/storage/object.ts';
import {
  DefaultPolicySchema,
  MetadataChangesSchema,
  MetadataOutcomeSchema,
  MetadataQuerySchema,
  MetadataReplySchema,
  ObjectParamsSchema,
  ObjectQuerySchema,
  PolicyInfoSchema,
  PolicyRequestSchema,
} from '../../../schema/storage/storage.ts';
import type { RouteTable } from '../route.ts';

/** Enough for thousands of VMs in one call. Parsing that much blocks this host's guest I/O for 0.1 s. */
const maxChangesBytes = 1024 * 1024;

export const storageRoutes = {
  'GET /v1/objects': {
    role: 'viewer',
    members: 'filtered',
    summary: 'List the storage objects.',
    query: ObjectQuerySchema,
    reply: [ObjectInfoSchema],
  },
  'GET /v1/objects/:object': {
    role: 'viewer',
    members: 'checked',
    summary: 'Get a storage object by its id, or as `web%2Fdisk0`.',
    params: ObjectParamsSchema,
    reply: ObjectInfoSchema,
  },
  'GET /v1/metadata': {
    role: 'viewer',
    summary: 'Read one metadata key of many VMs.',
    query: MetadataQuerySchema,
    reply: MetadataReplySchema,
  },
  'PUT /v1/metadata': {
    role: 'operator',
    summary: 'Write metadata keys.',
    details: 'Each change succeeds or fails on its own. The body may have up to 1 MiB.',
    body: MetadataChangesSchema,
    maxBodyBytes: maxChangesBytes,
    hasFreeJson: true,
    reply: [MetadataOutcomeSchema],
  },
  'GET /v1/policies': {
    role: 'viewer',
    members: 'filtered',
    summary: 'List the storage policies.',
    reply: [PolicyInfoSchema],
  },
  'GET /v1/policies/:policy': {
    role: 'viewer',
    summary: 'Get a storage policy; `default` names the default one.',
    reply: PolicyInfoSchema,
  },
  'POST /v1/policies': {
    role: 'admin',
    summary: 'Create a storage policy.',
    body: PolicyRequestSchema,
    status: 201,
    reply: PolicyInfoSchema,
    isReplayable: true,
  },
  'POST /v1/policies/:policy/default': {
    role: 'admin',
    summary: 'Set the default storage policy.',
    operationId: 'setDefaultPolicy',
    reply: DefaultPolicySchema,
  },
  'DELETE /v1/policies/:policy': {
    role: 'admin',
    summary: 'Remove a storage policy. Existing objects keep its settings.',
  },
} satisfies RouteTable;
