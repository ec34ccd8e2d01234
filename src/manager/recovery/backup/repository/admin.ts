// `backup list`, `verify` and `prune`. A request is checked against the repository, and then becomes a task.

import {
  type Annotation,
  type BackupList,
  type PruneResult,
  type RepositoryAddress,
  type VerifyResult,
} from '../../../../model/backup/backup.ts';
import type {
  DownloadRequest,
  FileDownload,
  FileList,
  FileListRequest,
} from '../../../../model/backup/files.ts';
import { savedCards } from '../../../../model/backup/saved-cards.ts';
import type { VmId } from '../../../../model/ids.ts';
import { Semaphore } from '../../../../model/primitives/semaphore.ts';
import { counted } from '../../../../model/text/counted.ts';
import type { BackupRepositories, RepositoryJob } from '../../../../ports/backup-repositories.ts';
import {
  type BackupReply,
  type PruneRequestBody,
  type VerifyRequestBody,
} from '../../../../schema/backup/backups.ts';
import type { BackupCardsReply } from '../../../../schema/backup/restore.ts';
import type { PruneTaskResult, VerifyTaskResult } from '../../../../schema/backup/results.ts';
import type { Task } from '../../../../schema/tasks.ts';
import { refreshStatus } from '../../../services/records/backup-status.ts';
import { isForeign } from '../../../services/records/ownership.ts';
import {
  addressOf,
  type RepositoryRequest,
  requireRepositories,
} from '../../../services/repositories/requests.ts';
import type { TaskControl, TaskSpec } from '../../../services/tasks/registry.ts';
import type { VmContext } from '../../../services/vm/context.ts';
import { assertPruneRequest, backupsOf, selected, toPrune } from './selection.ts';

/** The result of a task must be small. */
const maxListedIds = 1000;

export class RepositoryTasks {
  readonly #context: VmContext;
  /** Any viewer can ask for lists, which must not take all of the host's workers from its backups. */
  readonly #listings = new Semaphore(8);

  constructor(context: VmContext) {
    this.#context = context;
  }

