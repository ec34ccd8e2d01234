// Keeps the VMs' records and the logs of handovers in step after forced promotions: it writes this cluster's, and notices
// those of others. It reads a log when a VM starts or was backed up, and has a timer only while an entry is owed.

import type { RepositoryAddress } from '../../../model/backup/backup.ts';
import { type Handover, lastHandover } from '../../../model/backup/handover.ts';
import { scheduleService } from '../../../model/backup/schedule.ts';
import { HoldfastError } from '../../../model/errors.ts';
import type { VmId } from '../../../model/ids.ts';
import { sameJson } from '../../../model/json.ts';
import { originOf } from '../../../model/standby/standby.ts';
import { settlesWithin, type Timer } from '../../../ports/clock.ts';
import type { StartOptions } from '../../../runner/api.ts';
import type { VmView } from '../../../storage/api/storage.ts';
import { requireRepositories } from '../../backup/create/backup-job.ts';
import { onDutyHere } from '../../backup/schedules/duty.ts';
import { readSchedules } from '../../backup/schedules/records.ts';
import { readStatuses } from '../../backup/status.ts';
import type { ManagerContext } from '../../context/manager.ts';
import {
  changeOwnership,
  namedAddress,
  type Ownership,
  ownershipOf,
  ownerships,
  successorOf,
  supersededWarning,
} from './ownership.ts';

const patienceMs = 10_000;
const retryMs = 10_000;
/** A start this soon after a promotion belongs to it. */
const promotionMs = 60_000;

type Log = Promise<readonly Handover[]>;

export class TakeoverWatch {
  readonly #context: ManagerContext;
  /** Callers share a read, so a repository that hangs occupies one worker. */
  readonly #reads = new Map<string, Log>();
  readonly #lastBackups = new Map<VmId, string | undefined>();
  #timer: Timer | null = null;
  #isStopped = false;

