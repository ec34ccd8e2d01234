// Lets a task cancel the creation of a VM, until the VM's disks have their content.

import { HoldfastError } from '../../model/errors.ts';
import type { Control } from '../../model/operations/control.ts';
import type { VmImport } from '../vm/import.ts';

export type Fill = (work: Omit<VmImport, 'finish'>) => Promise<void>;

export function cancellableFill(name: string, control: Control, fill: Fill): Fill {
  return async (work) => {
    control.onCancel(({ code, message }) => {
      work.abort(new HoldfastError(code, `VM ${name} was not created: ${message}`));
    });
    control.assertWanted();
    await fill(work);
    control.commit('the disks have been copied');
  };
}
