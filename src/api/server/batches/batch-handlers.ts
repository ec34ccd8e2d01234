// The handler that begins a batch. It refuses a mistake before anything is done, and fixes the VMs by their ids.

import type { FastifyRequest } from 'fastify';
import type { Manager } from '../../../manager/api.ts';
import { sortedByName } from '../../../manager/name-order.ts';
import { HoldfastError } from '../../../model/errors.ts';
import type { VmId } from '../../../model/ids.ts';
import { batchActions, batchKind, batchTitle, maxBatchVms } from '../../../model/vm/batch.ts';
import { selectVms } from '../../../model/vm/selection.ts';
import { compileCheck, problemsText } from '../../../schema/problems.ts';
import type { BatchRequest } from '../../../schema/vm/batches.ts';
import { routeList } from '../../routes/route-list.ts';
import type { batchRoutes } from '../../routes/vm/batches.ts';
import { isAdmin } from '../access/callers.ts';
import { replyWithTask } from '../conventions/task-replies.ts';
import type { Handlers } from '../handlers.ts';
import { scopes } from '../projects/scope.ts';
import { collected } from '../turns.ts';
import { Batch, type BatchMember } from './batch.ts';
import { relayFor } from './relay.ts';

const badRequest = (text: string) => new HoldfastError('bad-request', text);

export function batchHandlers(
  manager: Manager,
  closing: AbortSignal,
): Handlers<typeof batchRoutes> {
  return {
    'POST /v1/batches': async (request, reply) => {
      const { action, options = {} } = request.body;
      const relay = relayFor(request);
      assertOptions(request.body);
      const members = await membersOf(manager, request, request.body);
      if (members.length > maxBatchVms) throw badRequest(`A batch has at most ${maxBatchVms} VMs`);
      const batch = new Batch(manager, relay, { action, options, members });
      // An operator may be unable to cancel the backups of an admin one by one.
      const isOfAdmin = isAdmin(request);
      const spec = {
        kind: batchKind(action),
        title: batchTitle(action, members.length),
        cancelRole: action === 'backup' && isOfAdmin ? 'admin' : 'operator',
        batch: { steps: batch.steps, projects: [...new Set(members.map((one) => one.project))] },
      } as const;
      return replyWithTask(manager, reply, (user) =>
        manager.tasks.start({ ...spec, user }, (task) => batch.run(task, closing)),
      );
    },
  };
}

function assertOptions({ action, options = {} }: BatchRequest): void {
  const route = routeList.find(({ key }) => key === batchActions[action].route);
  const problems = compileCheck(route?.body ?? route?.query ?? {})(options);
  if (problems.length > 0) throw badRequest(`The options are invalid: ${problemsText(problems)}`);
  if (action === 'set' && Object.keys(options).length === 0)
    throw badRequest('The request contains no change');
  if (action !== 'snapshot' && 'name' in options)
    throw badRequest('A batch cannot give its VMs one name');
}

/** Looks only among the VMs that the caller sees, so that the others cannot change the answer. */
async function membersOf(
  manager: Manager,
  request: FastifyRequest,
  { action, vms, select }: BatchRequest,
): Promise<BatchMember[]> {
  if ((vms === undefined) === (select === undefined))
    throw badRequest('The request needs either `vms` or `select`');
  if (action === 'restore' && vms === undefined) throw badRequest('A restore needs `vms`');
  const scope = scopes.get(request);
  await manager.caughtUp();
  const all = action === 'restore' ? removedVms(manager) : await collected(manager.eachVm());
  const seen = [...all].filter(({ spec }) => scope?.sees(spec.project) ?? true);
  const chosen = vms === undefined ? selectVms(seen, select ?? '') : named(seen, vms);
  return sortedByName(chosen).map(({ id, name, host, spec }) => ({
    ...{ vm: id, name, host, spec },
    project: spec.project ?? '',
  }));
}

function removedVms(manager: Manager) {
  return manager.bin
    .list()
    .filter(({ kind }) => kind === 'vm')
    .map(({ id, name, project }) => ({
      ...{ id: id as VmId, name, host: null, power: 'off' },
      spec: { priority: 'medium' as const, ...(project !== null && { project }) },
    }));
}

function named<Vm extends { readonly id: string; readonly name: string }>(
  all: readonly Vm[],
  given: readonly string[],
): Vm[] {
  const byId = new Map(all.map((vm) => [vm.id, vm]));
  const byName = Map.groupBy(all, ({ name }) => name);
  const found = given.map((one) => {
    const [vm, other] = byId.has(one) ? [byId.get(one)] : (byName.get(one) ?? []);
    if (vm === undefined) throw new HoldfastError('unknown-vm', `There is no VM ${one}`);
    if (other === undefined) return vm;
    const hint = 'Use the id instead of the name.';
    throw new HoldfastError('conflict', `Several VMs are named ${one}`, { hint, subjects: [] });
  });
  return [...new Set(found)];
}