  constructor(context: ManagerContext) {
    this.#context = context;
    context.runner.checkStarts((vm, options) => this.#checkStart(vm, options));
    context.storage.watchMetadata(scheduleService, (vms) => this.#onChange(vms));
    this.#retryOwed();
    context.onStop(() => {
      this.#isStopped = true;
      this.#timer?.cancel();
    });
  }

  /** The VM's last handover. Rejects if the repository does not answer soon. */
  async last(at: RepositoryAddress, { vm, spec }: VmView): Promise<Handover | null> {
    const log = this.#read(at);
    if (await settlesWithin(this.#context.clock, patienceMs, log))
      return lastHandover(await log, originOf(vm, spec));
    const text = `Repository ${at.path} has not answered within ${patienceMs / 1000} s`;
    throw new HoldfastError('timeout', text, {
      todo: 'Check the repository, and run the command again.',
    });
  }

  /** Writes the entry of the VM's forced promotion, if that is owed. */
  async settle(vm: VmId): Promise<void> {
    const context = this.#context;
    const owed = ownershipOf(context, vm);
    if (owed?.entry.number !== 0 || context.storage.vm(vm)?.spec.standby) return;
    let entry = lastHandover(await this.#read(owed.repository), owed.entry.origin);
    while (entry?.vm !== vm || entry.at < owed.entry.at) {
      const next: Handover = { ...owed.entry, number: (entry?.number ?? 0) + 1 };
      entry = await requireRepositories(context).addHandover(owed.repository, next);
      if (entry.kind === 'damaged')
        throw new HoldfastError('backup-damaged', 'The new handover is damaged');
    }
    await changeOwnership(context, vm, (now) =>
      now && sameJson(now.entry, owed.entry) ? { ...now, entry } : now,
    );
  }

  #read(at: RepositoryAddress): Log {
    const key = `${at.id} ${at.path}`;
    const read = async (): Log => requireRepositories(this.#context).handovers(at);
    const log = this.#reads.get(key) ?? read().finally(() => this.#reads.delete(key));
    this.#reads.set(key, log);
    return log;
  }

  #checkStart(vm: VmId, { byHa, isAfterOutage, proof }: StartOptions): Promise<void> | undefined {
    const context = this.#context;
    const decide = (): void => {
      const successor = successorOf(context, vm);
      if (successor === null) return;
      // HA would try again and again.
      if (proof)
        context.clock.after(0, () => void context.power.stop(vm, false).catch(() => undefined));
      const { text, fix } = supersededWarning(context.views.find(vm).name, successor, false);
      throw new HoldfastError('conflict', text, { todo: fix });
    };
    decide();
    const own = ownershipOf(context, vm);
    const isPromotion = own?.isUnfinished && context.clock.wallTime() - own.entry.at < promotionMs;
    const looks = isPromotion ? [] : this.#look(vm);
    if (looks.length === 0 || (byHa && !isAfterOutage)) return undefined;
    return settlesWithin(context.clock, patienceMs, Promise.all(looks)).then(decide);
  }

  #onChange(vms: readonly VmId[]): void {
    this.#retryOwed(vms);
    for (const [vm, { repositories }] of readStatuses(this.#context, vms)) {
      const backup = repositories.at(-1)?.newest?.id;
      const view = this.#context.storage.vm(vm);
      if (view === null || backup === this.#lastBackups.get(vm)) continue;
      this.#lastBackups.set(vm, backup);
      if (onDutyHere(this.#context)(view)) void this.#look(vm);
    }
  }

  /** Reads the log in each repository of the VM. No promise rejects. */
  #look(vm: VmId): Promise<void>[] {
    const { storage, log } = this.#context;
    const view = storage.vm(vm);
    const isOwed = ownershipOf(this.#context, vm)?.entry.number === 0;
    if (view === null || view.spec.standby || isOwed || this.#isStopped) return [];
    return repositoriesOf(this.#context, vm).map((at) =>
      this.#read(at)
        .then((all) => this.#note(view, at, lastHandover(all, originOf(vm, view.spec))))
        .catch((error: unknown) =>
          log.info(`the handovers of ${view.name} in ${at.path} are unknown: ${String(error)}`),
        ),
    );
  }

  async #note(view: VmView, repository: RepositoryAddress, entry: Handover | null): Promise<void> {
    const { views, emit } = this.#context;
    const { vm, name } = view;
    if (entry === null || entry.vm === vm || entry.kind === 'damaged') return;
    const isNews = ({ entry: known, repository: { id } }: Ownership): boolean =>
      known.vm === vm &&
      known.number > 0 &&
      (id === repository.id ? entry.number >= known.number : entry.at > known.at);
    const hasChanged = await changeOwnership(this.#context, vm, (now) =>
      now === null || isNews(now) ? { ...now, repository, entry, isUnfinished: false } : now,
    );
    if (!hasChanged) return;
    const isRunning = (views.running(views.find(vm))?.guest.state ?? 'starting') !== 'starting';
    const { text } = supersededWarning(name, entry, isRunning);
    emit('standby.superseded', text, view, { cluster: entry.cluster, isRunning });
  }

  #owing(vms?: readonly VmId[]): VmView[] {
    return [...ownerships(this.#context, vms)].flatMap(([vm, { entry }]) =>
      entry.number === 0 ? (this.#context.storage.vm(vm) ?? []) : [],
    );
  }

  #retryOwed(changed?: readonly VmId[]): void {
    if (this.#isStopped || this.#timer !== null || this.#owing(changed).length === 0) return;
    this.#timer = this.#context.clock.after(retryMs, () => void this.#settleAll());
  }

  async #settleAll(): Promise<void> {
    for (const { vm, name } of this.#owing().filter(onDutyHere(this.#context))) {
      if (this.#isStopped) return;
      await this.settle(vm).catch((error: unknown) =>
        this.#context.log.debug(
          `the promotion of ${name} is not in its repository yet: ${String(error)}`,
        ),
      );
    }
    this.#timer = null;
    this.#retryOwed();
  }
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
