// One task for several VMs, which keeps to their start order. The failure of one VM does not stop the others.

import { haLimits } from '../../../ha/limits.ts';
import { asHoldfastError, errorData, HoldfastError } from '../../../model/errors.ts';
import type { VmId } from '../../../model/ids.ts';
import { Semaphore } from '../../../model/primitives/semaphore.ts';
import type { RecoveryPoint } from '../../../model/vm/standby-mark.ts';
import { restartPriorities } from '../../../model/vm/vm.ts';
import { flatMapOf, inSlices } from '../../../ports/slices.ts';
import type { Outcome, Outcomes, PlanRequest } from '../../../schema/standby/promotion.ts';
import type { VmView } from '../../../storage/api/storage.ts';
import { type StopSlot, stopSlots } from '../../maintenance/stop-order.ts';
import { refused } from '../../refused.ts';
import type { ManagerContext } from '../../shared-context.ts';
import type { StartedTask, TaskControl } from '../../tasks/registry.ts';

/** For the steps that need a backup worker, or read whole disks. */
const stepsAtOnce = 4;

export interface Report {
  point: Pick<RecoveryPoint, 'backup' | 'createdAt'> | null;
  readonly notes: string[];
}

/** `applies` filters only what `tag` and `all` select, and `kind` names those VMs. */
export async function selected(
  { storage, views, upgrade, clock }: ManagerContext,
  { vms, tag, all }: Pick<PlanRequest, 'vms' | 'tag' | 'all'>,
  kind = 'standby VM',
  applies = (view: VmView): boolean => view.spec.standby !== undefined,
): Promise<VmView[]> {
  upgrade.require('standbyVm');
  if ([vms, tag, all].filter(Boolean).length !== 1)
    throw refused('vms', 'expected one of vms, tag and all');
  await storage.caughtUp();
  const ids = new Set(vms?.map((name) => views.find(name).vm) ?? storage.vmIds());
  const isWanted = (view: VmView): boolean =>
    view.lifecycle === 'ready' &&
    applies(view) &&
    (tag === undefined || view.spec.tags?.includes(tag) === true);
  const finding = flatMapOf(ids, (vm) => {
    const view = storage.vm(vm);
    return view !== null && (vms !== undefined || isWanted(view)) ? [view] : [];
  });
  const found = await inSlices(clock, finding);
  const rank = ({ spec }: VmView): number => restartPriorities.indexOf(spec.priority ?? 'medium');
  if (found.length > 0)
    return found.sort((a, b) => rank(a) - rank(b) || (a.name < b.name ? -1 : 1));
  const tagged = tag === undefined ? '' : ` with the tag ${tag}`;
  throw new HoldfastError('unknown-vm', `There is no ${kind}${tagged}`);
}

export function titleOf(verb: string, views: readonly VmView[]): string {
  return `${verb} ${views.length === 1 ? `VM ${views[0]?.name}` : `${views.length} VMs`}`;
}

export class Group {
  readonly task: TaskControl;
  readonly #context: ManagerContext;
  readonly #views: readonly VmView[];
  readonly #slots: ReadonlyMap<VmId, StopSlot>;
  readonly #outcomes = new Map<VmId, Outcome>();
  readonly #steps = new Semaphore(stepsAtOnce);

  constructor(context: ManagerContext, task: TaskControl, views: readonly VmView[]) {
    this.#context = context;
    this.task = task;
    this.#views = views;
    this.#slots = stopSlots(
      views.map(({ vm, name, spec }) => ({ vm, name, after: spec.after ?? [] })),
      0,
    );
  }

  async run(work: (view: VmView, report: Report) => Promise<void>): Promise<Outcomes> {
    const { clock } = this.#context;
    const begunAtMs = clock.now();
    const runOne = async (view: VmView): Promise<void> => {
      const { vm, name } = view;
      const report: Report = { point: null, notes: [] };
      const failure = await work(view, report).then(
        () => null,
        (cause: unknown) => asHoldfastError(cause),
      );
      const error = failure && errorData(failure);
      const { backup = null, createdAt = null } = report.point ?? {};
      const elapsedMs = Math.round(clock.now() - begunAtMs);
      this.#outcomes.set(vm, {
        vm,
        name,
        backup,
        createdAt,
        elapsedMs,
        error,
        notes: report.notes,
      });
    };
    await Promise.all(this.#views.map(runOne));
    const vms = [...this.#outcomes.values()];
    if (vms.some(({ error }) => error !== null)) this.task.control.assertWanted();
    return { vms };
  }

  /** Begins a step, unless the task is cancelled. */
  step(text: string): void {
    this.task.control.assertWanted();
    this.task.progress(text, (100 * this.#outcomes.size) / this.#views.length);
  }

  limited<Result>(work: () => Promise<Result>): Promise<Result> {
    return this.#steps.run(() => {
      this.task.control.assertWanted();
      return work();
    });
  }

  /** The other task is cancelled with this one. */
  follow<Result>({ id, done }: StartedTask<Result>): Promise<Result> {
    this.task.control.onCancel(() => void this.#context.tasks.cancel(id).catch(() => undefined));
    return done;
  }

  /** Resolves with false after the timeout. */
  async until(isMet: () => boolean, timeoutMs = Number.POSITIVE_INFINITY): Promise<boolean> {
    const { clock, tasks } = this.#context;
    const deadlineMs = clock.now() + timeoutMs;
    while (!isMet()) {
      if (clock.now() >= deadlineMs) return false;
      await tasks.pause();
      this.task.control.assertWanted();
    }
    return true;
  }

  /** Waits until the VMs after which this one starts have failed, or are done and ready. */
  async awaitDependencies({ vm }: VmView, isReady: (other: VmId) => boolean): Promise<void> {
    const others = [...this.#slots].flatMap(([other, { dependants }]) =>
      dependants.includes(vm) ? other : [],
    );
    await this.until(() => others.every((other) => this.#outcomes.has(other)));
    const started = others.filter((other) => this.#outcomes.get(other)?.error === null);
    await this.until(() => started.every(isReady), haLimits.dependencyMs);
  }

  /** Waits until the VMs that start after this one are off, or have failed. */
  async awaitDependants({ vm }: VmView): Promise<void> {
    const { storage, views } = this.#context;
    const isOff = (other: VmId): boolean => {
      const view = storage.vm(other);
      return view === null || this.#outcomes.has(other) || views.running(view) === null;
    };
    await this.until(() => this.#slots.get(vm)?.dependants.every(isOff) ?? true);
  }
}
