// Runs a batch: the request of each VM, a few at a time. The failure of one VM does not stop the others.

import type { Manager } from '../../../manager/api.ts';
import { stopSlots } from '../../../manager/cluster/maintenance/stop-order.ts';
import type { TaskControl } from '../../../manager/services/tasks/registry.ts';
import { type Member, rankOf } from '../../../manager/vms/group/group.ts';
import { lackText } from '../../../model/backup/losses.ts';
import { excludedNotes } from '../../../model/backup/missing-disks.ts';
import { errorData, HoldfastError } from '../../../model/errors.ts';
import type { VmId } from '../../../model/ids.ts';
import { Mutex } from '../../../model/primitives/mutex.ts';
import { mapInPool } from '../../../model/primitives/pool.ts';
import { valueOr } from '../../../model/primitives/value-or.ts';
import { roundSize } from '../../../model/quantities.ts';
import { counted } from '../../../model/text/counted.ts';
import { type BatchAction, batchActions, skipReason, stepsText } from '../../../model/vm/batch.ts';
import type { BatchStep, Task, TaskReply } from '../../../schema/tasks.ts';
import type { BatchResult } from '../../../schema/vm/batches.ts';
import type { MigrationReply } from '../../../schema/vm/migration.ts';
import { type ReplyOf, requestOf } from '../../routes/call.ts';
import type { RouteKey } from '../../routes/table.ts';
import type { Relay } from './relay.ts';

/** A VM as it was when the batch began. */
export interface BatchMember extends Member {
  readonly host: string | null;
  readonly project: string;
}

export interface BatchOrder {
  readonly action: BatchAction;
  readonly options: Readonly<Record<string, unknown>>;
  readonly members: readonly BatchMember[];
}

type Outcome = Partial<Omit<BatchStep, 'vm' | 'name'>>;
type ReplyTo<Action extends BatchAction> = ReplyOf<(typeof batchActions)[Action]['route']>;

/** Each placement has to see the one before, and a guest may take minutes to shut down. */
const atOnceOf = (action: BatchAction): number =>
  action === 'start' ? 1 : action === 'stop' ? 32 : 8;

const warningOf = ({ warning, subjects }: Pick<Outcome, 'warning' | 'subjects'>): Outcome =>
  warning === undefined ? {} : { warning, ...(subjects && { subjects }) };

export class Batch {
  /** The task shows this very list. */
  readonly steps: BatchStep[];
  readonly #manager: Manager;
  readonly #relay: Relay;
  readonly #order: BatchOrder;
  /** The tasks of the steps that are running. */
  readonly #followed = new Set<string>();
  /** The migrations that this batch has queued, which include those of whole `together` groups. */
  readonly #migrations = new Map<string, MigrationReply>();
  readonly #queueing = new Mutex();
  #isCancelled = false;

  constructor(manager: Manager, relay: Relay, order: BatchOrder) {
    this.#manager = manager;
    this.#relay = relay;
    this.#order = order;
    this.steps = order.members.map(({ vm, name }) => ({ vm, name, state: 'queued', text: '' }));
  }

