// Keeps the VMs' records and the logs of handovers in step: it writes a VM's own entry where that is missing, and notices
// those of other copies. It reads a log when a VM starts or was backed up, and has a timer only while an entry is owed.

import type { RepositoryAddress } from '../../../model/backup/backup.ts';
import {
  copyOfEntry,
  forcedSkip,
  type Handover,
  isLaterEntry,
  isRelease,
  lastHandover,
} from '../../../model/backup/handover.ts';
import { type Listing, lineageIn } from '../../../model/backup/lineage.ts';
import { isRepositoryName } from '../../../model/backup/named-repository.ts';
import { scheduleService } from '../../../model/backup/schedule.ts';
import { statusIn } from '../../../model/backup/status.ts';
import { HoldfastError } from '../../../model/errors.ts';
import type { VmId } from '../../../model/ids.ts';
import { sameJson } from '../../../model/json.ts';
import { originOf } from '../../../model/standby/standby.ts';
import { settlesWithin, type Timer } from '../../../ports/clock.ts';
import type { StartOptions } from '../../../runner/api.ts';
import type { VmView } from '../../../storage/api/storage.ts';
import { requireRepositories } from '../../backup/create/backup-job.ts';
import { patienceMs } from '../../backup/repository/listings.ts';
import { onDutyHere } from '../../backup/schedules/duty.ts';
import { readSchedules } from '../../backup/schedules/records.ts';
import { readStatuses } from '../../backup/status.ts';
import type { ManagerContext } from '../../context/manager.ts';
import {
  changeOwnership,
  isUnfinishedForce,
  namedAddress,
  type Ownership,
  ownershipOf,
  ownerships,
  supersededWarning,
} from './ownership.ts';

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
  /** Callers share a read, so a repository that hangs occupies one worker. */
  readonly #logs = new Map<string, Promise<readonly Handover[]>>();
  readonly #listings = new Map<string, Promise<Listing>>();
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

  /** Brings the VM's record and the log in step, and resolves with the log's last entry and the lineage's. Rejects if the
   * repository does not answer soon. */
  async compare(
    view: VmView,
    at: RepositoryAddress,
  ): Promise<{ last: Handover | null; head: Handover | null }> {
    const compared = this.#compareLog(view, at, view.spec.standby === undefined);
    const last = await this.#context.listings.within(patienceMs.log, at, compared);
    return { last, head: await this.#compareBackups(view, at) };
  }

  /** Writes the entry of the VM's forced promotion, if that is owed. */
  async settle(vm: VmId): Promise<void> {
    const context = this.#context;
    const [view, now] = [context.storage.vm(vm), ownershipOf(context, vm)];
    const at = now && creditorOf(vm, now);
    if (view === null || !at || isUnfinishedForce(view, now)) return;
    const isGivenUp = isRepositoryName(at.path) && namedAddress(context, at.path).id !== at.id;
    await (isGivenUp ? this.#noteTold(vm, at) : this.#compareLog(view, at, true));
  }

  /** Resolves with the log's last entry. */
  async #compareLog(
    view: VmView,
    at: RepositoryAddress,
    mayWrite: boolean,
  ): Promise<Handover | null> {
    const log = await shared(this.#logs, at, () =>
      requireRepositories(this.#context).handovers(at),
    );
    let last = lastHandover(log, originOf(view.vm, view.spec));
    await this.#note(view, at, last);
    if (!mayWrite) return last;
    last = await this.#publish(view.vm, at, last);
    await this.#note(view, at, last);
    await this.#noteTold(view.vm, at);
    return last;
  }

  async #compareBackups(view: VmView, at: RepositoryAddress): Promise<Handover | null> {
    const listing = await shared(this.#listings, at, () => this.#context.listings.read(at));
    const { head } = lineageIn(listing, originOf(view.vm, view.spec));
    await this.#note(view, at, head);
    return head;
  }

  /** Adds the VM's own entry to a log that ends before it. */
  async #publish(vm: VmId, at: RepositoryAddress, last: Handover | null): Promise<Handover | null> {
    const now = ownershipOf(this.#context, vm);
    if (now?.entry.vm !== vm) return last;
    if (now.entry.number === 0) return this.#publishOnTop(now, at, last);
    // Only its demotion writes a release.
    const isOwnRelease = isRelease(now.entry) && now.repository.id === at.id;
    if (isOwnRelease || now.entry.number <= (last?.number ?? 0)) return last;
    return requireRepositories(this.#context).addHandover(at, copyOfEntry(now.entry));
  }

  /** For an entry that has no number yet. */
  async #publishOnTop(
    { entry: owed, repository }: Ownership,
    at: RepositoryAddress,
    last: Handover | null,
  ): Promise<Handover> {
    const context = this.#context;
    const skip = context.upgrade.has('The lineage of a VM') ? forcedSkip : 1;
    let entry = last;
    while (entry?.vm !== owed.vm || entry.at !== owed.at) {
      const next: Handover = { ...owed, number: (entry?.number ?? 0) + skip };
      entry = await requireRepositories(context).addHandover(at, next);
      if (entry.kind === 'damaged')
        throw new HoldfastError('backup-damaged', 'The new handover is damaged');
    }
    const numbered = { entry, repository: at, owedTo: repository };
    await changeOwnership(context, owed.vm as VmId, (now) =>
      now && sameJson(now.entry, owed) ? { ...now, ...numbered } : now,
    );
    return entry;
  }

  async #noteTold(vm: VmId, at: RepositoryAddress): Promise<void> {
    await changeOwnership(this.#context, vm, (now) => {
      if (now?.owedTo === undefined || now.owedTo.id !== at.id) return now;
      const { owedTo: _, ...rest } = now;
      return rest;
    });
  }

  #checkStart(vm: VmId, { byHa, isAfterOutage, proof }: StartOptions): Promise<void> | undefined {
    const context = this.#context;
    const { clock } = context;
    const decide = (): void => {
      const now = ownershipOf(context, vm);
      if (now === null || now.entry.vm === vm || now.mayRun) return;
      // HA would try again and again.
      if (proof) clock.after(0, () => void context.power.stop(vm, false).catch(() => undefined));
      const { text, fix } = supersededWarning(context.views.find(vm).name, now, false);
      throw new HoldfastError('conflict', text, { todo: fix });
    };
    decide();
    const own = ownershipOf(context, vm);
    const isPromotion =
      own?.isUnfinished && Math.abs(clock.wallTime() - own.entry.at) < promotionMs;
    const look = isPromotion ? null : this.#look(vm, 'backups');
    if (look === null || (byHa && !isAfterOutage)) return undefined;
    return settlesWithin(clock, patienceMs.log, look.logs)
      .then((hasAnswered) => hasAnswered && settlesWithin(clock, carriedMs, look.backups))
      .then(decide);
  }

  #onChange(vms: readonly VmId[]): void {
    this.#retryOwed(vms);
    for (const [vm, { repositories }] of readStatuses(this.#context, vms)) {
      const backup = repositories.at(-1)?.newest?.id;
      const view = this.#context.storage.vm(vm);
      if (view === null || backup === this.#lastBackups.get(vm)) continue;
      this.#lastBackups.set(vm, backup);
      if (onDutyHere(this.#context)(view)) this.#look(vm, 'logs');
    }
  }

  /** After a backup the logs are enough: a copy that has later backups mends them with each one. */
  #look(vm: VmId, depth: keyof Look): Look | null {
    const context = this.#context;
    const view = context.storage.vm(vm);
    if (view === null || view.spec.standby || this.#isStopped) return null;
    // A restored copy may be a rehearsal, so it takes the original's place only where it is backed up.
    const status = readStatuses(context, [vm]).get(vm);
    const mayWrite = ({ id = '' }: RepositoryAddress): boolean =>
      !ownershipOf(context, vm)?.entry.isRestore || !!(status && statusIn(status, id)?.newest);
    const looks = repositoriesOf(context, vm).map((at) => {
      const log = this.#compareLog(view, at, mayWrite(at));
      const backups = log
        .then(() => (depth === 'backups' ? this.#compareBackups(view, at) : null))
        .catch((error: unknown) =>
          context.log.info(
            `the handovers of ${view.name} in ${at.path} are unknown: ${String(error)}`,
          ),
        );
      return { log, backups };
    });
    if (looks.length === 0) return null;
    return {
      logs: Promise.allSettled(looks.map(({ log }) => log)),
      backups: Promise.all(looks.map(({ backups }) => backups)),
    };
  }

  /** Records that another copy has taken the VM's place. */
  async #note(view: VmView, repository: RepositoryAddress, entry: Handover | null): Promise<void> {
    const context = this.#context;
    const { vm, name } = view;
    if (entry === null || entry.vm === vm || entry.kind === 'damaged') return;
    const guest = context.views.running(context.views.find(vm))?.guest;
    const isRunning = (guest?.state ?? 'starting') !== 'starting';
    const before = ownershipOf(context, vm);
    const hasChanged = await changeOwnership(context, vm, (now) =>
      now === null || isNews(vm, now, repository, entry)
        ? superseded(vm, now, { repository, entry }, isRunning)
        : now,
    );
    const after = ownershipOf(context, vm);
    const wasBarred = before !== null && before.entry.vm !== vm && !before.mayRun;
    if (!hasChanged || after === null || wasBarred || view.spec.standby) return;
    const { text } = supersededWarning(name, after, isRunning);
    context.emit('standby.superseded', text, view, { cluster: entry.cluster, isRunning });
  }

  #owing(vms?: readonly VmId[]): VmView[] {
    return [...ownerships(this.#context, vms)].flatMap(([vm, now]) =>
      creditorOf(vm, now) ? (this.#context.storage.vm(vm) ?? []) : [],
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

function shared<Value>(
  reads: Map<string, Promise<Value>>,
  { id, path }: RepositoryAddress,
  read: () => Promise<Value>,
): Promise<Value> {
  const key = `${id} ${path}`;
  const result = reads.get(key) ?? (async () => read())().finally(() => reads.delete(key));
  reads.set(key, result);
  return result;
}

function creditorOf(vm: VmId, { entry, repository, owedTo }: Ownership): RepositoryAddress | null {
  return entry.vm === vm && entry.number === 0 ? repository : (owedTo ?? null);
}

/** `entry` is of another copy. Of two copies that have taken one number, the one that finds the other's entry yields. */
function isNews(vm: VmId, now: Ownership, at: RepositoryAddress, entry: Handover): boolean {
  const known = now.entry;
  const isOwn = known.vm === vm;
  if (isOwn && known.number === 0) return false;
  const isSameCount = at.id === now.repository.id || entry.clusterId !== undefined;
  if (!isSameCount) return isLaterEntry(entry, known);
  return entry.number > known.number || (isOwn && entry.number === known.number);
}

function superseded(
  vm: VmId,
  now: Ownership | null,
  found: Pick<Ownership, 'repository' | 'entry'>,
  isRunning: boolean,
): Ownership {
  const wasOwner = now === null || now.entry.vm === vm;
  const mayRun = found.entry.isRestore === true && (wasOwner ? isRunning : now.mayRun === true);
  const own = now?.entry.vm === vm && !isRelease(now.entry) && { own: now.entry };
  return { ...now, ...own, ...found, isUnfinished: !wasOwner && !!now.isUnfinished, mayRun };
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
