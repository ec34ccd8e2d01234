// Routes that create a VM, change its definition, and act on its running guest.

import type { Manager, VmRequest } from '../../manager/api.ts';
import { HoldfastError } from '../../model/errors.ts';
import { hostId } from '../../model/ids.ts';
import {
  NothingSchema,
  VmParamsSchema,
  type VmReply,
  type VmRequestBody,
  VmRequestSchema,
} from '../schema/vm.ts';
import { CdromRequestSchema, VmChangeSchema } from '../schema/vm-change.ts';
import type { App } from './storage-routes.ts';

export function addVmRoutes(app: App, manager: Manager): void {
  const params = VmParamsSchema;
  app.post(
    '/v1/vms',
    { schema: { body: VmRequestSchema } },
    async (request, reply): Promise<VmReply> => {
      reply.code(201);
      return manager.createVm(toRequest(request.body));
    },
  );
  app.patch(
    '/v1/vms/:vm',
    { schema: { params, body: VmChangeSchema } },
    (request): Promise<VmReply> => {
      if (Object.keys(request.body).length === 0) {
        throw new HoldfastError('bad-request', 'The request names nothing to change');
      }
      return manager.changeVm(request.params.vm, request.body);
    },
  );
  app.post(
    '/v1/vms/:vm/reboot',
    { schema: { params, body: NothingSchema } },
    (request): Promise<VmReply> => manager.rebootVm(request.params.vm),
  );
  app.post(
    '/v1/vms/:vm/reset',
    { schema: { params, body: NothingSchema } },
    (request): Promise<VmReply> => manager.resetVm(request.params.vm),
  );
  app.post(
    '/v1/vms/:vm/cdrom',
    { schema: { params, body: CdromRequestSchema } },
    (request): Promise<VmReply> => manager.setCdromEjected(request.params.vm, request.body.ejected),
  );
}

/** The names of hosts are not checked here, but where the hosts are known. */
export function toRequest({ hosts, objectHosts, ...rest }: VmRequestBody): VmRequest {
  const named = (names: readonly string[]) => names.map((name) => hostId(name));
  const byObject = Object.entries(objectHosts ?? {}).map(
    ([object, names]) => [object, named(names)] as const,
  );
  return {
    ...rest,
    ...(hosts === undefined ? {} : { hosts: named(hosts) }),
    ...(objectHosts === undefined ? {} : { objectHosts: Object.fromEntries(byObject) }),
  };
}
