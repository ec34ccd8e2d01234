// Handlers for storage objects, VM metadata and storage policies.

import type { Manager } from '../../../manager/api.ts';
import { isOwnService } from '../../../manager/vms/metadata/metadata.ts';
import { canonicalPolicy } from '../../../model/policy.ts';
import type { storageRoutes } from '../../routes/storage/storage.ts';
import { keepAsWritten } from '../access/repository-paths.ts';
import type { Handlers } from '../handlers.ts';
import { collected } from '../turns.ts';

export function storageHandlers(manager: Manager): Handlers<typeof storageRoutes> {
  return {
    'GET /v1/objects': async ({ query }) => {
      const { vm, problems } = query;
      await manager.caughtUp();
      const all = await collected(manager.eachObject(vm));
      return problems === 'true' ? all.filter((one) => one.problems.length > 0) : all;
    },
    'GET /v1/objects/:object': ({ params }) => manager.object(params.object),
    'GET /v1/metadata': (request) => {
      const { service, key, vms } = request.query;
      if (!isOwnService(service)) keepAsWritten(request);
      return manager.readMetadata(service, key, vms?.split(','));
    },
    'PUT /v1/metadata': ({ body }) => manager.setMetadata(body.changes),
    'GET /v1/policies': () => manager.policies.list(),
    'GET /v1/policies/:policy': ({ params }) => manager.policies.get(params.policy),
    'POST /v1/policies': ({ body }) =>
      manager.policies.create(body.name, canonicalPolicy({ stripes: 1, ...body })),
    'POST /v1/policies/:policy/default': ({ params }) => manager.setDefaultPolicy(params.policy),
    'DELETE /v1/policies/:policy': ({ params }) => manager.policies.remove(params.policy),
  };
}
