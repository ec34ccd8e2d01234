// The task of `disk resize`.

import { HoldfastError } from '../../../model/errors.ts';
import { grownSize, type SizeChange } from '../../../model/storage/disk-resize.ts';
import { isSwap } from '../../../model/vm/swap.ts';
import type { DiskResized } from '../../../schema/storage/disk.ts';
import type { VmView } from '../../../storage/api/storage.ts';
import { diskNamed } from '../../disk-named.ts';
import type { ManagerContext } from '../../shared-context.ts';
import { sizeWarningOf } from '../../size-warning.ts';

export function createDiskResizing({ dispatcher, runner, storage }: ManagerContext) {
  const resize = dispatcher.define<{ disk: string; change: SizeChange }, DiskResized>({
    kind: 'disk.resize',
    message: 'manager.resizeDisk',
    whileOff: 'lockHolder',
    describe: ({ name }, { disk }) => ({ title: `Resize ${name}/${disk}` }),
    check: (view, { disk, change }) => assertResizable(view, disk, change),
    async work({ vm }, { disk, change }, task) {
      task.progress('Growing the disk');
      const resized = await runner.diskResizes.resize(vm, disk, change, task.control);
      const warning = sizeWarningOf(storage, vm);
      if (warning !== null) task.warn(warning);
      return resized;
    },
  });
  return (nameOrId: string, disk: string, change: SizeChange, user: string | null) =>
    resize.request(nameOrId, user, () => ({ disk, change }));
}

function assertResizable({ name, spec }: VmView, wanted: string, change: SizeChange): void {
  const disk = diskNamed(spec, wanted);
  // CD-ROMs and whatever else the firmware keeps in the store have the size of their content.
  if ('media' in disk) {
    const text = `Cannot resize ${name}/${wanted}: it is not a hard disk`;
    const hint = `Run \`holdfast vm set ${name} --swap SIZE\`, and restart the VM.`;
    throw new HoldfastError('bad-request', text, isSwap(disk) ? { hint } : {});
  }
  if ('sizeBytes' in disk) grownSize(`${name}/${wanted}`, disk.sizeBytes, change);
}
