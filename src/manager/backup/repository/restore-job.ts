// One restore: an import whose disks the repository's worker fills. It replaces nothing, and leaves nothing if it fails.

import type { Backup, RepositoryAddress } from '../../../model/backup/backup.ts';
import { asHoldfastError, HoldfastError } from '../../../model/errors.ts';
import type { VmId } from '../../../model/ids.ts';
import type { BackupRepositories, OnProgress } from '../../../ports/backup-repositories.ts';
import { createCopy, type VmCopy } from '../../clone/vm-copy.ts';
import type { CreateVm } from '../../vm/create.ts';
import type { VmImport, VmImports } from '../../vm/import.ts';

export interface RestoreParts {
  readonly repositories: BackupRepositories;
  readonly imports: VmImports;
  readonly create: CreateVm;
}

type Work = Omit<VmImport, 'finish'>;

export class RestoreJob {
  readonly #parts: RestoreParts;
  readonly #copy: VmCopy;
  #reason: HoldfastError | null = null;
  #work: Work | null = null;
  #isCopied = false;

  constructor(parts: RestoreParts, copy: VmCopy) {
    this.#parts = parts;
    this.#copy = copy;
  }

  cancel(): void {
    const { name } = this.#copy.request;
    if (this.#isCopied) throw new HoldfastError('conflict', `VM ${name} is complete`, { todo: '' });
    this.#reason = new HoldfastError(
      'stopped',
      `The restore was cancelled; ${name} was not created`,
    );
    this.#work?.abort(this.#reason);
  }

  run(at: RepositoryAddress, backup: Backup, onProgress: OnProgress): Promise<VmId> {
    return createCopy(this.#parts, this.#copy, (work) => this.#fill(work, at, backup, onProgress));
  }

  async #fill(work: Work, at: RepositoryAddress, backup: Backup, onProgress: OnProgress) {
    this.#work = work;
    if (this.#reason !== null) throw this.#reason;
    // The state of a TPM or firmware that the VM no longer had is not restored.
    const targets = backup.disks.flatMap((disk) => {
      const socketPath = work.disks.find(({ name }) => name === disk.name)?.socket;
      return socketPath === undefined ? [] : { ...disk, socketPath, exportName: disk.name };
    });
    const job = this.#parts.repositories.restore(at, backup.id, targets, onProgress);
    work.done.catch(() => job.cancel());
    await job.done.catch((cause: unknown) => {
      const { code, message, todo } = asHoldfastError(cause);
      const text = `${message}; ${this.#copy.request.name} was not created`;
      throw new HoldfastError(code, text, { cause, todo });
    });
    this.#isCopied = true;
  }
}
