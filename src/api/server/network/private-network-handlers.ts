// Handlers for private networks.

import type { Manager } from '../../../manager/api.ts';
import type { privateNetworkRoutes } from '../../routes/network/private-networks.ts';
import type { Handlers } from '../handlers.ts';

export function privateNetworkHandlers({
  privateNetworks,
}: Manager): Handlers<typeof privateNetworkRoutes> {
  return {
    'GET /v1/private-networks': () => privateNetworks.list(),
    'GET /v1/private-networks/:network': ({ params }) => privateNetworks.show(params.network),
    'POST /v1/private-networks': ({ body }) => privateNetworks.create(body),
    'DELETE /v1/private-networks/:network': ({ params }) => privateNetworks.remove(params.network),
  };
}
