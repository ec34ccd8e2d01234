// Polls the repositories, and updates the standby VMs for which this host is on duty. It has no timer while the cluster
// follows nothing. See docs/internals/protocols/standby.md.

import type { LabelledBackup } from '../../../../model/backup/backup.ts';
import { type Listing, lineageIn } from '../../../../model/backup/lineage.ts';
import { asHoldfastError, HoldfastError, isError } from '../../../../model/errors.ts';
import type { VmId } from '../../../../model/ids.ts';
import { sameJson } from '../../../../model/json.ts';
import { Control } from '../../../../model/operations/control.ts';
import { type Choice, nextBackup } from '../../../../model/standby/choice.ts';
import { isUnfinished } from '../../../../model/standby/recovery-points.ts';
import {
  originOf,
  type StandbyTag,
  standbyOf,
  standbyService,
} from '../../../../model/standby/standby.ts';
import { type StandbySettings } from '../../../../model/vm/standby-mark.ts';
import { pause } from '../../../../ports/clock.ts';
import type { Job } from '../../../../ports/jobs.ts';
import { neededSnapshots } from '../../../../runner/standby/update.ts';
import type { VmView } from '../../../../storage/api/storage.ts';
import { knownHandover, noteSeen } from '../../../services/records/ownership.ts';
import { markedVms, noteProblem, standbyViews } from '../../../services/records/standbys.ts';
import type { TaskSpec } from '../../../services/tasks/registry.ts';
import { responsibility } from '../../backup/schedules/duty.ts';
import { applyBackup } from './apply.ts';
import { backupsTagged, createStandby } from './first-copy.ts';
import { missingOf, publishGaps, unfinishedCopy, untendedVms } from './gaps.ts';
import type { StandbyContext } from './plan.ts';

const tickMs = 4000;
const maxPollMs = 60_000;
const pollsPerRpo = 30;
/** A host that has just started does not know yet which hosts are up. */
const settleMs = 10_000;
const retryMs = { busy: 500, update: 60_000, firstCopy: 600_000 };
const updatesAtOnce = 4;

/** Another holder has the VM, or has asked for it. */
const isDisplaced = (error: unknown): boolean =>
  isError(error, 'lock-held') || isError(error, 'already-running') || isError(error, 'stopped');

export class Follower {
  readonly #context: StandbyContext;
  /** The VMs and tags that this host is looking after right now. */
  readonly #busy = new Set<string>();
  readonly #updates = new Set<VmId>();
  /** The VMs and origins that rest after a failure. */
  readonly #resting = new Set<string>();
  /** By origin: why the last first copy has failed. */
  readonly #failures = new Map<string, string>();
  #ticks = 0;

  constructor(context: StandbyContext) {
    this.#context = context;
    const job = context.jobs.start('standby-updates', {
      intervalMs: tickMs,
      isOptional: true,
      isWanted: () => markedVms(context).length + context.settings.all('standbyTag').size > 0,
      run: (job) => this.#tick(job),
    });
    context.storage.watchMetadata(standbyService, () => job.wake());
    context.settings.onChange(() => job.wake());
  }

  /** Applies the newest backup now, on this host. It waits for whoever else works on the VM. */
  async catchUp(vm: VmId, control: Control): Promise<void> {
    const { views, clock, listings } = this.#context;
    for (; !this.#context.isStopping(); await pause(clock, retryMs.busy)) {
      control.assertWanted();
      const view = views.find(vm);
      const listing = await listings.read({ path: standbyOf(view.spec).repository });
      const { backup, problem } = await this.#next(view, listing);
      const isDone = await this.#applyIfFree(view, backup, control);
      control.reportWait(isDone ? null : 'it is being updated, repaired or read');
      if (!isDone) continue;
      await noteProblem(this.#context, view, problem);
      if (problem === null) return;
      throw new HoldfastError('conflict', `Standby VM ${view.name} is not updated: ${problem}`, {
        hint: '',
      });
    }
    throw new HoldfastError('stopped', 'The daemon is stopping');
  }

  async #next(view: VmView, listing: Listing): Promise<Choice> {
    const { vm, spec } = view;
    const known = knownHandover(this.#context, view);
    const number = lineageIn(listing, originOf(vm, spec)).head?.number ?? 0;
    if (number > known) await noteSeen(this.#context, vm, number);
    return nextBackup(listing, vm, spec, known);
  }

  async #applyIfFree(
    view: VmView,
    backup: LabelledBackup | null,
    control: Control,
  ): Promise<boolean> {
    if (this.#updates.has(view.vm)) return false;
    if (backup === null) return true;
    control.reportWait(null);
    return this.#apply(view, backup, control.step()).catch((error: unknown) => {
      if (isDisplaced(error)) return false;
      throw error;
    });
  }

  async #apply(view: VmView, { id }: LabelledBackup, control: Control): Promise<boolean> {
    this.#updates.add(view.vm);
    try {
      return await applyBackup(this.#context, view, id, control);
    } catch (error) {
      if (isError(error, 'backup-damaged'))
        this.#context.listings.forget(standbyOf(view.spec).repository);
      throw error;
    } finally {
      this.#updates.delete(view.vm);
    }
  }

