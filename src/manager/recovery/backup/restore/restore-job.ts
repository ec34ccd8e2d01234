// One restore: an import whose disks the repository's worker fills. It replaces nothing, and leaves nothing if it fails.

import type { Backup, RepositoryAddress } from '../../../../model/backup/backup.ts';
import type { Losses } from '../../../../model/backup/losses.ts';
import { isError, reworded, withHint } from '../../../../model/errors.ts';
import { advise, option } from '../../../../model/facts/action.ts';
import type { VmId } from '../../../../model/ids.ts';
import type { Control } from '../../../../model/operations/control.ts';
import type {
  BackupRepositories,
  OnProgress,
  TargetDisk,
} from '../../../../ports/backup-repositories.ts';
import { IdentityInUse } from '../../../services/identity/identity.ts';
import type { ManagerContext } from '../../../shared-context.ts';
import { createCopy, type Fill, type VmCopy } from '../../../vms/definition/copy.ts';
import { type Inheritance, inherit } from './inheritance.ts';
import { refreshAfterDamage } from './report.ts';

export interface RestoreOrder {
  readonly at: RepositoryAddress;
  readonly backup: Backup;
  readonly copy: VmCopy;
  /** The same with a new identity, in case another VM has the old one. Null: the user has chosen. */
  readonly renewed: VmCopy | null;
  readonly salvage?: boolean;
  /** It applies to `copy`, and not to `renewed`. */
  readonly inheritance?: Inheritance | null;
  /** Called when the VM and its empty disks exist. By rejecting, it ends the restore. It is not sent to other hosts. */
  readonly beforeFill?: (vm: VmId) => Promise<void>;
}

/** The disks of a VM that is being created, after a prune has removed the backup that was being written to them. */
export interface Refill {
  readonly vm: VmId;
  /** How far any attempt has got. */
  furthestBytes(): number;
  /** Writes what differs from another backup, which has the same disks. */
  from(backup: Backup): Promise<void>;
}

/** Takes the step with the order's copy, and again with the renewed one if its identity is in use. */
export async function withFreeIdentity<Result>(
  { copy, renewed }: RestoreOrder,
  step: (copy: VmCopy) => Promise<Result>,
): Promise<Result> {
  try {
    return await step(copy);
  } catch (cause) {
    if (!(cause instanceof IdentityInUse)) throw cause;
    if (renewed === null) {
      const hint = advise`Use ${option('identity', '`--identity new`')}, or remove that VM first.`;
      throw withHint(cause, hint);
    }
    // Notes have no subjects, so the owner is not named to the members of a project.
    const owner = copy.request.project ? 'another VM' : cause.owner;
    const note = `It has new MAC addresses and a new UUID, because ${owner} has the old identity`;
    return step({ ...renewed, origin: 'renewedRestore', notes: [note, ...renewed.notes] });
  }
}

export function restoreVm(
  context: ManagerContext,
  repositories: BackupRepositories,
  { at, backup, copy, salvage = false, inheritance, beforeFill }: RestoreOrder,
  control: Control,
  onLosses?: (lost: Losses) => void,
  onPruned?: (refill: Refill, cause: unknown) => Promise<void>,
): Promise<VmId> {
  let furthestBytes = 0;
  const onProgress: OnProgress = ({ doneBytes, totalBytes }) => {
    furthestBytes = Math.max(furthestBytes, doneBytes);
    control.reportBytes(doneBytes, totalBytes);
  };
  async function write(
    work: Parameters<Fill>[0],
    { id, disks }: Backup,
    more: Pick<TargetDisk, 'base'> = {},
  ): Promise<void> {
    // The state of a TPM or firmware that the VM no longer had is not restored.
    const targets = disks.flatMap((disk) => {
      const socketPath = work.disks.find(({ name }) => name === disk.name)?.socket;
      return socketPath === undefined
        ? []
        : { ...disk, socketPath, exportName: disk.name, ...more };
    });
    if (disks.length === 0) return;
    // `planRestore` has refused a backup that lacks blocks, unless the request accepts it.
    const job = repositories.restore(at, id, targets, onProgress, { salvage, mayLack: true });
    refreshAfterDamage(context, at, job.done);
    work.done.catch(() => job.cancel());
    const lost = await job.done;
    if (lost !== null) onLosses?.(lost);
  }
  const fill: Fill = (work) =>
    (beforeFill ? beforeFill(work.vm).then(() => write(work, backup)) : write(work, backup))
      .catch((cause: unknown) => {
        if (onPruned === undefined || !isError(cause, 'unknown-backup')) throw cause;
        const from = (other: Backup) => write(work, other, { base: null });
        return onPruned({ vm: work.vm, furthestBytes: () => furthestBytes, from }, cause);
      })
      .then(async () => {
        if (inheritance && copy.request.origin) await inherit(context, work.vm, inheritance);
      })
      .catch((cause: unknown) => {
        throw reworded(cause, (why) => `${why}; ${copy.request.name} was not created`);
      });
  return createCopy(context, copy, control, fill);
}
