// Handlers for listing, creating, changing and removing VMs.

import type { Manager, VmInfo, VmRequest } from '../../../manager/api.ts';
import { createVmTask, removeVmTask } from '../../../manager/request-tasks/vm-tasks.ts';
import { HoldfastError } from '../../../model/errors.ts';
import { hostId } from '../../../model/ids.ts';
import { matcherOf, vmTerms } from '../../../model/search.ts';
import { selectVms } from '../../../model/vm/selection.ts';
import type { VmRequestBody } from '../../../schema/vm/vm-request.ts';
import type { vmRoutes } from '../../routes/vm/vms.ts';
import { replyAfterTask } from '../conventions/task-replies.ts';
import { conditionOf, tagged, withIdempotency } from '../conventions/vm-conditions.ts';
import type { Handlers } from '../handlers.ts';
import { scopes } from '../projects/scope.ts';

export function vmHandlers(manager: Manager): Handlers<typeof vmRoutes> {
  return {
    'GET /v1/vms': async (request) => {
      const { query } = request;
      if (query.catchUp === 'true') await manager.caughtUp();
      const all = await manager.listVms();
      const { project, search, select } = query;
      // The error for a selection must tell nothing of other projects.
      const isSeen = ({ spec }: VmInfo) => scopes.get(request)?.has(spec.project) ?? true;
      const selected = select === undefined ? all : selectVms(all.filter(isSeen), select);
      const tags = query.tags?.split(',') ?? [];
      const matchOf = search === undefined ? null : matcherOf(search);
      return selected.filter(
        (vm) =>
          (!project || vm.spec.project === project) &&
          tags.every((tag) => vm.spec.tags?.includes(tag)) &&
          matchOf?.(vmTerms(vm)) !== null,
      );
    },
    'GET /v1/vms/:vm': ({ params }, reply) => tagged(reply, manager.showVm(params.vm)),
    'POST /v1/vms': (request, reply) => {
      const wanted = withIdempotency(request, toRequest(request.body));
      return replyAfterTask(
        manager,
        reply,
        (user) => createVmTask(manager, user, wanted),
        (done) => tagged(reply, done),
      );
    },
    'DELETE /v1/vms/:vm': (request, reply) => {
      const { vm } = request.params;
      const [condition] = conditionOf(request);
      const how = {
        user: request.user,
        purge: request.query.purge === 'true',
        keep: request.query.keep === 'true',
        fingerprint: request.query.fingerprint,
        lost: request.query.lost === 'true',
        confirmOff: request.query.confirmOff?.split(',') ?? [],
        ...(condition && { condition }),
      };
      return replyAfterTask(manager, reply, (user) => removeVmTask(manager, user, vm, how));
    },
    'PATCH /v1/vms/:vm': (request, reply) => {
      if (Object.keys(request.body).length === 0) {
        throw new HoldfastError('bad-request', 'The request contains no change');
      }
      const condition = conditionOf(request);
      return tagged(reply, manager.changeVm(request.params.vm, request.body, ...condition));
    },
    'POST /v1/vms/:vm/boot': (request, reply) => {
      const condition = conditionOf(request);
      return tagged(reply, manager.setBoot(request.params.vm, request.body.boot, ...condition));
    },
    'POST /v1/vms/:vm/required': (request, reply) => {
      const { disk, required } = request.body;
      const condition = conditionOf(request);
      return tagged(reply, manager.setRequired(request.params.vm, disk, required, ...condition));
    },
    'POST /v1/vms/:vm/cdrom': (request, reply) => {
      const { ejected, drive = 'cdrom' } = request.body;
      const condition = conditionOf(request);
      return tagged(
        reply,
        manager.setCdromEjected(request.params.vm, { drive, ejected }, ...condition),
      );
    },
  };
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
