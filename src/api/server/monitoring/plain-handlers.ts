// The handlers of this folder's routes that only pass a request on to the manager.

import type { Manager } from '../../../manager/api.ts';
import type { SomeHandlers } from '../handlers.ts';

export function plainMonitoringHandlers(manager: Manager) {
  return {
    'GET /v1/email-notifications': () => manager.email.list(),
    'POST /v1/email-notifications': ({ body }) => manager.email.create(body),
    'POST /v1/email-notifications/:notification/test': ({ params }) =>
      manager.email.test(params.notification),
    'DELETE /v1/email-notifications/:notification': ({ params }) =>
      manager.email.remove(params.notification),

    'GET /v1/vms/:vm/why': ({ params }) => manager.why.vm(params.vm),
    'GET /v1/hosts/:host/why': ({ params }) => manager.why.host(params.host),
    'GET /v1/cluster/networks': () => manager.why.networks(),
  } satisfies SomeHandlers;
}
