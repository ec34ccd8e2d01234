// Routes that list, create, change, start, stop and remove VMs.

import type { Manager, VmRequest } from '../../manager/api.ts';
import { HoldfastError } from '../../model/errors.ts';
import { hostId } from '../../model/ids.ts';
import { NothingSchema } from '../schema/common.ts';
import { type VmDetailReply, VmDetailSchema, VmInfoSchema, type VmReply } from '../schema/vm.ts';
import { CdromRequestSchema, VmChangeSchema } from '../schema/vm-change.ts';
import {
  BootRequestSchema,
  RequiredRequestSchema,
  StartRequestSchema,
  StopRequestSchema,
  VmParamsSchema,
  type VmRequestBody,
  VmRequestSchema,
} from '../schema/vm-request.ts';
import type { App } from './app.ts';

const params = VmParamsSchema;

export function addVmRoutes(app: App, manager: Manager): void {
  addInventoryRoutes(app, manager);
  addPowerRoutes(app, manager);
  addSettingsRoutes(app, manager);
}

function addInventoryRoutes(app: App, manager: Manager): void {
  app.get(
    '/v1/vms',
    { schema: { summary: 'List the VMs.', returns: [VmInfoSchema] } },
    (): readonly VmReply[] => manager.vms(),
  );
  app.get(
    '/v1/vms/:vm',
    { schema: { summary: 'Get a VM with its objects.', params, returns: VmDetailSchema } },
    (request): Promise<VmDetailReply> => manager.showVm(request.params.vm),
  );
  app.post(
    '/v1/vms',
    {
      schema: {
        summary: 'Create a VM, powered off (status 201).',
        body: VmRequestSchema,
        returns: VmInfoSchema,
      },
    },
    async (request, reply): Promise<VmReply> => {
      reply.code(201);
      return manager.createVm(toRequest(request.body));
    },
  );
  app.delete(
    '/v1/vms/:vm',
    {
      schema: { summary: 'Remove a VM that is powered off, and destroy its disk objects.', params },
    },
    async (request) => {
      await manager.removeVm(request.params.vm);
      return {};
    },
  );
}

function addPowerRoutes(app: App, manager: Manager): void {
  app.post(
    '/v1/vms/:vm/start',
    { schema: { summary: 'Start a VM.', params, body: StartRequestSchema, returns: VmInfoSchema } },
    (request): Promise<VmReply> => {
      const { on } = request.body;
      return manager.startVm(request.params.vm, on === undefined ? {} : { on: hostId(on) });
    },
  );
  app.post(
    '/v1/vms/:vm/stop',
    {
      schema: {
        summary: 'Shut a VM down.',
        params,
        body: StopRequestSchema,
        returns: VmInfoSchema,
      },
    },
    (request): Promise<VmReply> =>
      manager.stopVm(request.params.vm, { force: request.body.force ?? false }),
  );
  app.post(
    '/v1/vms/:vm/reboot',
    {
      schema: {
        summary: 'Shut a VM down and start it again, with its pending changes.',
        params,
        body: NothingSchema,
        returns: VmInfoSchema,
      },
    },
    (request): Promise<VmReply> => manager.rebootVm(request.params.vm),
  );
  app.post(
    '/v1/vms/:vm/reset',
    {
      schema: {
        summary: 'Hard-reset the guest.',
        params,
        body: NothingSchema,
        returns: VmInfoSchema,
      },
    },
    (request): Promise<VmReply> => manager.resetVm(request.params.vm),
  );
}

function addSettingsRoutes(app: App, manager: Manager): void {
  app.patch(
    '/v1/vms/:vm',
    {
      schema: {
        summary: "Change a VM's settings.",
        details:
          'Absent fields stay as they are. Memory, CPUs, network cards, hardware and boot settings take effect at the next start; until then the reply lists them in `pending`.',
        params,
        body: VmChangeSchema,
        returns: VmInfoSchema,
      },
    },
    (request): Promise<VmReply> => {
      if (Object.keys(request.body).length === 0) {
        throw new HoldfastError('bad-request', 'The request contains no change');
      }
      return manager.changeVm(request.params.vm, request.body);
    },
  );
  app.post(
    '/v1/vms/:vm/boot',
    {
      schema: {
        summary: 'Set what a VM boots. This works at every feature level.',
        params,
        body: BootRequestSchema,
        returns: VmInfoSchema,
      },
    },
    (request): Promise<VmReply> => manager.setBoot(request.params.vm, request.body.boot),
  );
  app.post(
    '/v1/vms/:vm/required',
    {
      schema: {
        summary: 'Make a disk required or optional.',
        params,
        body: RequiredRequestSchema,
        returns: VmInfoSchema,
      },
    },
    (request): Promise<VmReply> => {
      const { disk, required } = request.body;
      return manager.setRequired(request.params.vm, disk, required);
    },
  );
  app.post(
    '/v1/vms/:vm/cdrom',
    {
      schema: {
        summary: 'Eject or insert the CD-ROM.',
        params,
        body: CdromRequestSchema,
        returns: VmInfoSchema,
      },
    },
    (request): Promise<VmReply> => manager.setCdromEjected(request.params.vm, request.body.ejected),
  );
}

/** Host names are checked later, by the manager. */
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
