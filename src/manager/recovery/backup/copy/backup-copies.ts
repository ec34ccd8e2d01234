// The task that copies backups to another repository, for `backup copy` and for schedules.

import type { RepositoryAddress } from '../../../../model/backup/backup.ts';
import { asHoldfastError, isError, withHint } from '../../../../model/errors.ts';
import { advise, option } from '../../../../model/facts/action.ts';
import type { VmId } from '../../../../model/ids.ts';
import { roundSize } from '../../../../model/quantities.ts';
import type { CopyRequestBody, CopyTaskResult } from '../../../../schema/backup/copy.ts';
import type { Task } from '../../../../schema/tasks.ts';
import { refused } from '../../../refused.ts';
import { refreshStatus } from '../../../services/records/backup-status.ts';
import { addressOf, requireRepositories } from '../../../services/repositories/requests.ts';
import type { StartedTask } from '../../../services/tasks/registry.ts';
import type { VmContext } from '../../../services/vm/context.ts';
import { followUpDamage } from '../repository/damage.ts';
import { selected } from '../repository/selection.ts';
import { openTarget } from '../target.ts';
import { CopyJob, type CopyOrder, type ListedRepository } from './copy-job.ts';
import { assertStaysEncrypted, withKeyOf } from './encryption.ts';

export class BackupCopies {
  readonly #context: VmContext;

  constructor(context: VmContext) {
    this.#context = context;
  }

  async copy(request: CopyRequestBody, user: string | null): Promise<Task<CopyTaskResult>> {
    const context = this.#context;
    const from = await this.listed(addressOf(request));
    const ids = selected(context, from.list, request);
    const given = addressOf({ repository: request.to, keyFile: request.toKeyFile });
    const source = { path: from.at.path, ...from.list.repository };
    const isGuarded = source.encrypted && request.unencrypted !== true;
    const target = isGuarded ? withKeyOf(from.at, given) : given;
    const repositories = requireRepositories(context);
    const { id, encrypted } = await openTarget(
      context,
      repositories,
      target,
      request.newRepository,
    ).catch((cause: unknown) => {
      if (target === given || !isError(cause, 'wrong-key')) throw cause;
      // It opens without a key if it is plain.
      return repositories.open(given, { create: false }).catch(() => {
        throw withHint(cause, advise`Give its key with ${option('toKeyFile', '--to-key-file')}.`);
      });
    });
    if (isGuarded) assertStaysEncrypted(source, { path: target.path, encrypted }, 'unencrypted');
    if (id === from.at.id) throw refused('to', `it is the same repository as ${from.at.path}`, '');
    const to = await this.listed({ ...target, id });
    return context.tasks.stateOf(this.start({ from, to, ids }, user));
  }

  async listed(at: RepositoryAddress, vm?: VmId): Promise<ListedRepository> {
    const list = await requireRepositories(this.#context).list(at, vm && { vm });
    return { at: { ...at, id: list.repository.id }, list };
  }

  start(
    order: CopyOrder,
    user: string | null,
    what = 'backups',
    isRoutine = false,
  ): StartedTask<CopyTaskResult> {
    const context = this.#context;
    const { from, to, vm } = order;
    const subject = `${what} from ${from.at.path} to ${to.at.path}`;
    const job = new CopyJob(requireRepositories(context), context.random, order);
    return context.tasks.start(
      { kind: 'backup.copy', title: `Copy ${subject}`, user, isRoutine },
      async (task) => {
        const forget = context.onStop(() => task.control.cancel('the daemon is stopping'));
        try {
          const result = await job.run(task.control);
          const { copied, failed, storedBytes } = result;
          if (copied > 0) await refreshStatus(context, to.at, vm);
          if (failed > 0) await refreshStatus(context, from.at);
          if (isRoutine && failed === 0) return result;
          const text = `Copied ${subject}: ${copied} new (${roundSize(storedBytes)} stored)${failed > 0 ? `, ${failed} damaged` : ''}`;
          context.emit(failed > 0 ? 'backup.copyFailed' : 'backup.copied', text, undefined, {
            copied,
            failed,
            storedBytes,
          });
          return result;
        } catch (error) {
          const { code, message } = asHoldfastError(error);
          context.emit(
            'backup.copyFailed',
            `The copy of ${subject} failed: ${message}`,
            undefined,
            { code },
          );
          throw error;
        } finally {
          forget();
          for (const { vm, vmName, avoidedDamage: damage } of job.copies)
            if (damage !== undefined)
              task.warn(followUpDamage(context, to.at, { vm, vmName }, damage));
        }
      },
    );
  }
}
