// `backup test`: restores a backup as a temporary VM, and sees whether its guest comes up. The original is not involved,
// and need not exist.

import type { Backup, RepositoryAddress } from '../../../model/backup/backup.ts';
import { withTest } from '../../../model/backup/status.ts';
import { asHoldfastError, HoldfastError, withHint } from '../../../model/errors.ts';
import { advise } from '../../../model/facts/action.ts';
import type { VmId } from '../../../model/ids.ts';
import type { DeviceSettings } from '../../../model/passthrough/requests.ts';
import type { TestRequestBody, TestTaskResult } from '../../../schema/backup/boot-test.ts';
import type { Task } from '../../../schema/tasks.ts';
import type { RequestCheck } from '../../../schema/vm/vm-request-check.ts';
import { testNotes } from '../../pools/supply.ts';
import { changeStatus, refreshStatus } from '../../records/backup-status.ts';
import { refused } from '../../refused.ts';
import {
  addressOf,
  type RepositoryRequest,
  requireRepositories,
} from '../../repositories/requests.ts';
import type { ManagerContext } from '../../shared-context.ts';
import type { TaskControl } from '../../tasks/registry.ts';
import { asTemporary, type TemporaryVms } from '../../temporary/temporary-vms.ts';
import { newestFor } from '../repository/selection.ts';
import { type RestoreOrder, restoreVm } from '../restore/restore-job.ts';
import { planRestore } from '../restore/restore-plan.ts';

const defaultTimeoutMs = 600_000;

export class BackupTests {
  readonly #context: ManagerContext;
  readonly #temporaryVms: TemporaryVms;
  readonly #check: RequestCheck;

  constructor(context: ManagerContext, temporaryVms: TemporaryVms, check: RequestCheck) {
    this.#context = context;
    this.#temporaryVms = temporaryVms;
    this.#check = check;
  }

  async start(request: TestRequestBody, user: string | null): Promise<Task<TestTaskResult>> {
    const { tasks, upgrade, storage } = this.#context;
    upgrade.require('backupTest');
    await storage.caughtUp();
    const { id, problem } = await this.#choose(request);
    const order = await this.#order(request, id);
    const { at, backup } = order;
    const title = `Test backup ${backup.id} of VM ${backup.vmName}`;
    const spec = { kind: 'backup.test', title, user, bytesVerb: 'restored' };
    return tasks.begin(spec, async (task) => {
      if (problem !== null) task.warn(`${problem}. The test takes ${id}.`);
      for (const note of order.copy.notes) task.warn(`${note}.`);
      try {
        const result = await this.#test(order, task, request.timeoutMs ?? defaultTimeoutMs);
        await this.#report(at, backup, null);
        return result;
      } catch (cause) {
        const { code, message } = asHoldfastError(cause);
        if (code === 'backup-damaged') await refreshStatus(this.#context, at);
        if (code !== 'stopped') await this.#report(at, backup, message.slice(0, 300));
        throw cause;
      }
    });
  }

  async screenshot(backup: string, request: RepositoryRequest): Promise<Uint8Array> {
    const png = await requireRepositories(this.#context).readScreenshot(addressOf(request), backup);
    if (png !== null) return png;
    throw new HoldfastError('unknown-object', `Backup ${backup} has no screenshot`, {
      hint: 'A test keeps one if its guest runs and has a display.',
    });
  }

  async #order(request: TestRequestBody, id: string): Promise<RestoreOrder> {
    const { random } = this.#context;
    const at = addressOf(request);
    const detail = await requireRepositories(this.#context).read(at, id);
    const { backup } = detail;
    const name = `test-${backup.vmName.slice(0, 40)}-${random.id().slice(0, 6)}`;
    const wanted = { ...request, name, allowDegraded: true };
    const copy = planRestore(this.#context, detail, wanted, this.#check, 'test');
    const notes = testNotes(detail.definition as DeviceSettings);
    return { at, backup, copy: { ...copy, notes }, renewed: null };
  }

  async #choose(request: TestRequestBody): Promise<{ id: string; problem: string | null }> {
    const { backup, vm } = request;
    if ((backup === undefined) === (vm === undefined))
      throw refused('backup', 'expected either backup or vm');
    if (backup !== undefined) return { id: backup, problem: null };
    const list = await requireRepositories(this.#context).list(addressOf(request));
    const newest = newestFor(this.#context, list, request);
    return { id: newest.backup.id, problem: newest.problem };
  }

  #test(order: RestoreOrder, task: TaskControl, timeoutMs: number): Promise<TestTaskResult> {
    const context = this.#context;
    const { id: backup, vmName } = order.backup;
    return this.#temporaryVms.during(task, async () => {
      const begunAtMs = context.clock.now();
      const copy = asTemporary(order.copy, { host: context.self, task: task.id });
      const vm = await restoreVm(
        context,
        requireRepositories(context),
        { ...order, copy },
        task.control.step(),
      );
      const restoreMs = Math.round(context.clock.now() - begunAtMs);
      const bootMs = await this.#temporaryVms
        .boot(vm, task, timeoutMs)
        .catch(async (cause: unknown) => {
          if (task.control.cancellation !== null || !(await this.#keepScreenshot(order, vm, task)))
            throw cause;
          const { path, keyFile } = order.at;
          const command = `holdfast backup screenshot ${backup} --from ${path}${keyFile ? ` --key-file ${keyFile}` : ''}`;
          throw withHint(
            cause,
            advise`\`${command}\` shows its display. ${asHoldfastError(cause)}`,
          );
        });
      const hasScreenshot = await this.#keepScreenshot(order, vm, task);
      return { backup, vmName, restoreMs, bootMs, hasScreenshot };
    });
  }

  /** A backup on a read-only share can pass its test too. */
  async #keepScreenshot(
    { at, backup }: RestoreOrder,
    vm: VmId,
    task: TaskControl,
  ): Promise<boolean> {
    const png = await this.#temporaryVms.screenshot(vm);
    if (png === null) return false;
    try {
      await requireRepositories(this.#context).writeScreenshot(at, backup.id, png);
      return true;
    } catch (error) {
      task.warn(`The screenshot was not kept: ${asHoldfastError(error).message}`);
      return false;
    }
  }

  async #report({ path }: RepositoryAddress, backup: Backup, error: string | null): Promise<void> {
    const { clock, storage, emit } = this.#context;
    const vm = backup.vm as VmId;
    const outcome = { backup: backup.id, repository: path, at: clock.wallTime(), error };
    await changeStatus(this.#context, vm, (status) => withTest(status, outcome, backup.createdAt));
    const view = storage.vm(vm) ?? undefined;
    const subject = `Backup ${backup.id} of VM ${view?.name ?? backup.vmName}`;
    const details = { backup: backup.id };
    if (error === null) emit('backup.tested', `${subject} has passed its test`, view, details);
    else emit('backup.testFailed', `${subject} has failed its test: ${error}`, view, details);
  }
}
