// Handlers for the PCI and USB devices of hosts, and for device pools.

import type { Manager } from '../../../manager/api.ts';
import type { devicePoolRoutes } from '../../routes/cluster/device-pools.ts';
import { conditionOf } from '../conventions/setting-tags.ts';
import type { Handlers } from '../handlers.ts';

export function devicePoolHandlers({ pools }: Manager): Handlers<typeof devicePoolRoutes> {
  return {
    'GET /v1/hosts/:host/passthrough-devices': ({ params, query }) =>
      pools.hostDevices(params.host, query.all === 'true'),
    'GET /v1/device-pools': ({ query }) => pools.list(query.states !== 'false'),
    'GET /v1/device-pools/:pool': ({ params }) => pools.show(params.pool),
    'POST /v1/device-pools': ({ body }) => pools.create(body),
    'PATCH /v1/device-pools/:pool': (request) =>
      pools.describe(request.params.pool, request.body.description, conditionOf(request)),
    'DELETE /v1/device-pools/:pool': (request) =>
      pools.remove(request.params.pool, conditionOf(request)),
    'POST /v1/device-pools/:pool/devices': ({ params, body }) => pools.add(params.pool, body),
    'DELETE /v1/device-pools/:pool/devices/:host/:address': ({ params }) =>
      pools.removeDevice(params.pool, params.host, params.address),
  };
}
