// Opens views for backups and clones, once the VM is known to run on this host or to be off.

import type { VmCapture } from '../../model/capture/view.ts';
import { HoldfastError } from '../../model/errors.ts';
import type { HostId } from '../../model/ids.ts';
import type { Runner } from '../../runner/api.ts';
import type { Storage, VmView } from '../../storage/api/storage.ts';
import { noteReader } from '../disk/export.ts';
import { assertAccessible, type InUseChecks } from '../vm/in-use.ts';
import type { VmViews } from '../vm/views.ts';
import type { Captures } from './api.ts';

export function createCaptures(options: {
  readonly self: HostId;
  readonly storage: Storage;
  readonly runner: Pick<Runner, 'views' | 'snapshots' | 'isHere'>;
  readonly views: Pick<VmViews, 'running'>;
  readonly inUse: InUseChecks;
}): Captures {
  const { self, storage, runner, views, inUse } = options;
  const hostOf = (view: VmView): HostId => views.running(view)?.host ?? self;
  return {
    hostOf,
    async open(view, request): Promise<VmCapture> {
      const { vm, name } = view;
      if (view.lifecycle !== 'ready') {
        throw new HoldfastError('conflict', `VM ${name} is being created or removed`);
      }
      const { snapshot } = request;
      const open = () =>
        snapshot === undefined
          ? runner.views.open(vm, request)
          : runner.snapshots.read(vm, { ...request, snapshot });
      if (runner.isHere(vm)) return open();
      if (hostOf(view) !== self) {
        const todo = 'Run the command again.';
        throw new HoldfastError('conflict', `VM ${name} runs on ${hostOf(view)} now`, { todo });
      }
      // The readers of snapshots share the lock.
      if (snapshot === undefined || !runner.snapshots.isRead(vm))
        await inUse.assertNotExported(view);
      inUse.assertNotProtected(view);
      assertAccessible(view);
      const capture = await open();
      // It only explains the lock to whoever wants the VM.
      if (!runner.isHere(vm)) await noteReader(storage, vm, request.purpose).catch(() => undefined);
      return capture;
    },
  };
}
