// Handlers for qualifications.

import type { Manager } from '../../../manager/api.ts';
import type { qualificationRoutes } from '../../routes/cluster/qualifications.ts';
import type { Handlers } from '../handlers.ts';

export function qualificationHandlers(manager: Manager): Handlers<typeof qualificationRoutes> {
  return {
    'GET /v1/qualifications': () => manager.qualifications.list(),
    'GET /v1/qualifications/:id': ({ params }) => manager.qualifications.get(params.id),
    'POST /v1/qualifications': ({ body, user }) => manager.qualifications.start(body, user),
    'POST /v1/hosts/:host/devices/:device/accept': ({ params }) =>
      manager.qualifications.acceptDevice(params.host, params.device),
  };
}
