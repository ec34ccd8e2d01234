// Handlers for the cluster address.

import type { Manager } from '../../../manager/api.ts';
import type { addressRoutes } from '../../routes/cluster/address.ts';
import type { Handlers } from '../handlers.ts';

export function addressHandlers(manager: Manager): Handlers<typeof addressRoutes> {
  return {
    'GET /v1/cluster/address': () => manager.address.show(),
    'PUT /v1/cluster/address': ({ body }) => manager.address.set(body.address),
    'DELETE /v1/cluster/address': () => manager.address.remove(),
  };
}
