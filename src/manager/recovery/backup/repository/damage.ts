// What follows when a backup or a copy finds damage in the data that it reads back. Damage seldom comes alone, and earlier
// backups share it, so all backups of the VM are verified.

import type { Backup, RepositoryAddress } from '../../../../model/backup/backup.ts';
import { asHoldfastError } from '../../../../model/errors.ts';
import type { VmId } from '../../../../model/ids.ts';
import { requireRepositories } from '../../../services/repositories/requests.ts';
import type { VmContext } from '../../../services/vm/context.ts';
import { RepositoryTasks } from './admin.ts';

/** Raises the event, and begins the verification. Returns the warning for the task that has found the damage. */
export function followUpDamage(
  context: VmContext,
  at: RepositoryAddress,
  { vm, vmName }: Pick<Backup, 'vm' | 'vmName'>,
  damage: string,
): string {
  const text = `An earlier backup in ${at.path}, whose data VM ${vmName} would reuse, is damaged: ${damage}`;
  context.emit('backup.damaged', text, context.storage.vm(vm as VmId) ?? undefined);
  void requireRepositories(context)
    .list(at, { vm })
    .then(({ backups }) => {
      const ids = backups.flatMap((one) => (one.vm === vm ? one.id : []));
      return new RepositoryTasks(context).verifyIds(at, ids, null);
    })
    .catch((error: unknown) =>
      context.log.warn(`${at.path} was not verified: ${asHoldfastError(error).message}`),
    );
  return `${text}. New backups do not use the damaged data. All backups of the VM are being verified.`;
}
