// `disk serve --snapshot`: exports a disk as a snapshot has it, read-only, from the host that runs the VM, or from any
// host if it is off.

import { HoldfastError } from '../../model/errors.ts';
import type { HostId } from '../../model/ids.ts';
import { readySnapshot } from '../../model/snapshots/chain.ts';
import type { Runner } from '../../runner/api.ts';
import type {
  StorageCatalog,
  StorageInventory,
  StorageMetadata,
  VmView,
} from '../../storage/api/storage.ts';
import { assertReadable, type InUseChecks } from '../vm/in-use.ts';
import type { VmViews } from '../vm/views.ts';
import { type DiskService, type DiskServiceRequest, recordExport } from './export.ts';

interface Options {
  readonly self: HostId;
  readonly storage: StorageCatalog & StorageInventory & StorageMetadata;
  readonly runner: Pick<Runner, 'snapshots'>;
  readonly views: Pick<VmViews, 'running'>;
  readonly inUse: InUseChecks;
}

export async function serveSnapshot(
  { self, storage, runner, views, inUse }: Options,
  view: VmView,
  request: DiskServiceRequest & { readonly snapshot: string },
): Promise<DiskService> {
  const { vm, name } = view;
  const { disk, socket, snapshot } = request;
  const { id } = readySnapshot(view.spec, snapshot);
  const at = views.running(view);
  if (at !== null && at.host !== self) {
    const text = `VM ${name} runs on ${at.host}, and only that host can read its snapshots`;
    throw new HoldfastError('conflict', text, { todo: `Run the command on ${at.host}.` });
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
