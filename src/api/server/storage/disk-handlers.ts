// Handlers for a VM's disks: adding, changing, removing, and serving them over NBD.

import { isAbsolute } from 'node:path';
import type { Manager } from '../../../manager/api.ts';
import { diskPolicyTask } from '../../../manager/request-tasks/vm-tasks.ts';
import { HoldfastError } from '../../../model/errors.ts';
import { hostId } from '../../../model/ids.ts';
import { sizeChangeOf } from '../../../model/storage/disk-resize.ts';
import type { diskRoutes } from '../../routes/storage/disks.ts';
import { namingTask } from '../conventions/task-replies.ts';
import type { Handlers } from '../handlers.ts';
import { ServedDisks } from './served-disks.ts';

export function diskHandlers(manager: Manager, served: ServedDisks): Handlers<typeof diskRoutes> {
  return {
    'POST /v1/vms/:vm/disks/:disk/policy': async ({ params, body }, reply) => {
      const object = await manager.setDiskPolicy(params.vm, params.disk, body.policy);
      namingTask(reply, (user) => diskPolicyTask(manager, user, object));
      return object;
    },
    'POST /v1/vms/:vm/unpin': ({ params }) => manager.unpinDisks(params.vm),
    'POST /v1/vms/:vm/disks/:disk/move': ({ params, body, user }) =>
      manager.moveDisk(params.vm, params.disk, body, user),
    'POST /v1/vms/:vm/disks/:disk/resize': ({ params, body, user }) =>
      manager.resizeDisk(params.vm, params.disk, sizeChangeOf(body), user),
    'POST /v1/vms/:vm/disks/:disk/flatten': ({ params, user }) =>
      manager.flattenDisk(params.vm, params.disk, user),
    'POST /v1/vms/:vm/disks/:disk/accept': ({ params, body, user }) =>
      manager.acceptBlocks(params.vm, params.disk, hostId(body.host), user),
    'POST /v1/vms/:vm/disks/:disk/serve': async ({ params, body }, reply) => {
      const { vm, disk } = params;
      const { socket, readOnly = false } = body;
      if (!isAbsolute(socket)) {
        throw new HoldfastError(
          'bad-request',
          `socket: expected an absolute path, found "${socket}"`,
        );
      }
      const onEnded = (reason: HoldfastError): void => void claim.end(reason);
      const claim = served.claim({ vm, disk, socket }, reply.raw);
      const service = await manager.serveDisk(vm, { ...body, disk, readOnly, onEnded });
      reply.hijack();
      await served.begin(claim, service);
    },
    'DELETE /v1/vms/:vm/disks/:disk/serve': ({ params, query }) =>
      served.finish(params.vm, params.disk, query.socket),
    'POST /v1/vms/:vm/disks': ({ params, body: { copyOf, ...disk }, user }) =>
      copyOf === undefined
        ? manager.addDisk(params.vm, disk, user)
        : manager.copyDisk(params.vm, disk, copyOf, user),
    'DELETE /v1/vms/:vm/disks/:disk': ({ params, query, user }) =>
      manager.removeDisk(params.vm, params.disk, user, query.purge === 'true', {
        fingerprint: query.fingerprint,
      }),
  };
}
