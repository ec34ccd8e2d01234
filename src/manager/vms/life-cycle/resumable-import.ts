// Begins or continues the import of a VM that is known by its source. Whoever asks, on whichever host and however often,
// a source gets one VM. See docs/internals/protocols/resumable-imports.md.

import { HoldfastError, isError } from '../../../model/errors.ts';
import { vmSubject } from '../../../model/facts/subject.ts';
import type { VmId } from '../../../model/ids.ts';
import { hostSourcesOf } from '../../../model/images/image.ts';
import { assertImported, type ImportMark } from '../../../model/vm/import-mark.ts';
import type { Storage, VmView } from '../../../storage/api/storage.ts';
import type { VmRequest } from '../../requests.ts';
import { finishedImport, type VmImport } from '../../services/vm/import.ts';
import type { ManagerContext } from '../../shared-context.ts';
import { createVm, requested } from '../definition/create.ts';

export async function importResumably(
  context: ManagerContext,
  request: VmRequest,
  source: ImportMark,
): Promise<VmImport> {
  const { storage, imports } = context;
  if (hostSourcesOf(request).size > 0)
    throw new HoldfastError('bad-request', 'source: its disks cannot come from an image or a URL');
  const find = (): VmView | undefined => {
    // The sides of a partition may each have begun one. Only one of them may be completed.
    const all = storage.vms().filter(({ spec }) => spec.imported?.id === source.id);
    return all.find(({ lifecycle }) => lifecycle === 'ready') ?? all[0];
  };
  await storage.caughtUp();
  const found = find();
  if (found !== undefined) {
    assertInProject(found, request);
    if (found.lifecycle === 'ready') return finishedImport(found.vm);
    // A client chooses its digest. A member's VM must not get the disks that an admin imports outside the project.
    if (found.spec.imported?.digest === source.digest && found.spec.project === request.project)
      return imports.resume(found.vm).catch(asBusy);
    await storage.resumeCreation(found.vm, async () => 'discard').catch(asBusy);
  }
  const vm = await createVm(context, requested(request), {
    awaitsContent: true,
    isFilled: true,
  }).catch((error: unknown) => {
    // A rival for the same source has the same name or UUID too.
    throw isError(error, 'name-in-use') && find() !== undefined ? busy() : error;
  });
  return imports.resume(vm).catch(asBusy);
}

/** An unknown VM passes, and so does a name that a complete VM has too. */
export function assertNotHalfImported(storage: Storage, nameOrId: string): void {
  const byId = storage.vm(nameOrId as VmId);
  const views = byId === null ? storage.vmsNamed(nameOrId) : [byId];
  if (views.some(({ lifecycle }) => lifecycle === 'ready')) return;
  for (const view of views) assertImported(view);
}

/** The request has been authorised for its own project only. */
function assertInProject(view: VmView, { project }: VmRequest): void {
  if (project === undefined || project === view.spec.project) return;
  throw new HoldfastError('name-in-use', `VM ${view.name} has this source, in another project`, {
    subjects: [vmSubject(view)],
  });
}

/** The lock has been taken on this host or on another, or the VM has changed since it was looked up. */
function asBusy(error: unknown): never {
  const codes = ['lock-held', 'already-running', 'conflict', 'unknown-vm'] as const;
  throw codes.some((code) => isError(error, code)) ? busy() : error;
}

function busy(): HoldfastError {
  return new HoldfastError('lock-held', 'Another command is importing this source', {
    hint: 'Try again when it has ended.',
    subjects: [],
  });
}
