// Moves a disk of a stopped VM. The daemon copies the data under the VM's lock, so nobody writes the source meanwhile.

import { limits } from '../../model/limits.ts';
import { isObjectDisk } from '../../model/vm/vm.ts';
import type { ExportAddress } from '../../storage/api/export-copy.ts';
import type { BackendOf } from '../backends/backend.ts';
import { servePath } from '../backends/path.ts';
import { CaptureScope } from '../capture/scope.ts';
import type { RunnerContext } from '../context.ts';
import { fillTarget } from '../disk-changes/fill.ts';
import type { DiskParts } from '../disk-changes/parts.ts';
import { VmObjects } from '../snapshots/objects.ts';
import type { Move } from './move.ts';

/** Resolves with whether the disk has moved. */
export async function moveOffline(
  context: RunnerContext,
  { backendOf, diskSets, garbage }: DiskParts,
  move: Move,
): Promise<boolean> {
  const { operation } = move;
  const objects = new VmObjects(context, diskSets, operation);
  const scope = new CaptureScope(context, { ...operation, objects });
  scope.own(objects);
  const release = garbage.hold(operation.vm);
  try {
    await copy(scope, backendOf, move).catch(move.fail);
    await scope.close();
    await move.commit().catch(move.fail);
    const isCommitted = await move.isCommitted();
    await move.removeUnused(garbage, async () => false);
    return isCommitted;
  } finally {
    release();
  }
}

/** Resolves when the target has all of the source, durably. */
async function copy(scope: CaptureScope, backendOf: BackendOf, move: Move): Promise<void> {
  const { context, held } = scope;
  const { objects } = held;
  const { source } = move;
  const { name } = source;
  await backendOf(source).takeOver?.(held);
  const chain = isObjectDisk(source) ? [await objects.open(name)] : [];
  const from = await objects.unlessOver(
    backendOf(source)
      .source(scope, chain)
      .then(async (where) => scope.own(await context.transfers.open(where))),
  );
  // A file or an adopted image may have any size.
  const unitBytes = 'path' in move.to ? 1 : limits.blockBytes;
  const target = await move.createTarget(
    backendOf,
    Math.ceil(from.sizeBytes / unitBytes) * unitBytes,
  );
  move.assertWanted();

  const onProgress = (doneBytes: number) => held.report(doneBytes, from.sizeBytes);
  const copyTo = (to: ExportAddress) =>
    objects.unlessOver(from.copy({ to, onProgress, flush: true }));
  if (target.draft !== undefined) {
    return copyTo(await servePath(scope, { name, path: target.draft, format: 'raw' }, 'write'));
  }
  await fillTarget(context, { backendOf, disks: null }, held, target, (served) =>
    copyTo({ socket: served.socket, exportName: served.name }),
  );
}