  #tick(job: Job): void {
    const context = this.#context;
    if (context.clock.now() - context.upSinceMs() < settleMs) return;
    const isResponsible = responsibility(context);
    const listings = new Map<string, Promise<Listing>>();
    this.#ticks += 1;
    const visit = (
      key: string,
      { repository, rpoMs }: StandbySettings,
      work: (listing: Promise<Listing>) => Promise<void>,
    ): void => {
      const period = Math.ceil(Math.min(maxPollMs, rpoMs / pollsPerRpo) / tickMs);
      if (this.#ticks % period !== 0 || this.#busy.has(key) || this.#resting.has(key)) return;
      const listing = listings.get(repository) ?? context.listings.read({ path: repository });
      listings.set(repository, listing);
      this.#busy.add(key);
      void job.attempt(key, () => work(listing).finally(() => this.#busy.delete(key)));
    };
    for (const view of standbyViews(context)) {
      job.contain(view.vm, () => {
        if (isResponsible(view) && view.accessible.accessible)
          visit(view.vm, standbyOf(view.spec), (listing) => this.#follow(view, listing));
      });
    }
    if (!isResponsible({ lock: { holder: null }, dataHosts: [] })) return;
    for (const [tag, rule] of context.settings.all('standbyTag')) {
      visit(`tag ${tag}`, rule, async (listing) => this.#addTagged(tag, rule, await listing));
      visit(`gaps ${tag}`, rule, (listing) => this.#reportGaps(tag, rule, listing));
    }
  }

  /** `view` is older than the listing, and the runner checks that it is still true. */
  async #follow(view: VmView, listing: Promise<Listing>): Promise<void> {
    const { clock, storage } = this.#context;
    const { vm, name, spec } = view;
    try {
      const { backup, problem } = await this.#next(view, await listing);
      if (backup !== null) {
        while (this.#updates.size >= updatesAtOnce) await pause(clock, retryMs.busy);
        if (this.#updates.has(vm) || this.#context.isStopping() || storage.vm(vm) === null) return;
        const task = {
          kind: 'standby.update',
          title: `Update standby VM ${name}`,
          vm: view,
          bytesVerb: 'compared',
        };
        if (!(await this.#run(task, (control) => this.#apply(view, backup, control)))) return;
      } else if (
        isUnfinished(vm, spec, neededSnapshots(storage, vm, spec)) &&
        !this.#updates.has(vm)
      ) {
        await this.#context.runner.snapshots.updateStandby(
          vm,
          standbyOf(spec),
          null,
          new Control({ rank: 'scheduled' }),
        );
      }
      await noteProblem(this.#context, view, problem);
    } catch (error) {
      if (isDisplaced(error) || isError(error, 'unknown-backup') || this.#context.isStopping())
        return;
      this.#rest(vm, Math.min(retryMs.update, standbyOf(spec).rpoMs / 4));
      await noteProblem(this.#context, view, asHoldfastError(error).message);
    }
  }

  async #addTagged(tag: string, rule: StandbyTag, listing: Listing): Promise<void> {
    const context = this.#context;
    await context.storage.caughtUp();
    if (!sameJson(context.settings.get('standbyTag', tag), rule) || this.#context.isStopping())
      return;
    const backup = backupsTagged(context, untendedVms(context, listing, tag, rule)).find(
      ({ origin }) => !this.#resting.has(origin),
    );
    if (backup === undefined) return;
    const { vmName: name, origin } = backup;
    this.#failures.delete(origin);
    const task = { kind: 'standby.add', title: `Add standby VM ${name}`, vm: { vm: null, name } };
    await this.#run(task, (control) => createStandby(context, backup, rule, control)).catch(
      (error: unknown) => {
        this.#rest(origin, retryMs.firstCopy);
        this.#failures.set(origin, asHoldfastError(error).message);
        context.listings.forget(rule.repository);
        const text = `VM ${name} has the tag ${tag}, but gets no standby VM: ${asHoldfastError(error).message}`;
        context.emit('standby.failed', text, undefined, { tag });
      },
    );
  }

  async #reportGaps(tag: string, rule: StandbyTag, listing: Promise<Listing>): Promise<void> {
    const context = this.#context;
    const read = await listing.catch((error: unknown) => asHoldfastError(error).message);
    await context.storage.caughtUp();
    if (!sameJson(context.settings.get('standbyTag', tag), rule) || this.#context.isStopping())
      return;
    if (typeof read === 'string') return publishGaps(context, tag, read);
    const missing = untendedVms(context, read, tag, rule).map((one) =>
      missingOf(one, one.obstacle ?? this.#failures.get(one.backup.origin) ?? unfinishedCopy),
    );
    await publishGaps(context, tag, missing);
  }

  #run<Result>(spec: TaskSpec, work: (control: Control) => Promise<Result>): Promise<Result> {
    return this.#context.tasks.start(
      { ...spec, rank: 'scheduled', isRoutine: true },
      ({ control }) => {
        const forget = this.#context.onStop(() => control.cancel('the daemon is stopping'));
        return work(control).finally(forget);
      },
    ).done;
  }

  #rest(key: string, forMs: number): void {
    this.#resting.add(key);
    this.#context.clock.after(forMs, () => this.#resting.delete(key));
  }
}
