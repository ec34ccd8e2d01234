// Decides when a VM's record is compared with the logs of handovers: when the VM starts or was backed up, and by a timer
// while an entry is owed. It refuses the start of a VM that another copy has superseded.

import type { RepositoryAddress } from '../../../../model/backup/backup.ts';
import type { Handover } from '../../../../model/backup/handover.ts';
import type { Listing } from '../../../../model/backup/lineage.ts';
import { isRepositoryName } from '../../../../model/backup/named-repository.ts';
import { scheduleService } from '../../../../model/backup/schedule.ts';
import { statusIn } from '../../../../model/backup/status.ts';
import { HoldfastError, isError } from '../../../../model/errors.ts';
import type { VmId } from '../../../../model/ids.ts';
import { settlesWithin } from '../../../../ports/clock.ts';
import type { Job } from '../../../../ports/jobs.ts';
import type { StartOptions } from '../../../../runner/api.ts';
import type { VmView } from '../../../../storage/api/storage.ts';
import { readSchedules } from '../../../services/records/backup-schedules.ts';
import { readStatuses } from '../../../services/records/backup-status.ts';
import {
  copyOf,
  isUnfinishedForce,
  namedAddress,
  type Ownership,
  ownershipOf,
  ownerships,
  supersededWarning,
} from '../../../services/records/ownership.ts';
import { logTimeoutMs } from '../../../services/repositories/listings.ts';
import type { ManagerContext } from '../../../shared-context.ts';
import { responsibility } from '../../backup/schedules/duty.ts';
import { LogComparison } from './log-comparison.ts';

/** After the log, a start waits this long for the entries that backups carry. */
const carriedMs = 2000;
const retryMs = 10_000;
/** A start this soon after a promotion belongs to it. */
const promotionMs = 60_000;

/** The two steps of a comparison with a VM's repositories. Neither rejects. */
interface Look {
  readonly logs: Promise<unknown>;
  readonly backups: Promise<unknown>;
}

export class TakeoverWatch {
  readonly #context: ManagerContext;
  /** Callers share a read. */
  readonly #listings = new Map<string, Promise<Listing>>();
  readonly #lastBackups = new Map<VmId, string | undefined>();
  /** The ids of the named repositories that this daemon has seen. */
  readonly #named = new Set<string>();
  /** By VM and repository: those that have got an entry which is still owed to another. */
  readonly #told = new Set<string>();
  readonly #job: Job;

