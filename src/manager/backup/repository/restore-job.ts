// One restore: an import whose disks the repository's worker fills. It replaces nothing, and leaves nothing if it fails.

import type { Backup, RepositoryAddress } from '../../../model/backup/backup.ts';
import { asHoldfastError, HoldfastError } from '../../../model/errors.ts';
import type { VmId } from '../../../model/ids.ts';
import type { Control } from '../../../model/operations/control.ts';
import type { BackupRepositories, OnProgress } from '../../../ports/backup-repositories.ts';
import { createCopy, type VmCopy } from '../../clone/vm-copy.ts';
import { cancellableFill, type Fill } from '../../tasks/cancellable-fill.ts';
import type { CreateVm } from '../../vm/create.ts';
import type { VmImports } from '../../vm/import.ts';

interface RestoreParts {
  readonly repositories: BackupRepositories;
  readonly imports: VmImports;
  readonly create: CreateVm;
}

export interface RestoreOrder {
  readonly at: RepositoryAddress;
  readonly backup: Backup;
  readonly copy: VmCopy;
}

export function restoreVm(
  parts: RestoreParts,
  { at, backup, copy }: RestoreOrder,
  control: Control,
): Promise<VmId> {
  const onProgress: OnProgress = (done) => control.reportBytes(done.doneBytes, done.totalBytes);
  const fill: Fill = async (work) => {
    // The state of a TPM or firmware that the VM no longer had is not restored.
    const targets = backup.disks.flatMap((disk) => {
      const socketPath = work.disks.find(({ name }) => name === disk.name)?.socket;
      return socketPath === undefined ? [] : { ...disk, socketPath, exportName: disk.name };
    });
    const job = parts.repositories.restore(at, backup.id, targets, onProgress);
    work.done.catch(() => job.cancel());
    await job.done.catch((cause: unknown) => {
      const { code, message, todo } = asHoldfastError(cause);
      const text = `${message}; ${copy.request.name} was not created`;
      throw new HoldfastError(code, text, { cause, todo });
    });
  };
  return createCopy(parts, copy, cancellableFill(copy.request.name, control, fill));
}
