// `backup test`: restores a backup as a temporary VM, and sees whether its guest comes up. The original is not involved,
// and need not exist. Several backups are tested together on private networks.

import type { Backup, RepositoryAddress } from '../../../../model/backup/backup.ts';
import { lineageIdOf } from '../../../../model/backup/lineage.ts';
import { lackNotes } from '../../../../model/backup/losses.ts';
import { excludedNotes } from '../../../../model/backup/missing-disks.ts';
import { savedCards, savedRules } from '../../../../model/backup/saved-cards.ts';
import { withTest } from '../../../../model/backup/status.ts';
import { asHoldfastError, HoldfastError, withHint } from '../../../../model/errors.ts';
import { advise } from '../../../../model/facts/action.ts';
import type { VmId } from '../../../../model/ids.ts';
import type { DeviceSettings } from '../../../../model/passthrough/requests.ts';
import type {
  GroupTestRequest,
  TestRequestBody,
  TestTaskResult,
} from '../../../../schema/backup/boot-test.ts';
import type { Outcomes } from '../../../../schema/standby/promotion.ts';
import type { Task } from '../../../../schema/tasks.ts';
import type { RequestCheck } from '../../../../schema/vm/vm-request-check.ts';
import { testNotes } from '../../../cluster/pools/supply.ts';
import { refused } from '../../../refused.ts';
import { changeStatus, refreshStatus } from '../../../services/records/backup-status.ts';
import {
  addressOf,
  type RepositoryRequest,
  requireRepositories,
} from '../../../services/repositories/requests.ts';
import type { TaskControl } from '../../../services/tasks/registry.ts';
import type { ManagerContext } from '../../../shared-context.ts';
import { Group, type Member, rankOf, titleOf } from '../../../vms/group/group.ts';
import {
  asTemporary,
  defaultBootTimeoutMs,
  type TemporaryVms,
} from '../../../vms/temporary/temporary-vms.ts';
import { newestFor } from '../repository/selection.ts';
import { type RestoreOrder, restoreVm } from '../restore/restore-job.ts';
import { planRestore } from '../restore/restore-plan.ts';