  constructor(context: ManagerContext) {
    this.#context = context;
    context.runner.checkStarts((vm, options) => this.#checkStart(vm, options));
    context.storage.watchMetadata(scheduleService, (vms) => this.#onChange(vms));
    this.#newRepositories();
    context.settings.onChange(() => {
      for (const at of this.#newRepositories()) void this.#job.contain('', () => this.#examine(at));
    });
    const isWanted = () => this.#owing().length > 0;
    this.#job = context.jobs.start('owed-handovers', {
      intervalMs: retryMs,
      isWanted,
      run: () => this.#settleAll(),
    });
  }

  /** Brings the VM's record and the log in step, and resolves with the log's last entry and the lineage's. Rejects if the
   * repository does not answer soon. */
  async compare(
    view: VmView,
    at: RepositoryAddress,
  ): Promise<{ last: Handover | null; head: Handover | null }> {
    const comparison = new LogComparison(this.#context, view, at);
    const compared = comparison.withLog(view.spec.standby === undefined);
    const last = await this.#context.listings.within(logTimeoutMs, at, compared);
    return { last, head: await comparison.withBackups(await this.#list(at)) };
  }

  /** Tells the VM's other repositories of its release, for a restore that reads only one of them. It does not wait. */
  spread(view: VmView): void {
    for (const at of repositoriesOf(this.#context, view.vm))
      new LogComparison(this.#context, view, at).withLog(true).catch(this.#logFailure(view, at));
  }

  /** Writes the entry of the VM's forced promotion, if that is owed. */
  async settle(vm: VmId): Promise<void> {
    const context = this.#context;
    const [view, now] = [context.storage.vm(vm), ownershipOf(context, vm)];
    const at = now && creditorOf(vm, now);
    if (view === null || !at || isUnfinishedForce(view, now)) return;
    const isGivenUp = isRepositoryName(at.path) && namedAddress(context, at.path).id !== at.id;
    const comparison = new LogComparison(context, view, at);
    await (isGivenUp ? comparison.forget(true) : comparison.withLog(true));
  }

  #list(at: RepositoryAddress): Promise<Listing> {
    const key = `${at.id} ${at.path}`;
    const read = () => this.#context.listings.read(at).finally(() => this.#listings.delete(key));
    return this.#listings.getOrInsertComputed(key, () => read());
  }

  #logFailure({ name }: VmView, { path }: RepositoryAddress): (error: unknown) => void {
    return (error) =>
      this.#context.log.info(`the handovers of ${name} in ${path} are unknown: ${String(error)}`);
  }

  #checkStart(vm: VmId, { byHa, isAfterOutage, proof }: StartOptions): Promise<void> | undefined {
    const context = this.#context;
    const { clock } = context;
    const decide = (): void => {
      const now = ownershipOf(context, vm);
      if (now === null || now.entry.vm === vm || now.mayRun) return;
      // HA would try again and again.
      if (proof) clock.after(0, () => void context.power.stop(vm, false).catch(() => undefined));
      const { text, fix } = supersededWarning(context.views.find(vm), now, false);
      throw new HoldfastError('conflict', text, { hint: fix });
    };
    decide();
    const own = ownershipOf(context, vm);
    const isPromotion =
      own?.isUnfinished && Math.abs(clock.wallTime() - own.entry.at) < promotionMs;
    const occasion = byHa && !isAfterOutage ? 'failover' : 'start';
    const look = isPromotion ? null : this.#look(vm, occasion);
    if (look === null || occasion === 'failover') return undefined;
    return settlesWithin(clock, logTimeoutMs, look.logs)
      .then((hasAnswered) => hasAnswered && settlesWithin(clock, carriedMs, look.backups))
      .then(decide);
  }

  #onChange(vms: readonly VmId[]): void {
    if (this.#owing(vms).length > 0) this.#job.wake();
    for (const [vm, { repositories }] of readStatuses(this.#context, vms)) {
      const backup = repositories.at(-1)?.newest?.id;
      const view = this.#context.storage.vm(vm);
      if (view === null || backup === this.#lastBackups.get(vm)) continue;
      this.#lastBackups.set(vm, backup);
      if (responsibility(this.#context)(view)) this.#look(vm, 'backup');
    }
  }

  /** Only a start that waits also lists the backups. Otherwise a log is enough, since its owner adds a missing entry again.
   * A damaged one cannot be replaced. */
  #look(vm: VmId, occasion: 'start' | 'failover' | 'backup'): Look | null {
    const context = this.#context;
    const view = context.storage.vm(vm);
    if (view === null || view.spec.standby || this.#context.isStopping()) return null;
    const [own, now] = [repositoriesOf(context, vm), ownershipOf(context, vm)];
    const unread = now?.unread?.filter(({ id }) => own.every((one) => one.id !== id)) ?? [];
    // A restored copy may be a rehearsal, so it takes the original's place only where it is backed up.
    const status = readStatuses(context, [vm]).get(vm);
    const mayWrite = (at: RepositoryAddress): boolean =>
      now?.entry.isRestore ? !!(status && statusIn(status, at.id ?? '')?.newest) : own.includes(at);
    const looks = [...own, ...unread].map((at) => {
      const comparison = new LogComparison(context, view, at, occasion === 'failover');
      const log = comparison.withLog(mayWrite(at));
      const backups = log
        .then(async (last) => {
          if (occasion === 'start' || last?.kind === 'damaged')
            await comparison.withBackups(await this.#list(at));
        })
        .catch(this.#logFailure(view, at));
      return { log, backups };
    });
    if (looks.length === 0) return null;
    return {
      logs: Promise.allSettled(looks.map(({ log }) => log)),
      backups: Promise.all(looks.map(({ backups }) => backups)),
    };
  }

  #newRepositories(): RepositoryAddress[] {
    const all = [...this.#context.settings.all('backupRepository')];
    const added = all.flatMap(([path, { id }]) => (this.#named.has(id) ? [] : { path, id }));
    for (const { id } of added) this.#named.add(id);
    return added;
  }

  /** A site that returns adds the repository that the other has set up, and so learns of its promotions. Never rejects. */
  async #examine(at: RepositoryAddress): Promise<void> {
    const context = this.#context;
    const views = [...readStatuses(context).keys()]
      .flatMap((vm) => context.storage.vm(vm) ?? [])
      .filter((view) => view.spec.standby === undefined)
      .filter(responsibility(context));
    const examined = views.map(async (view) => {
      const last = await context.listings.lastHandover(at, copyOf(view).origin);
      if (last !== null && !last.isRestore)
        await new LogComparison(context, view, at).withLog(false);
    });
    await Promise.allSettled(examined);
  }

  #owing(vms?: readonly VmId[]): VmView[] {
    return [...ownerships(this.#context, vms)].flatMap(([vm, now]) =>
      creditorOf(vm, now) ? (this.#context.storage.vm(vm) ?? []) : [],
    );
  }

  /** A repository that replaces a lost one gets the entry before the VM's first backup, which may take hours. */
  async #tellSuccessors(view: VmView): Promise<void> {
    const now = ownershipOf(this.#context, view.vm);
    if (now === null || view.spec.standby) return;
    for (const at of repositoriesOf(this.#context, view.vm)) {
      const key = `${view.vm} ${at.id} ${now.entry.at}`;
      if (
        this.#context.isStopping() ||
        this.#told.has(key) ||
        at.id === creditorOf(view.vm, now)?.id
      )
        continue;
      // It is tried once here, and again with each backup.
      this.#told.add(key);
      await new LogComparison(this.#context, view, at)
        .withLog(true)
        .catch(this.#logFailure(view, at));
    }
  }

  async #settleAll(): Promise<void> {
    const views = this.#owing().filter(responsibility(this.#context));
    for (const view of views) await this.#job.contain(view.vm, () => this.#tellSuccessors(view));
    // A repository that hangs is waited for once.
    const silent = new Set<string | undefined>();
    for (const { vm } of views) {
      const now = ownershipOf(this.#context, vm);
      const id = (now && creditorOf(vm, now))?.id;
      if (this.#context.isStopping()) return;
      if (silent.has(id)) continue;
      await this.#job.attempt(vm, () =>
        this.settle(vm).catch((error: unknown) => {
          if (isError(error, 'timeout')) silent.add(id);
          throw error;
        }),
      );
    }
  }
}

function creditorOf(vm: VmId, { entry, repository, owedTo }: Ownership): RepositoryAddress | null {
  return entry.vm === vm && entry.number === 0 ? repository : (owedTo ?? null);
}

/** Those to which the VM's backups go or went, each once. */
export function repositoriesOf(context: ManagerContext, vm: VmId): RepositoryAddress[] {
  const used = readStatuses(context, [vm]).get(vm)?.repositories ?? [];
  // A paused schedule may have come from a backup, whose paths are untrusted.
  const schedules = readSchedules(context, [vm]).flatMap(({ schedule }) =>
    schedule.paused ? [] : schedule,
  );
  const all: RepositoryAddress[] = [
    ...used.map(({ repository: path, repositoryId: id }) => ({ path, id })),
    ...schedules.flatMap(({ repository: path, repositoryId: id, keyFile, copyTo }) => [
      { path, id, ...(keyFile && { keyFile }) },
      ...(copyTo === undefined ? [] : [namedAddress(context, copyTo)]),
    ]),
    ...[ownershipOf(context, vm)?.repository ?? []].flat(),
  ];
  return [...new Map(all.map((at) => [at.id, at])).values()];
}
