// Routes for storage objects, VM metadata and storage policies.

import type { Manager, MetadataRequest } from '../../manager/api.ts';
import { NothingSchema } from '../../schema/common.ts';
import { ObjectInfoSchema } from '../../schema/storage/object.ts';
import {
  MetadataChangesSchema,
  type MetadataOutcomeReply,
  MetadataOutcomeSchema,
  MetadataQuerySchema,
  MetadataReplySchema,
  type MetadataValuesReply,
  ObjectParamsSchema,
  ObjectQuerySchema,
  type ObjectReply,
  PolicyInfoSchema,
  PolicyParamsSchema,
  type PolicyReply,
  PolicyRequestSchema,
} from '../../schema/storage/storage.ts';
import type { App } from './app.ts';

/** Enough for thousands of VMs in one call. Parsing that much blocks this host's guest I/O for 0.1 s. */
const maxChangesBytes = 1024 * 1024;

export function addStorageRoutes(app: App, manager: Manager): void {
  addObjectRoutes(app, manager);
  addMetadataRoutes(app, manager);
  addPolicyRoutes(app, manager);
}

function addObjectRoutes(app: App, manager: Manager): void {
  app.get(
    '/v1/objects',
    {
      schema: {
        summary: 'List the storage objects.',
        querystring: ObjectQuerySchema,
        returns: [ObjectInfoSchema],
      },
    },
    async (request): Promise<readonly ObjectReply[]> => {
      const { vm, problems } = request.query;
      await manager.caughtUp();
      return manager.objects({
        ...(vm === undefined ? {} : { vm }),
        problems: problems === 'true',
      });
    },
  );
  app.get(
    '/v1/objects/:object',
    {
      schema: {
        summary: 'Get a storage object by its id, or as `web%2Fdisk0`.',
        params: ObjectParamsSchema,
        returns: ObjectInfoSchema,
      },
    },
    (request): ObjectReply => manager.object(request.params.object),
  );
}

function addMetadataRoutes(app: App, manager: Manager): void {
  app.get(
    '/v1/metadata',
    {
      schema: {
        summary: 'Read one metadata key of many VMs.',
        querystring: MetadataQuerySchema,
        returns: MetadataReplySchema,
      },
    },
    (request): Promise<MetadataValuesReply> => {
      const { service, key, vms } = request.query;
      return manager.readMetadata(service, key, vms?.split(','));
    },
  );
  app.put(
    '/v1/metadata',
    {
      schema: {
        summary: 'Write metadata keys.',
        details: 'Each change succeeds or fails on its own. The body may have up to 1 MiB.',
        body: MetadataChangesSchema,
        returns: [MetadataOutcomeSchema],
      },
      bodyLimit: maxChangesBytes,
    },
    (request): Promise<readonly MetadataOutcomeReply[]> =>
      manager.setMetadata(request.body.changes as readonly MetadataRequest[]),
  );
}

function addPolicyRoutes(app: App, { policies }: Manager): void {
  const params = PolicyParamsSchema;
  app.get(
    '/v1/policies',
    { schema: { summary: 'List the storage policies.', returns: [PolicyInfoSchema] } },
    (): Promise<readonly PolicyReply[]> => policies.list(),
  );
  app.get(
    '/v1/policies/:policy',
    {
      schema: {
        summary: 'Get a storage policy; `default` names the default one.',
        params,
        returns: PolicyInfoSchema,
      },
    },
    (request): Promise<PolicyReply> => policies.get(request.params.policy),
  );
  app.post(
    '/v1/policies',
    {
      schema: {
        summary: 'Create a storage policy (status 201).',
        body: PolicyRequestSchema,
        returns: PolicyInfoSchema,
      },
    },
    (request, reply): Promise<PolicyReply> => {
      const { name, failuresToTolerate, stripes = 1, thick = false, deviceClass } = request.body;
      reply.code(201);
      return policies.create(name, {
        failuresToTolerate,
        stripes,
        ...(thick ? { thick } : {}),
        ...(deviceClass === undefined ? {} : { deviceClass }),
      });
    },
  );
  app.post(
    '/v1/policies/:policy/default',
    {
      schema: {
        summary: 'Set the default storage policy.',
        params,
        body: NothingSchema,
        returns: PolicyInfoSchema,
      },
    },
    (request): Promise<PolicyReply> => policies.setDefault(request.params.policy),
  );
  app.delete(
    '/v1/policies/:policy',
    { schema: { summary: 'Remove a storage policy. Existing objects keep its settings.', params } },
    async (request) => {
      await policies.remove(request.params.policy);
      return {};
    },
  );
}
