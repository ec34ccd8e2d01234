// Handlers for e-mail notifications.

import type { Manager } from '../../../manager/api.ts';
import type { emailRoutes } from '../../routes/monitoring/email.ts';
import type { Handlers } from '../handlers.ts';

export function emailHandlers(manager: Manager): Handlers<typeof emailRoutes> {
  return {
    'GET /v1/email-notifications': () => manager.email.list(),
    'POST /v1/email-notifications': ({ body }) => manager.email.create(body),
    'POST /v1/email-notifications/:notification/test': ({ params }) =>
      manager.email.test(params.notification),
    'DELETE /v1/email-notifications/:notification': ({ params }) =>
      manager.email.remove(params.notification),
  };
}
