// `backup list`, `verify`, `prune` and `restore`. A request is checked against the repository, and then becomes a task.

import type { BackupList, RepositoryAddress, VerifyResult } from '../../../model/backup/backup.ts';
import { asHoldfastError, HoldfastError } from '../../../model/errors.ts';
import type { BackupRepositories, RepositoryJob } from '../../../ports/backup-repositories.ts';
import type {
  PruneRequestBody,
  RestoreRequestBody,
  VerifyRequestBody,
} from '../../../schema/backup/backups.ts';
import type {
  PruneTaskResult,
  RestoreTaskResult,
  VerifyTaskResult,
} from '../../../schema/backup/results.ts';
import type { Task } from '../../../schema/tasks.ts';
import type { RequestCheck } from '../../../schema/vm/vm-request-check.ts';
import type { VmCopy } from '../../clone/vm-copy.ts';
import type { ManagerContext } from '../../context/manager.ts';
import type { Remote } from '../../forward/forwarding.ts';
import { warnIfDegraded } from '../../tasks/degraded-warning.ts';
import type { TaskControl, TaskSpec } from '../../tasks/registry.ts';
import { refreshStatus } from '../status.ts';
import { addressOf } from './requests.ts';
import { type RestoreOrder, restoreVm, withFreeIdentity } from './restore-job.ts';
import { planRestore } from './restore-plan.ts';
import { assertPruneRequest, backupsOf, selected, toPrune } from './selection.ts';

/** The result of a task must be small. */
const maxListedIds = 1000;

const counted = (count: number): string => (count === 1 ? '1 backup' : `${count} backups`);

export class RepositoryTasks {
  readonly #context: ManagerContext;
  readonly #restoreOn: Remote<[order: RestoreOrder, user: string | null], Task<RestoreTaskResult>>;
  readonly #jobs = new Set<RepositoryJob<unknown>>();

  constructor(context: ManagerContext) {
    this.#context = context;
    this.#restoreOn = context.forwarding.offer('beginRestore', this.#beginRestore.bind(this));
    // Restores end with their imports.
    context.onStop(() => {
      for (const job of this.#jobs) job.cancel();
    });
  }

  async list(request: VerifyRequestBody): Promise<BackupList> {
    const list = await this.#repositories.list(addressOf(request));
    return { ...list, backups: backupsOf(this.#context, list, request) };
  }

  async verify(request: VerifyRequestBody, user: string | null): Promise<Task<VerifyTaskResult>> {
    const list = await this.#repositories.list(addressOf(request));
    const at = { ...addressOf(request), id: list.repository.id };
    const ids = selected(this.#context, list, request);
    const title = `Verify ${counted(ids.length)} in ${at.path}`;
    return this.#start(
      { kind: 'backup.verify', title, user, bytesVerb: 'verified' },
      at,
      ({ control }) =>
        this.#repositories.verify(at, ids, (done) =>
          control.reportBytes(done.doneBytes, done.totalBytes),
        ),
      (result) => this.#verified(at, result),
    );
  }

  async prune(request: PruneRequestBody, user: string | null): Promise<Task<PruneTaskResult>> {
    assertPruneRequest(request);
    const { dryRun = false } = request;
    const list = await this.#repositories.list(addressOf(request));
    const at = { ...addressOf(request), id: list.repository.id };
    await this.#context.storage.caughtUp();
    const { ids, foreign } = toPrune(this.#context, list, request);
    const title = `${dryRun ? 'Plan to remove' : 'Remove'} ${counted(ids.length)} from ${at.path}`;
    const nothing = { done: Promise.resolve({ freedBytes: 0 }), cancel() {} };
    return this.#start(
      { kind: 'backup.prune', title, user },
      dryRun ? null : at,
      () => (dryRun ? nothing : this.#repositories.prune(at, ids)),
      ({ freedBytes }) => {
        const removed = ids.length;
        if (!dryRun && removed > 0) {
          const text = `Removed ${counted(removed)} from ${at.path}`;
          this.#context.emit('backup.pruned', text, undefined, { removed, freedBytes });
        }
        const kept = list.backups.length + list.unreadable.length - removed;
        return {
          dryRun,
          removed,
          kept,
          ...(foreign > 0 && { foreign }),
          freedBytes,
          backups: ids.slice(0, maxListedIds),
        };
      },
    );
  }

  /** It is forwarded like a creation. */
  async restore(
    id: string,
    request: RestoreRequestBody,
    check: RequestCheck,
    user: string | null,
  ): Promise<Task<RestoreTaskResult>> {
    const order = await this.#orderRestore(id, request, check);
    return this.#beginRestore(order, user).catch(async (error: unknown) => {
      const host = await this.#context.forwarding.creatorAfter(error, order.copy.request);
      return this.#restoreOn(host, order, user);
    });
  }

  async #orderRestore(
    id: string,
    request: RestoreRequestBody,
    check: RequestCheck,
  ): Promise<RestoreOrder> {
    const { ha, runner } = this.#context;
    const at = addressOf(request);
    const detail = await this.#repositories.read(at, id);
    const hasStorage = (name: string): boolean => !runner.cephPools.isUndefined(name);
    const plan = (wanted: RestoreRequestBody) =>
      planRestore(detail, wanted, { hosts: ha.hosts(), hasStorage }, check);
    const copy = plan(request);
    const renewed = request.identity === undefined ? plan({ ...request, identity: 'new' }) : null;
    return { at, backup: detail.backup, copy, renewed };
  }

