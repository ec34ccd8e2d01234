// A restore that reads a backup whole, although it is marked as damaged, shows that somebody has repaired it. Only a
// verification reads all of its files, so that is what takes the mark away.

import type { RepositoryAddress } from '../../../../model/backup/backup.ts';
import { asHoldfastError } from '../../../../model/errors.ts';
import { requireRepositories } from '../../../services/repositories/requests.ts';
import type { ManagerContext } from '../../../shared-context.ts';
import { RepositoryTasks } from '../repository/admin.ts';

/** Begins a task. Never rejects. */
export async function verifyIfMarked(
  context: ManagerContext,
  at: RepositoryAddress,
  id: string,
): Promise<void> {
  try {
    const { backup } = await requireRepositories(context).read(at, id);
    if (!backup.damaged) return;
    const request = { repository: at.path, ...(at.keyFile && { keyFile: at.keyFile }) };
    await new RepositoryTasks(context).verify({ ...request, backups: [id] }, null);
  } catch (error) {
    context.log.debug(`backup ${id} was not verified: ${asHoldfastError(error).message}`);
  }
}
