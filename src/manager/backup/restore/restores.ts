// `backup restore`: into a new VM, over the disks of an existing one, or for a whole cluster.

import type { ManagerContext } from '../../shared-context.ts';
import type { BackupJobs } from '../jobs/jobs.ts';
import { restoreAll } from './all-vms.ts';
import { createRestoreInPlace } from './in-place.ts';
import { NewVmRestores } from './new-vm.ts';

export function createRestores(context: ManagerContext, backupJobs: BackupJobs) {
  const newVms = new NewVmRestores(context);
  return {
    asNewVm: newVms.restore.bind(newVms),
    inPlace: createRestoreInPlace(context),
    all: restoreAll.bind(null, context, newVms, backupJobs),
  };
}
