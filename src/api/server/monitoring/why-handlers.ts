// Handlers for explanations of the state of a VM, of a host or of the networks.

import type { Manager } from '../../../manager/api.ts';
import type { whyRoutes } from '../../routes/monitoring/why.ts';
import type { Handlers } from '../handlers.ts';

export function whyHandlers(manager: Manager): Handlers<typeof whyRoutes> {
  return {
    'GET /v1/vms/:vm/why': ({ params }) => manager.why.vm(params.vm),
    'GET /v1/hosts/:host/why': ({ params }) => manager.why.host(params.host),
    'GET /v1/cluster/networks': () => manager.why.networks(),
  };
}