  /** No further step begins once `closing` is aborted. */
  async run(task: TaskControl, closing: AbortSignal): Promise<BatchResult> {
    const { action, members } = this.#order;
    const { ordered, dependantsOf } = startOrder(members);
    const positions = new Map(members.map(({ vm }, index) => [vm, index]));
    const begun = new Map<VmId, Promise<void>>();
    let ended = 0;
    const report = () => task.progress(stepsText(this.steps), (100 * ended) / members.length);
    const step = async (member: BatchMember): Promise<void> => {
      const { vm, name } = member;
      const set = (outcome: Outcome): void => {
        this.steps[positions.get(vm) ?? 0] = { vm, name, state: 'succeeded', text: '', ...outcome };
      };
      if (action === 'stop') for (const other of dependantsOf(vm)) await begun.get(other);
      if (this.#isCancelled || closing.aborted) return set({ state: 'cancelled' });
      set({ state: 'running' });
      set(await this.#attempt(member));
      ended += 1;
      report();
    };
    task.control.onCancel(() => this.#cancel());
    report();
    await mapInPool(action === 'stop' ? ordered.toReversed() : ordered, atOnceOf(action), (one) =>
      begun.getOrInsertComputed(one.vm, () => step(one)),
    );
    return this.#result();
  }

  #result(): BatchResult {
    const count = (state: string) => this.steps.filter((step) => step.state === state).length;
    const [succeeded, skipped] = [count('succeeded'), count('skipped')];
    if (succeeded + skipped === this.steps.length) return { succeeded, skipped };
    const code = count('cancelled') > 0 ? 'stopped' : 'conflict';
    throw new HoldfastError(code, stepsText(this.steps), { hint: '', subjects: [] });
  }

  /** A step that is past its point of no return runs to its end. */
  #cancel(): void {
    this.#isCancelled = true;
    for (const id of this.#followed) this.#manager.tasks.cancel(id).catch(() => undefined);
  }

  async #attempt(member: BatchMember): Promise<Outcome> {
    try {
      if (this.#order.action === 'migrate') return await this.#migrate(member);
      return this.#skip(member) ?? (await this.#act(member.vm));
    } catch (cause) {
      const error = errorData(cause);
      const isCancelled = this.#isCancelled && ['stopped', 'migration-failed'].includes(error.code);
      return { state: isCancelled ? 'cancelled' : 'failed', error };
    }
  }

  /** The request itself reports a VM that is gone. */
  #skip({ vm, host }: BatchMember): Outcome | null {
    const { action, options } = this.#order;
    const now = valueOr(() => this.#manager.vm(vm), null);
    if (now === null) return null;
    // Another migration could take it back to the host that it was meant to leave.
    const hasLeft = action === 'migrate' && !options['to'] && host !== null && now.host !== host;
    const text = skipReason(action, now, options['to']) || (hasLeft && `No longer on ${host}`);
    return text === false ? null : { state: 'skipped', text };
  }

  #send<Action extends BatchAction>(action: Action, vm: string): Promise<ReplyTo<Action>> {
    const input = { vm, item: vm, [action === 'remove' ? 'query' : 'body']: this.#order.options };
    const sent = requestOf<RouteKey>(batchActions[action].route, input as never);
    return this.#relay(sent) as Promise<ReplyTo<Action>>;
  }

  async #act(vm: string): Promise<Outcome> {
    const { action } = this.#order;
    if (action === 'snapshot') {
      const { result, ...outcome } = await this.#follow(await this.#send(action, vm));
      const { snapshot } = result;
      return { ...outcome, text: `Created ${snapshot}`, result: { snapshot } };
    }
    if (action === 'backup') {
      const { result, ...outcome } = await this.#follow(await this.#send(action, vm));
      return { ...outcome, text: backupText(result), result: { backup: result.id } };
    }
    if (action === 'remove') {
      const { binItem } = await this.#send(action, vm);
      if (binItem === null) return { text: 'Deleted for good' };
      return { text: 'In the recycle bin', result: { binItem: binItem.id } };
    }
    if (action === 'restore') {
      const { notes } = await this.#send(action, vm);
      const warning = notes.length === 0 ? {} : { warning: notes.join('. ') };
      return { text: 'Restored, and powered off', ...warning };
    }
    const info = await this.#send(action as 'start' | 'stop' | 'reboot' | 'set', vm);
    const { host, pending } = info;
    if ((action === 'start' || action === 'reboot') && host !== null)
      return { text: `On ${host}`, result: { host }, ...warningOf(info) };
    const waiting = `${counted(pending.length, 'change')} pending until its next start`;
    return { text: pending.length === 0 ? '' : waiting, ...warningOf(info) };
  }

  /** The requests take turns, so that a VM which another has taken along is not moved twice. */
  async #migrate(member: BatchMember): Promise<Outcome> {
    const skipped = await this.#queueing.run(async (): Promise<Outcome | null> => {
      if (this.#migrations.has(member.vm)) return null;
      const outcome = this.#isCancelled ? { state: 'cancelled' as const } : this.#skip(member);
      if (outcome !== null) return outcome;
      for (const one of await this.#send('migrate', member.vm)) this.#migrations.set(one.vm, one);
      return null;
    });
    if (skipped !== null) return skipped;
    const migration = this.#migrations.get(member.vm) as MigrationReply;
    await this.#follow(await this.#manager.tasks.get(migration.id));
    const host = migration.to;
    return { text: `Now on ${host}`, result: { host }, ...warningOf(migration) };
  }

  async #follow<Result>(
    begun: TaskReply<Result>,
  ): Promise<Omit<Outcome, 'result'> & { result: Result }> {
    const { tasks } = this.#manager;
    this.#followed.add(begun.id);
    if (this.#isCancelled) this.#cancel();
    const ended = await tasks.endOf(begun as Task).finally(() => this.#followed.delete(begun.id));
    return { ...warningOf(ended), result: ended.result as Result };
  }
}

/** Each VM follows those that it starts `after`. Otherwise the highest priority comes first. */
function startOrder(members: readonly BatchMember[]) {
  const slots = stopSlots(
    members.map(({ vm, name, spec }) => ({ vm, name, after: spec.after ?? [] })),
    0,
  );
  const depths = new Map<VmId, number>();
  const depthOf = (vm: VmId): number => depths.get(vm) ?? 0;
  for (const [vm, { dependants }] of slots) {
    for (const other of dependants) depths.set(other, Math.max(depthOf(other), depthOf(vm) + 1));
  }
  return {
    ordered: members.toSorted((a, b) => depthOf(a.vm) - depthOf(b.vm) || rankOf(a) - rankOf(b)),
    dependantsOf: (vm: VmId) => slots.get(vm)?.dependants ?? [],
  };
}

function backupText(made: NonNullable<ReplyTo<'backup'>['result']>): string {
  return [
    `Backup ${made.id}, with ${roundSize(made.storedBytes)} of new data`,
    ...made.missingDisks.map((disk) => `It has no ${disk}, which was not accessible`),
    ...excludedNotes(made.excludedDisks),
    ...(made.lacks === undefined ? [] : [`It ${lackText(made.lacks)}`]),
  ].join('. ');
}