  async list(request: VerifyRequestBody): Promise<BackupList> {
    const list = await this.#listings.run(() => this.#repositories.list(addressOf(request)));
    const backups = backupsOf(this.#context, list, request).map((one) =>
      isForeign(this.#context, one) ? { ...one, isForeign: true as const } : one,
    );
    return { ...list, backups };
  }

  async annotate(from: RepositoryRequest, id: string, change: Annotation): Promise<BackupReply> {
    const context = this.#context;
    const at = addressOf(from);
    await this.#repositories.annotate(at, id, change);
    const { heldUnder: _, ...backup } = (await this.#repositories.read(at, id)).backup;
    const what =
      change.pinned === undefined
        ? 'has a new note'
        : change.pinned
          ? 'was pinned'
          : 'was unpinned';
    const text = `Backup ${id} of VM ${backup.vmName} in ${at.path} ${what}`;
    const view = context.storage.vm(backup.vm as VmId) ?? undefined;
    context.emit('backup.changed', text, view, { backup: id, pinned: backup.pinned === true });
    return isForeign(context, backup) ? { ...backup, isForeign: true } : backup;
  }

  async cards(from: RepositoryRequest, id: string): Promise<BackupCardsReply> {
    const { backup, definition } = await this.#repositories.read(addressOf(from), id);
    const project = this.#context.storage.vm(backup.vm as VmId)?.spec.project ?? backup.project;
    return { project: project ?? null, cards: savedCards(definition) };
  }

  async listFiles(
    from: RepositoryRequest,
    id: string,
    request: FileListRequest,
  ): Promise<FileList> {
    return this.#repositories.listFiles(addressOf(from), id, request);
  }

  async download(
    from: RepositoryRequest,
    id: string,
    request: DownloadRequest,
  ): Promise<FileDownload> {
    return this.#repositories.download(addressOf(from), id, request);
  }

  async verify(request: VerifyRequestBody, user: string | null): Promise<Task<VerifyTaskResult>> {
    // A schedule names its VM by id.
    const vm =
      request.vm === undefined ? undefined : this.#context.storage.vm(request.vm as VmId)?.vm;
    const list = await this.#repositories.list(addressOf(request), vm && { vm });
    const at = { ...addressOf(request), id: list.repository.id };
    return this.verifyIds(at, selected(this.#context, list, request), user, vm);
  }

  /** With `vm`, all the backups are of that VM. */
  verifyIds(
    at: RepositoryAddress,
    ids: readonly string[],
    user: string | null,
    vm?: VmId,
  ): Promise<Task<VerifyTaskResult>> {
    const title = `Verify ${counted(ids.length, 'backup')} in ${at.path}`;
    return this.#start(
      { kind: 'backup.verify', title, user, bytesVerb: 'verified' },
      // Other VMs may share damaged data.
      ({ damaged }: VerifyResult) =>
        refreshStatus(this.#context, at, damaged.length > 0 ? undefined : vm),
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
    const list = await this.#repositories.list(
      addressOf(request),
      dryRun ? 'with locks' : undefined,
    );
    const at = { ...addressOf(request), id: list.repository.id };
    await this.#context.storage.caughtUp();
    const { ids, foreign, pinned: passedOver } = toPrune(this.#context, list, request);
    const title = `${dryRun ? 'Plan to remove' : 'Remove'} ${counted(ids.length, 'backup')} from ${at.path}`;
    const planned = {
      freedBytes: 0,
      locked: list.locked?.filter(({ id }) => ids.includes(id)) ?? [],
    };
    const scope = request.interrupted ? 'pruneInterrupted' : undefined;
    const nothing = { done: Promise.resolve(planned), cancel() {} };
    return this.#start(
      { kind: 'backup.prune', title, user },
      async () => (dryRun ? undefined : refreshStatus(this.#context, at)),
      () => (dryRun ? nothing : this.#repositories.prune(at, ids, scope)),
      ({ freedBytes, locked = [], pinned: spared = [], held, resumable }: PruneResult) => {
        const stays = new Set([...spared, ...locked.map(({ id }) => id)]);
        const gone = ids.filter((id) => !stays.has(id));
        const pinned = spared.length + passedOver;
        const removed = gone.length;
        if (!dryRun && removed > 0) {
          const text = `Removed ${counted(removed, 'backup')} from ${at.path}`;
          this.#context.emit('backup.pruned', text, undefined, { removed, freedBytes });
        }
        const kept = list.backups.length + list.unreadable.length - removed;
        return {
          dryRun,
          removed,
          kept,
          ...(foreign > 0 && { foreign }),
          ...(pinned > 0 && { pinned }),
          freedBytes,
          ...(locked.length > 0 && {
            locked: { count: locked.length, until: Math.max(...locked.map(({ until }) => until)) },
          }),
          ...(held && { held: held.slice(0, maxListedIds) }),
          ...(resumable !== undefined && { resumable }),
          backups: gone.slice(0, maxListedIds),
        };
      },
    );
  }

  get #repositories(): BackupRepositories {
    return requireRepositories(this.#context);
  }

  #verified({ path }: RepositoryAddress, result: VerifyResult): VerifyTaskResult {
    const { damaged, problems } = result;
    if (damaged.length > 0) {
      const text = `Found damage in ${counted(damaged.length, 'backup')} in ${path}: ${problems[0]?.text}`;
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

  /** `refresh` tells the VMs of the backups that the job has removed, or marked as damaged. */
  #start<Result, Conclusion>(
    spec: TaskSpec,
    refresh: (result: Result) => Promise<void>,
    begin: (task: TaskControl) => RepositoryJob<Result>,
    conclude: (result: Result) => Conclusion,
  ): Promise<Task<Conclusion>> {
    const { tasks } = this.#context;
    return tasks.begin(spec, async (task) => {
      const job = begin(task);
      task.control.onCancel(() => job.cancel());
      const result = await job.done.finally(this.#context.onStop(() => job.cancel()));
      await refresh(result);
      return conclude(result);
    });
  }
}
