// Handlers for qualifications.

import { setImmediate as nextTurn } from 'node:timers/promises';
import type { Manager } from '../../../manager/api.ts';
import { fileNameOf, pageParts } from '../../../report/page.ts';
import type { qualificationRoutes } from '../../routes/cluster/qualifications.ts';
import type { Handlers } from '../handlers.ts';

export function qualificationHandlers(manager: Manager): Handlers<typeof qualificationRoutes> {
  return {
    'GET /v1/qualifications': () => manager.qualifications.list(),
    'GET /v1/qualifications/:id': ({ params }) => manager.qualifications.get(params.id),
    'GET /v1/qualifications/:id/page': async ({ params }, reply) => {
      const { report } = await manager.qualifications.get(params.id);
      let page = '';
      for (const part of pageParts(report)) {
        page += part;
        await nextTurn();
      }
      await reply
        .type('text/html; charset=utf-8')
        .header('content-disposition', `attachment; filename="${fileNameOf(report, 'html')}"`)
        .send(page);
    },
    'POST /v1/qualifications': ({ body, user }) => manager.qualifications.start(body, user),
    'POST /v1/hosts/:host/devices/:device/accept': ({ params }) =>
      manager.qualifications.acceptDevice(params.host, params.device),
  };
}