  /** If it rejects, nothing has been created. */
  async #beginRestore(order: RestoreOrder, user: string | null): Promise<Task<RestoreTaskResult>> {
    const { storage, tasks, emit } = this.#context;
    const repositories = this.#repositories;
    await storage.caughtUp();
    await withFreeIdentity(order, (copy) => this.#assertCreatable(copy));
    const { id } = order.backup;
    const { name } = order.copy.request;
    const title = `Restore backup ${id} as VM ${name}`;
    const spec = {
      kind: 'backup.restore',
      title,
      vm: { vm: null, name },
      user,
      bytesVerb: 'restored',
    };
    const started = tasks.start(spec, (task) =>
      withFreeIdentity(order, async (copy) => {
        const vm = await restoreVm(this.#context, repositories, { ...order, copy }, task.control);
        task.setVm({ vm, name });
        warnIfDegraded(storage, vm, task);
        const text = `VM ${name} was restored from backup ${id} in ${order.at.path}`;
        emit('backup.restored', text, { vm, name }, { backup: id });
        return { vm, name, backup: id, notes: copy.notes };
      }),
    );
    return tasks.stateOf(started);
  }

  get #repositories(): BackupRepositories {
    const { self, repositories, upgrade } = this.#context;
    upgrade.require('A backup repository');
    if (repositories !== undefined) return repositories;
    throw new HoldfastError('repository-unusable', `${self} has no file system`, { todo: '' });
  }

  async #assertCreatable({ request, layout }: VmCopy): Promise<void> {
    const { storage, creation } = this.#context;
    if (storage.vmsNamed(request.name).length > 0) {
      throw new HoldfastError('name-in-use', `There is a VM named ${request.name} already`, {
        todo: 'A restore replaces nothing. Give another name with --as, or remove that VM first.',
      });
    }
    const spec = await creation.check({ ...request, layout }).catch((cause: unknown) => {
      const { code, message } = asHoldfastError(cause);
      if (!message.includes('no bridge')) throw cause;
      const todo = 'Create the bridge on the hosts, or give another with --bridge.';
      throw new HoldfastError(code, message, { cause, todo });
    });
    storage.trialPlacement()(spec, { ...request, toleratesOutage: true }, true);
  }

  #verified({ path }: RepositoryAddress, result: VerifyResult): VerifyTaskResult {
    const { damaged, problems } = result;
    if (damaged.length > 0) {
      const text = `Found damage in ${counted(damaged.length)} in ${path}: ${problems[0]?.text}`;
      this.#context.emit('backup.damaged', text, undefined, { damaged: damaged.length });
    }
    return {
      backups: result.backups,
      readBytes: result.readBytes,
      damagedCount: damaged.length,
      damaged: damaged.slice(0, maxListedIds),
      problems: problems.map(({ file, chunk, text }) => ({ file, chunk, text })),
    };
  }

  /** `changed`: the repository in which the job may remove backups, or mark them as damaged. */
  #start<Result, Conclusion>(
    spec: TaskSpec,
    changed: RepositoryAddress | null,
    begin: (task: TaskControl) => RepositoryJob<Result>,
    conclude: (result: Result) => Conclusion,
  ): Promise<Task<Conclusion>> {
    const { tasks } = this.#context;
    const started = tasks.start(spec, async (task) => {
      const job = begin(task);
      task.control.onCancel(() => job.cancel());
      this.#jobs.add(job);
      const result = await job.done.finally(() => this.#jobs.delete(job));
      if (changed !== null) await refreshStatus(this.#context, changed);
      return conclude(result);
    });
    return tasks.stateOf(started);
  }
}
