// Opens captures for backups and clones, once the VM is known to run on this host or to be off.

import type { CaptureRequest, VmCapture } from '../../../model/capture/capture.ts';
import { VmMoved } from '../../../model/operations/control.ts';
import type { VmView } from '../../../storage/api/storage.ts';
import { noteReader } from '../export/disk-services.ts';
import type { VmContext } from '../vm/context.ts';
import { assertReady } from '../vm/in-use.ts';
import { assertMayLock } from './placement.ts';

export function createCaptures(context: VmContext) {
  const { storage, runner, views } = context;
  return {
    /** Waits for its turn. Rejects with `VmMoved`, and as `lock` does. */
    async open(view: VmView, request: CaptureRequest): Promise<VmCapture> {
      const { vm } = view;
      assertReady(view);
      const { snapshot } = request;
      const open = () =>
        snapshot === undefined
          ? runner.captures.open(vm, request)
          : runner.snapshots.read(vm, { ...request, snapshot });
      if (runner.isHere(vm)) return open();
      if (views.running(view) !== null) throw new VmMoved();
      await assertMayLock(context, view);
      const capture = await open();
      // It only explains the lock to whoever wants the VM.
      if (!runner.isHere(vm)) await noteReader(storage, vm, request.purpose).catch(() => undefined);
      return capture;
    },
  };
}
