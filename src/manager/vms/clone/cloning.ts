// The task of `vm clone`.

import { limits } from '../../../model/limits.ts';
import { deviceDisks, readySnapshot } from '../../../model/snapshots/chain.ts';
import { definitionAt } from '../../../model/snapshots/disk-history.ts';
import { assertWholeSnapshot } from '../../../model/standby/recovery-points.ts';
import type { CloneRequestBody, CloneResult } from '../../../schema/vm/clone.ts';
import type { VmView } from '../../../storage/api/storage.ts';
import { assertAccessible, assertReady } from '../../services/vm/in-use.ts';
import type { ManagerContext } from '../../shared-context.ts';
import { assertFreeName } from '../definition/change.ts';
import { checkDraft } from '../definition/create.ts';
import { CloneJob } from './clone-job.ts';
import { planClone } from './clone-plan.ts';

export function createCloning(context: ManagerContext) {
  const clone = context.dispatcher.define<{ request: CloneRequestBody }, CloneResult>({
    kind: 'vm.clone',
    addsObjectsTo: (_source, { vm }) => vm,
    message: 'manager.cloneVm',
    whileOff: 'lockHolder',
    endsWithDaemon: true,
    describe: ({ name }, { request }) => ({ title: `Clone VM ${name} as ${request.name}` }),
    check: (view, { request }) => check(context, view, request),
    work: (view, { request }, task) => new CloneJob(context, request, task).run(view),
  });
  return async (nameOrId: string, request: CloneRequestBody, user: string | null) => {
    if ((request.project ?? request.cpus ?? request.memoryBytes) !== undefined)
      context.upgrade.require('cloneChanges');
    return clone.request(nameOrId, user, () => ({ request }));
  };
}

/** Refuses a mistake before the source is frozen or waited for. The creation checks again. */
async function check(
  context: ManagerContext,
  view: VmView,
  request: CloneRequestBody,
): Promise<void> {
  assertReady(view);
  assertAccessible(view);
  assertFreeName(context, request.name);
  if (request.snapshot !== undefined && !request.skipUnreadable)
    assertWholeSnapshot(readySnapshot(view.spec, request.snapshot));
  const spec =
    request.snapshot === undefined
      ? view.spec
      : definitionAt(view.spec, readySnapshot(view.spec, request.snapshot));
  const disks = deviceDisks(spec.disks).map((disk) => {
    return { sizeBytes: limits.minDiskBytes, ...disk };
  });
  await checkDraft(context, planClone(context, { vm: view.vm, spec, disks }, request));
}
