// Handlers for creating a VM or a disk with content.

import { connect } from 'node:net';
import type { Manager } from '../../../manager/api.ts';
import { importVmTask } from '../../../manager/request-tasks/vm-tasks.ts';
import { importCancelled } from '../../../manager/services/vm/import.ts';
import { HoldfastError } from '../../../model/errors.ts';
import { nbdProtocol } from '../../../schema/protocol.ts';
import type { importRoutes } from '../../routes/vm/imports.ts';
import { assertUpgrade, splice, switchProtocol } from '../console-upgrade.ts';
import { namingTask } from '../conventions/task-replies.ts';
import { withIdempotency } from '../conventions/vm-conditions.ts';
import type { Handlers } from '../handlers.ts';
import { serveTrial } from './import-trial.ts';
import { OpenImports } from './open-imports.ts';
import { writePart } from './upload.ts';
import { toRequest } from './vm-handlers.ts';

export function importHandlers(
  manager: Manager,
  imports: OpenImports,
): Handlers<typeof importRoutes> {
  return {
    'POST /v1/imports': async (request, reply) => {
      // The disks look empty, and the built-in guest would overwrite what the client writes to them.
      const wanted = withIdempotency(request, toRequest({ boot: 'disk', ...request.body }));
      const work = await namingTask(reply, (user) => importVmTask(manager, user, wanted)).begun;
      reply.hijack();
      await imports.follow(work, reply.raw);
    },
    'POST /v1/import-trials': ({ body }, reply) => serveTrial(manager, imports, body, reply),
    'POST /v1/vms/:vm/disk-imports': async ({ params, body, user }, reply) => {
      const work = await manager.importDisk(params.vm, body, user);
      reply.hijack();
      await imports.follow(work, reply.raw);
    },
    'POST /v1/imports/:vm/finish': ({ params, query }) => {
      const work = imports.own(params.vm, query.epoch);
      if (query.copied !== undefined) work.resumed?.noteCopied(query.copied);
      work.finish();
    },
    'PUT /v1/imports/:vm/progress': ({ params, query, body }) => {
      const { resumed } = imports.own(params.vm, query.epoch);
      if (resumed !== undefined) return resumed.save(body.progress);
      throw new HoldfastError('bad-request', 'The import has no source, and cannot be continued');
    },
    'DELETE /v1/imports/:vm': ({ params, query: { epoch } }) => {
      const work = epoch === undefined ? imports.find(params.vm) : imports.own(params.vm, epoch);
      if (work.resumed === undefined) work.abort(importCancelled());
      else work.resumed.discard(importCancelled());
    },
    'GET /v1/imports/:vm/disks/:disk': async ({ params, raw }, reply) => {
      assertUpgrade(raw, nbdProtocol);
      const socket = imports.socketOf(params);
      reply.hijack();
      switchProtocol(raw, nbdProtocol);
      await splice(raw.socket, connect(socket));
    },
    'PUT /v1/imports/:vm/disks/:disk': ({ params, query, body }) =>
      writePart(imports.socketOf(params), params.disk, Number(query.offset), body),
  };
}
