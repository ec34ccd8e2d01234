// `disk serve`: exports a disk of a VM that is off. With `--snapshot` the export is read-only, and the VM may run here.

import { HoldfastError } from '../../../model/errors.ts';
import { readySnapshot } from '../../../model/snapshots/chain.ts';
import { assertWholeSnapshot } from '../../../model/standby/recovery-points.ts';
import { namedStorageOf } from '../../../model/storage/backing.ts';
import { assertWritable } from '../../../model/vm/settings/removal-lock.ts';
import { hardDisks } from '../../../model/vm/vm.ts';
import type { VmView } from '../../../storage/api/storage.ts';
import {
  type DiskService,
  type DiskServiceRequest,
  recordExport,
} from '../../services/export/disk-services.ts';
import type { VmContext } from '../../services/vm/context.ts';
import { assertReadable } from '../../services/vm/in-use.ts';
import { assertObjectDisk } from '../../vms/definition/spec.ts';

/** Rejects with `already-running` or `lock-held` if the VM is not powered off. */
export async function serveDisk(
  context: VmContext,
  nameOrId: string,
  request: DiskServiceRequest,
): Promise<DiskService> {
  const { storage, views, inUse, diskServices } = context;
  await storage.caughtUp(); // a host that has just started may not know that the VM was powered on
  const view = views.find(nameOrId);
  const { snapshot } = request;
  if (snapshot !== undefined) {
    return serveSnapshot(context, view, { ...request, snapshot });
  }
  const disk = hardDisks(view.spec.disks).find(({ name }) => name === request.disk);
  if (!(disk && namedStorageOf(disk))) assertObjectDisk(view, request.disk);
  if (!request.readOnly) assertWritable(view.spec);
  const at = views.running(view);
  if (at !== null && !(await inUse.isOffUnrecorded(view, at))) {
    throw new HoldfastError(
      'already-running',
      `VM ${view.name} is ${at.guest.state} on ${at.host}; a disk is served or exported only while its VM is off`,
    );
  }
  await inUse.assertNotExported(view);
  inUse.assertNotProtected(view);
  assertReadable(storage, view, request.disk);
  return diskServices.serve(view, request);
}

async function serveSnapshot(
  { self, storage, runner, views, inUse }: VmContext,
  view: VmView,
  request: DiskServiceRequest & { readonly snapshot: string },
): Promise<DiskService> {
  const { vm, name } = view;
  const { disk, socket, snapshot } = request;
  const ready = readySnapshot(view.spec, snapshot);
  assertWholeSnapshot(ready, disk);
  const { id } = ready;
  const reported = views.running(view);
  const at = reported !== null && (await inUse.isOffUnrecorded(view, reported)) ? null : reported;
  if (at !== null && at.host !== self) {
    const text = `VM ${name} runs on ${at.host}, and only that host can read its snapshots`;
    throw new HoldfastError('conflict', text, { hint: `Run the command on ${at.host}.` });
  }
  if (at === null) {
    if (!runner.snapshots.isRead(vm)) await inUse.assertNotExported(view);
    inUse.assertNotProtected(view);
  }
  assertReadable(storage, view, disk, id);
  const only = { disk, socket };
  const capture = await runner.snapshots.read(vm, { purpose: 'exported', snapshot, only });
  try {
    const lock = storage.vm(vm)?.lock;
    if (lock?.use === 'serve') {
      await recordExport(storage, vm, { epoch: lock.epoch, host: self, ...only });
    }
    await capture.verify();
  } catch (error) {
    await capture.close();
    throw error;
  }
  void capture.broken.then(async (reason) => {
    await capture.close();
    request.onEnded(reason);
  });
  return {
    vm: name,
    disk,
    socket,
    readOnly: true,
    sizeBytes: capture.disks[0]?.sizeBytes ?? 0,
    close: () => capture.close(),
    async finish() {
      try {
        await capture.verify();
      } finally {
        await capture.close();
      }
    },
  };
}
