// One read-only capture of a snapshot: its definition, and an NBD export for each disk. What a snapshot consists of is only
// written by a merge or a revert, and the reader's hold excludes both.

import type {
  CapturedDisk,
  ConsistencyReport,
  SnapshotCaptureRequest,
  VmCapture,
} from '../../model/capture/capture.ts';
import { HoldfastError, isError } from '../../model/errors.ts';
import { assertNotReverting, readySnapshot } from '../../model/snapshots/chain.ts';
import { definitionAt } from '../../model/snapshots/disk-history.ts';
import { parentAt, parentDisks } from '../../model/storage/links.ts';
import { isFirmwareState } from '../../model/vm/firmware.ts';
import { rbdSnapshotName } from '../../model/vm/snapshot.ts';
import {
  hardDisks,
  isObjectDisk,
  isPathDisk,
  isScratch,
  type VmSnapshot,
  type VmSpec,
} from '../../model/vm/vm.ts';
import type { BackendOf, ReadScope } from '../backends/backend.ts';
import type { SnapshotVm } from './participant.ts';

const reports: Readonly<Record<VmSnapshot['guest'], ConsistencyReport>> = {
  off: { consistency: 'offline', consistencyNote: null },
  frozen: { consistency: 'filesystem', consistencyNote: null },
  running: { consistency: 'crash', consistencyNote: 'the snapshot was taken without a freeze' },
};

export async function captureSnapshot(
  scope: ReadScope & { readonly held: SnapshotVm },
  backendOf: BackendOf,
  request: SnapshotCaptureRequest,
): Promise<Omit<VmCapture, 'broken' | 'verify' | 'close'>> {
  const { vm, objects } = scope.held;
  const { only } = request;
  assertNotReverting(objects.spec);
  const snapshot = readySnapshot(objects.spec, request.snapshot);
  const spec = definitionAt(objects.spec, snapshot);
  const rbdName = rbdSnapshotName(vm, snapshot.id);
  const parents = Object.fromEntries(
    parentDisks(spec, request.link).map((disk) => [disk.name, parentAt(disk, rbdName)]),
  );
  const disks: CapturedDisk[] = [];
  for (const disk of wantedDisks(spec, snapshot, request)) {
    if (disk.name in parents) continue;
    const isOptional = isObjectDisk(disk) && disk.required === false && only === undefined;
    const address = await backendOf(disk)
      .serveSnapshot?.(scope, snapshot.id, only?.socket)
      .catch((error: unknown) => {
        if (!isOptional || !isError(error, 'inaccessible')) throw error;
      });
    const { name, sizeBytes } = disk;
    if (address) disks.push({ name, sizeBytes, ...address, changes: null });
  }
  return { vm, spec, disks, parents, takenAt: snapshot.createdAtMs, ...reports[snapshot.guest] };
}

function wantedDisks(
  spec: VmSpec,
  { disks: sizes }: VmSnapshot,
  { snapshot, only }: SnapshotCaptureRequest,
) {
  const disks = spec.disks.flatMap((disk) =>
    isPathDisk(disk) || isScratch(disk) || sizes?.[disk.name] === null ? [] : [disk],
  );
  // A copy of the VM gets the present CD-ROMs, although they are no part of the snapshot.
  if (only === undefined) return disks;
  const own = disks.filter((disk) => hardDisks([disk]).length > 0 || isFirmwareState(disk));
  const found = own.filter(({ name }) => name === only.disk);
  if (found.length > 0) return found;
  const names = own.map(({ name }) => name).join(', ');
  const text = `Snapshot ${snapshot} of VM ${spec.name} has no disk "${only.disk}"; it has ${names}`;
  throw new HoldfastError('unknown-object', text, { hint: '' });
}
