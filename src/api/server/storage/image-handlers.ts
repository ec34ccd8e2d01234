// Handlers of the image library, and of the ISO images in a VM's drives.

import type { Manager } from '../../../manager/api.ts';
import { catalogue } from '../../../model/images/catalogue.ts';
import type { CdromName } from '../../../model/vm/vm.ts';
import type { imageRoutes } from '../../routes/storage/images.ts';
import type { Handlers } from '../handlers.ts';
import type { OpenImports } from '../vm/open-imports.ts';

export function imageHandlers(
  manager: Manager,
  imports: OpenImports,
): Handlers<typeof imageRoutes> {
  return {
    'GET /v1/images': () => manager.images.list(),
    'GET /v1/images/:image': ({ params }) => manager.images.show(params.image),
    'POST /v1/images': ({ body, user }) => manager.images.download(body, user),
    'POST /v1/image-imports': async ({ body }, reply) => {
      const work = await manager.images.begin(body);
      reply.hijack();
      await imports.follow(work, reply.raw, (id) => manager.images.show(id));
    },
    'DELETE /v1/images/:image': ({ params }) => manager.images.remove(params.image),
    'GET /v1/image-catalogue': () => catalogue,
    'PUT /v1/vms/:vm/drives/:drive': ({ params, body, user }) =>
      manager.insertIso(params.vm, params.drive as CdromName, body.from, user),
    'DELETE /v1/vms/:vm/drives/:drive': ({ params, user }) =>
      manager.ejectIso(params.vm, params.drive as CdromName, user),
  };
}
