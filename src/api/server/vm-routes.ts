// Routes that list, create, change, start, stop and remove VMs.

import type { FastifyReply } from 'fastify';
import type { Manager, VmRequest } from '../../manager/api.ts';
import { createVmTask, vmActionTask } from '../../manager/tasks/vm-tasks.ts';
import { HoldfastError } from '../../model/errors.ts';
import { hostId } from '../../model/ids.ts';
import { NothingSchema } from '../../schema/common.ts';
import { VmListQuerySchema } from '../../schema/vm/machine.ts';
import {
  type VmDetailReply,
  VmDetailSchema,
  VmInfoSchema,
  type VmReply,
} from '../../schema/vm/vm.ts';
import { CdromRequestSchema, VmChangeSchema } from '../../schema/vm/vm-change.ts';
import {
  BootRequestSchema,
  RequiredRequestSchema,
  StartRequestSchema,
  StopRequestSchema,
  VmParamsSchema,
  type VmRequestBody,
  VmRequestSchema,
} from '../../schema/vm/vm-request.ts';
import type { App } from './app.ts';
import { conditionOf, tagged, withIdempotency } from './conventions/vm-conditions.ts';
import { addSuspendRoutes } from './operations/suspend-routes.ts';
import { replyAfterTask } from './tasks/task-replies.ts';

const params = VmParamsSchema;

export function addVmRoutes(app: App, manager: Manager): void {
  addInventoryRoutes(app, manager);
  addPowerRoutes(app, manager);
  addSuspendRoutes(app, manager);
  addSettingsRoutes(app, manager);
}

function act(
  manager: Manager,
  reply: FastifyReply,
  action: Parameters<typeof vmActionTask>[2],
  work: Parameters<typeof vmActionTask>[3],
): Promise<object> {
  return replyAfterTask(manager, reply, (user) => vmActionTask(manager, user, action, work));
}

function addInventoryRoutes(app: App, manager: Manager): void {
  app.get(
    '/v1/vms',
    {
      schema: { summary: 'List the VMs.', querystring: VmListQuerySchema, returns: [VmInfoSchema] },
    },
    async (request): Promise<readonly VmReply[]> => {
      const vms = await manager.listVms();
      const tags = request.query.tags?.split(',');
      return tags ? vms.filter(({ spec }) => tags.every((tag) => spec.tags?.includes(tag))) : vms;
    },
  );
  app.get(
    '/v1/vms/:vm',
    {
      schema: {
        summary: 'Get a VM with its objects.',
        params,
        returns: VmDetailSchema,
        supports: ['etag'],
      },
    },
    (request, reply): Promise<VmDetailReply> => tagged(reply, manager.showVm(request.params.vm)),
  );
  app.post(
    '/v1/vms',
    {
      schema: {
        summary: 'Create a VM, powered off (status 201).',
        body: VmRequestSchema,
        supports: ['etag', 'idempotency-key', 'task', 'respond-async'],
        returns: VmInfoSchema,
      },
    },
    (request, reply) => {
      const wanted = withIdempotency(manager, request, toRequest(request.body));
      return replyAfterTask(
        manager,
        reply,
        (user) => createVmTask(manager, user, wanted),
        (done): Promise<VmReply> => tagged(reply.code(201), done),
      );
    },
  );
  app.delete(
    '/v1/vms/:vm',
    {
      schema: {
        summary: 'Remove a VM that is powered off, and destroy its disk objects.',
        params,
        supports: ['if-match', 'task', 'respond-async'],
      },
    },
    (request, reply) => {
      const { vm } = request.params;
      const condition = conditionOf(manager, request);
      return act(manager, reply, { verb: 'remove', vm }, () =>
        manager.removeVm(vm, ...condition).then(() => null),
      );
    },
  );
}

function addPowerRoutes(app: App, manager: Manager): void {
  app.post(
    '/v1/vms/:vm/start',
    {
      schema: {
        summary: 'Start a VM, or resume a suspended one.',
        params,
        body: StartRequestSchema,
        supports: ['task', 'respond-async'],
        returns: VmInfoSchema,
      },
    },
    ({ params: { vm }, body: { on } }, reply) =>
      act(manager, reply, { verb: 'start', vm }, () =>
        manager.startVm(vm, on === undefined ? {} : { on: hostId(on) }),
      ),
  );
  app.post(
    '/v1/vms/:vm/stop',
    {
      schema: {
        summary: 'Shut a VM down.',
        details: 'With `force`, the saved memory of a suspended VM is discarded.',
        params,
        body: StopRequestSchema,
        supports: ['task', 'respond-async'],
        returns: VmInfoSchema,
      },
    },
    ({ params: { vm }, body: { force = false } }, reply) =>
      act(manager, reply, { verb: 'stop', vm }, () => manager.stopVm(vm, { force })),
  );
  app.post(
    '/v1/vms/:vm/reboot',
    {
      schema: {
        summary: 'Shut a VM down and start it again, with its pending changes.',
        supports: ['task', 'respond-async'],
        params,
        body: NothingSchema,
        returns: VmInfoSchema,
      },
    },
    ({ params: { vm } }, reply) =>
      act(manager, reply, { verb: 'reboot', vm }, () => manager.rebootVm(vm)),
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
        supports: ['etag', 'if-match'],
        returns: VmInfoSchema,
      },
    },
    (request, reply): Promise<VmReply> => {
      if (Object.keys(request.body).length === 0) {
        throw new HoldfastError('bad-request', 'The request contains no change');
      }
      const condition = conditionOf(manager, request);
      return tagged(reply, manager.changeVm(request.params.vm, request.body, ...condition));
    },
  );
  app.post(
    '/v1/vms/:vm/boot',
    {
      schema: {
        summary: 'Set what a VM boots. This works at every feature level.',
        params,
        body: BootRequestSchema,
        supports: ['etag', 'if-match'],
        returns: VmInfoSchema,
      },
    },
    (request, reply): Promise<VmReply> => {
      const condition = conditionOf(manager, request);
      return tagged(reply, manager.setBoot(request.params.vm, request.body.boot, ...condition));
    },
  );
  app.post(
    '/v1/vms/:vm/required',
    {
      schema: {
        summary: 'Make a disk required or optional.',
        params,
        body: RequiredRequestSchema,
        supports: ['etag', 'if-match'],
        returns: VmInfoSchema,
      },
    },
    (request, reply): Promise<VmReply> => {
      const { disk, required } = request.body;
      const condition = conditionOf(manager, request);
      return tagged(reply, manager.setRequired(request.params.vm, disk, required, ...condition));
    },
  );
  app.post(
    '/v1/vms/:vm/cdrom',
    {
      schema: {
        summary: 'Eject or insert the CD-ROM.',
        params,
        body: CdromRequestSchema,
        supports: ['etag', 'if-match'],
        returns: VmInfoSchema,
      },
    },
    (request, reply): Promise<VmReply> => {
      const { ejected, drive = 'cdrom' } = request.body;
      const change = drive === 'cdrom' ? ejected : { drive, ejected };
      const condition = conditionOf(manager, request);
      return tagged(reply, manager.setCdromEjected(request.params.vm, change, ...condition));
    },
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
