// Handlers for file shares.

import type { Manager } from '../../../manager/api.ts';
import { createShareTask } from '../../../manager/request-tasks/vm-tasks.ts';
import { HoldfastError } from '../../../model/errors.ts';
import { sizeChangeOf } from '../../../model/storage/disk-resize.ts';
import type { shareRoutes } from '../../routes/vm/shares.ts';
import { replyWithTask } from '../conventions/task-replies.ts';
import type { Handlers } from '../handlers.ts';

export function shareHandlers(manager: Manager): Handlers<typeof shareRoutes> {
  const { shares } = manager;
  return {
    'GET /v1/shares': () => shares.list(),
    'GET /v1/shares/:vm': ({ params }) => shares.show(params.vm),
    'POST /v1/shares': async ({ body }, reply) => {
      await shares.check(body);
      return replyWithTask(manager, reply, (user) => createShareTask(manager, user, body));
    },
    'PATCH /v1/shares/:vm': ({ params, body }) => {
      if (Object.keys(body).length === 0)
        throw new HoldfastError('bad-request', 'The request contains no change');
      return shares.changeClients(params.vm, body);
    },
    'POST /v1/shares/:vm/resize': async ({ params, body, user }) =>
      manager.resizeDisk(...(await shares.diskOf(params.vm)), sizeChangeOf(body), user),
    'DELETE /v1/shares/:vm': ({ params, query, user }) =>
      shares.remove(params.vm, {
        user,
        purge: query.purge === 'true',
        fingerprint: query.fingerprint,
      }),
  };
}