type TestOrder = RestoreOrder & Member & { readonly checks: readonly string[] };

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
    const { tasks, storage } = this.#context;
    await storage.caughtUp();
    const { id, problem } = await this.#choose(request);
    const order = await this.#order(request, id);
    const { backup } = order;
    const title = `Test backup ${backup.id} of VM ${backup.vmName}`;
    const spec = { kind: 'backup.test', title, user, bytesVerb: 'restored' };
    return tasks.begin(spec, async (task) => {
      // A task has one warning.
      const notes = [
        ...(problem === null ? [] : [problem, `The test takes ${id}`]),
        ...order.copy.notes,
      ];
      if (notes.length > 0) task.warn(`${notes.join('. ')}.`);
      const timeoutMs = request.timeoutMs ?? defaultBootTimeoutMs;
      return this.#reporting(order, () => this.#test(order, task, timeoutMs));
    });
  }

  async startGroup(request: GroupTestRequest, user: string | null): Promise<Task<Outcomes>> {
    const context = this.#context;
    const { timeoutMs = defaultBootTimeoutMs, holdMs } = request;
    await context.storage.caughtUp();
    const { orders, problems } = await this.#orders(request);
    const spec = { kind: 'backup.groupTest', title: titleOf('Test the backups of', orders), user };
    return context.tasks.begin(spec, (task) =>
      this.#temporaryVms.during(task, async () => {
        for (const problem of problems) task.warn(problem);
        const group = new Group(context, task, orders);
        const outcomes = await group.run((order, report) => {
          report.point = { backup: order.backup.id, createdAt: order.backup.createdAt };
          report.notes.push(...order.copy.notes);
          return this.#reporting(order, async () => {
            const vm = await group.limited(() => {
              group.step(`Restoring ${order.name}`);
              return this.#restore(order, task);
            });
            const booting = this.#temporaryVms.bootInOrder(vm, group, order, timeoutMs);
            const { bootMs } = await this.#withScreenshot(order, vm, task, booting);
            report.notes.push(...this.#temporaryVms.bootNotes(vm, bootMs, order.checks));
          });
        });
        await this.#temporaryVms.hold(task, outcomes, holdMs);
        return outcomes;
      }),
    );
  }

  async screenshot(backup: string, request: RepositoryRequest): Promise<Uint8Array> {
    const png = await requireRepositories(this.#context).readScreenshot(addressOf(request), backup);
    if (png !== null) return png;
    throw new HoldfastError('unknown-object', `Backup ${backup} has no screenshot`, {
      hint: 'A test keeps one if its guest runs and has a display.',
    });
  }

  async #order(request: TestRequestBody, id: string, testNetwork?: string): Promise<TestOrder> {
    const { random } = this.#context;
    const at = addressOf(request);
    const detail = await requireRepositories(this.#context).read(at, id);
    const { backup } = detail;
    const name = `test-${backup.vmName.slice(0, 40)}-${random.id().slice(0, 6)}`;
    const isJoined = testNetwork !== undefined && savedCards(detail.definition).length > 0;
    const wanted = { ...request, name, allowDegraded: true, ...(isJoined && { testNetwork }) };
    const origin = isJoined ? 'networkTest' : 'test';
    const copy = planRestore(this.#context, detail, wanted, this.#check, origin);
    const notes = [
      ...lackNotes(backup),
      ...excludedNotes(backup.excludedDisks),
      ...testNotes(detail.definition as DeviceSettings),
    ];
    const { checks, ...spec } = savedRules(detail.definition);
    const member = { vm: backup.vm as VmId, name: backup.vmName, spec, checks };
    return { ...member, at, backup, copy: { ...copy, notes }, renewed: null };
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

  /** In the order of their priority. `problems` are warnings about the choice of the newest backups. */
  async #orders({ backups = [], vms = [], ...request }: GroupTestRequest) {
    const context = this.#context;
    if (backups.length + vms.length === 0)
      throw refused('vms', 'expected at least one VM or backup');
    const list = vms.length > 0 && (await requireRepositories(context).list(addressOf(request)));
    const newest = list ? vms.map((vm) => newestFor(context, list, { ...request, vm })) : [];
    const testNetwork = context.random.id();
    const orders = new Map<string, TestOrder>();
    for (const id of new Set([...backups, ...newest.map(({ backup }) => backup.id)])) {
      const order = await this.#order(request, id, testNetwork);
      // Both would have the same addresses.
      const other = orders.get(lineageIdOf(order.backup))?.backup.id;
      if (other !== undefined)
        throw refused('backups', `${other} and ${id} are both of VM ${order.name}`);
      orders.set(lineageIdOf(order.backup), order);
    }
    const problems = newest.flatMap(({ backup, problem }) =>
      problem === null ? [] : `${problem}. The test takes ${backup.id}.`,
    );
    return { orders: [...orders.values()].sort((a, b) => rankOf(a) - rankOf(b)), problems };
  }

  /** Records the outcome of the test in the status of the backup's VM. */
  async #reporting<Result>(
    { at, backup }: RestoreOrder,
    test: () => Promise<Result>,
  ): Promise<Result> {
    try {
      const result = await test();
      await this.#report(at, backup, null);
      return result;
    } catch (cause) {
      const { code, message } = asHoldfastError(cause);
      if (code === 'backup-damaged') await refreshStatus(this.#context, at);
      if (code !== 'stopped') await this.#report(at, backup, message.slice(0, 300));
      throw cause;
    }
  }

  #test(order: RestoreOrder, task: TaskControl, timeoutMs: number): Promise<TestTaskResult> {
    const { clock } = this.#context;
    const { id: backup, vmName } = order.backup;
    return this.#temporaryVms.during(task, async () => {
      const begunAtMs = clock.now();
      const vm = await this.#restore(order, task);
      const restoreMs = Math.round(clock.now() - begunAtMs);
      const booting = this.#temporaryVms.boot(vm, task, timeoutMs);
      return {
        backup,
        vmName,
        restoreMs,
        ...(await this.#withScreenshot(order, vm, task, booting)),
      };
    });
  }

  #restore(order: RestoreOrder, task: TaskControl): Promise<VmId> {
    const context = this.#context;
    const copy = asTemporary(order.copy, { host: context.self, task: task.id });
    return restoreVm(
      context,
      requireRepositories(context),
      { ...order, copy },
      task.control.step(),
    );
  }

  /** Keeps a screenshot at the end of the boot, also if that fails. */
  async #withScreenshot(
    order: RestoreOrder,
    vm: VmId,
    task: TaskControl,
    booting: Promise<number>,
  ) {
    const bootMs = await booting.catch(async (cause: unknown) => {
      if (task.control.cancellation !== null || !(await this.#keepScreenshot(order, vm, task)))
        throw cause;
      const { path, keyFile } = order.at;
      const command = `holdfast backup screenshot ${order.backup.id} --from ${path}${keyFile ? ` --key-file ${keyFile}` : ''}`;
      throw withHint(cause, advise`\`${command}\` shows its display. ${asHoldfastError(cause)}`);
    });
    return { bootMs, hasScreenshot: await this.#keepScreenshot(order, vm, task) };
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
