// One backup, on the host that can read its VM: open a capture, and have the repository's worker read it.

import { type Backup, newBackupId, type WrittenBackup } from '../../../../model/backup/backup.ts';
import { absentDisksIn, excludedClause } from '../../../../model/backup/missing-disks.ts';
import { isBucket, isRepositoryName } from '../../../../model/backup/named-repository.ts';
import {
  noStatus,
  type RepositoryStatus,
  statusIn,
  withRepository,
} from '../../../../model/backup/status.ts';
import type { CapturedDisk, VmCapture } from '../../../../model/capture/capture.ts';
import type { FullRead } from '../../../../model/capture/full-reads.ts';
import { asHoldfastError, HoldfastError, isError, reworded } from '../../../../model/errors.ts';
import { unreadableFix } from '../../../../model/text/unreadable-text.ts';
import { hardDisks } from '../../../../model/vm/vm.ts';
import type {
  OnProgress,
  RepositoryJob,
  SourceDisk,
} from '../../../../ports/backup-repositories.ts';
import type { CreatedBackupReply } from '../../../../schema/backup/create.ts';
import { jobsToSave } from '../../../services/records/backup-jobs.ts';
import { changeStatus, readStatuses } from '../../../services/records/backup-status.ts';
import { ownershipOf, placeOf } from '../../../services/records/ownership.ts';
import { requireRepositories } from '../../../services/repositories/requests.ts';
import type { TaskControl } from '../../../services/tasks/registry.ts';
import type { ManagerContext } from '../../../shared-context.ts';
import type { BackupOrder } from '../order.ts';
import { followUpDamage } from '../repository/damage.ts';
import { schedulesToSave } from '../restore/saved-schedules.ts';

export class BackupJob {
  readonly #context: ManagerContext;
  readonly #order: BackupOrder;
  #reason: HoldfastError | null = null;
  /** What was found damaged in the data that the backup would have reused. */
  #damage: string | undefined;
  #writing: RepositoryJob<WrittenBackup> | null = null;

  constructor(context: ManagerContext, order: BackupOrder) {
    this.#context = context;
    this.#order = order;
  }

  #abort(reason: HoldfastError): void {
    this.#reason ??= reason;
    this.#writing?.cancel();
  }

  async run(task: TaskControl): Promise<CreatedBackupReply> {
    const { vm } = this.#order;
    task.control.onCancel((reason) => this.#abort(reason));
    await this.#checkRepository();
    try {
      return await this.#attempt(task).catch((error: unknown) => {
        if (!isError(error, 'backup-damaged')) throw error;
        // The capture has released data that the damaged pack was to supply, so only a new capture has it.
        this.#damage = error.message;
        return this.#attempt(task);
      });
    } finally {
      const subject = { vm, vmName: this.#context.storage.vm(vm)?.name ?? vm };
      if (this.#damage !== undefined)
        task.warn(followUpDamage(this.#context, this.#address, subject, this.#damage));
    }
  }

  async #attempt(task: TaskControl): Promise<CreatedBackupReply> {
    const { vm, directory, repositoryId: trackFor } = this.#order;
    const { views, captures } = this.#context;
    const { control } = task;
    const capture = await captures.open(views.find(vm), {
      purpose: 'backed up',
      isReadOnce: true,
      skipsExcluded: this.#order.hasAllDisks !== true,
      trackFor,
      control,
    });
    const backup = await this.#write(capture, task).catch(async (error: unknown) => {
      await capture.close();
      throw this.#reason ?? (isError(error, 'stopped') ? error : this.#explained(error));
    });
    this.#damage ??= backup.avoidedDamage;
    await capture.close(backup.id);
    const status = readStatuses(this.#context, [vm]).get(vm) ?? noStatus;
    const fullReads = fullReadsOf(capture, backup, statusIn(status, trackFor));
    await this.#record(backup);
    await this.#annotate(backup);
    const { id, vmName, incremental, readBytes, storedBytes, consistency } = backup;
    const sizeBytes = backup.disks.reduce((sum, disk) => sum + disk.sizeBytes, 0);
    return {
      id,
      vm,
      vmName,
      directory,
      consistency,
      consistencyNote: capture.consistencyNote,
      incremental,
      fullReads,
      sizeBytes,
      readBytes,
      storedBytes,
      ...(backup.reusedBytes !== undefined && { reusedBytes: backup.reusedBytes }),
      missingDisks: [],
      ...absentDisksIn(capture.spec, capture.disks),
      ...(this.#order.annotation?.pinned && { pinned: true }),
      ...(backup.lacks && { lacks: backup.lacks }),
    };
  }

  #record({ id, createdAt }: Backup): Promise<void> {
    const { vm, directory: repository, repositoryId } = this.#order;
    const entry = {
      repository,
      repositoryId,
      newest: { id, createdAt },
      asOf: this.#context.clock.wallTime(),
    };
    return changeStatus(this.#context, vm, (status) => withRepository(status, entry));
  }

  async #annotate({ id }: Backup): Promise<void> {
    const { annotation } = this.#order;
    if (annotation === undefined) return;
    await requireRepositories(this.#context)
      .annotate(this.#address, id, annotation)
      .catch((cause: unknown) => {
        throw reworded(
          cause,
          (why) => `Backup ${id} was made, but may lack its pin or note: ${why}`,
        );
      });
  }

  get #address() {
    const { directory: path, repositoryId: id, keyFile } = this.#order;
    return { path, id, ...(keyFile === null ? {} : { keyFile }) };
  }

  /** Before the guest is frozen. */
  async #checkRepository(): Promise<void> {
    try {
      await requireRepositories(this.#context).open(this.#address, { create: false });
    } catch (cause) {
      throw this.#explained(cause);
    }
  }

  /** A schedule records only the message, so that names the host, the repository and the likely cause. */
  #explained(cause: unknown): HoldfastError {
    const { self, settings } = this.#context;
    const { directory } = this.#order;
    const isNamed = isRepositoryName(directory);
    const where = isNamed ? `${self} could not back up to ${directory}` : `On ${self}`;
    const hasChoice = this.#order.skipUnreadable !== undefined;
    if (asHoldfastError(cause).details?.kind === 'unreadable-block' && !hasChoice)
      return reworded(cause, (why) => `${where}: ${why}`, unreadableFix);
    const path = (isNamed && settings.get('backupRepository', directory)?.path) || directory;
    if (asHoldfastError(cause).details?.kind !== 'no-repository' || isBucket(path))
      return reworded(cause, (why) => `${where}: ${why}`);
    return reworded(
      cause,
      (why) => `${where}: ${why}, so the share is probably not mounted`,
      `The host that runs the VM writes the backup. Check that ${self} has mounted the share.`,
    );
  }

  async #write(capture: VmCapture, task: TaskControl): Promise<WrittenBackup> {
    const { cluster, clusterId, random, views } = this.#context;
    const { vm, spec: definition, takenAt: createdAt, consistency } = capture;
    if (this.#reason !== null) throw this.#reason;
    assertRestorable(capture);
    const header = {
      id: newBackupId(createdAt, random.id()),
      vm,
      vmName: definition.name,
      cluster,
      clusterId,
      ...placeOf(this.#context, views.find(vm)),
      createdAt,
      consistency,
      schedule: this.#order.schedule,
    };
    const backupSchedules = schedulesToSave(this.#context, vm);
    const backupJobs = jobsToSave(this.#context, views.find(vm));
    const hasOwnName = ownershipOf(this.#context, vm)?.ownName === definition.name;
    const source = {
      header,
      definition: { ...definition, backupSchedules, backupJobs, ...(hasOwnName && { hasOwnName }) },
      disks: capture.disks.map(sourceOf),
      skipUnreadable: this.#order.skipUnreadable === true,
      isFrequent: this.#order.isFrequent === true,
    };
    const onProgress: OnProgress = (done) =>
      task.control.reportBytes(done.doneBytes, done.totalBytes);
    const repositories = requireRepositories(this.#context);
    this.#writing = repositories.write(this.#address, source, onProgress, () => capture.verify());
    void capture.broken.then((reason) => this.#abort(reason));
    return this.#writing.done;
  }
}

/** A backup without a hard disk cannot be restored, and would still displace those that can. */
function assertRestorable({ spec, disks }: VmCapture): void {
  const { excludedDisks = [] } = absentDisksIn(spec, disks);
  const hasDisk = hardDisks(spec.disks).some(({ name }) => disks.some((it) => it.name === name));
  if (hasDisk || excludedDisks.length === 0) return;
  const text = `VM ${spec.name} has no disk to back up besides ${excludedDisks.join(', ')}, ${excludedClause}`;
  throw new HoldfastError('conflict', text, {
    hint: `Include one with \`holdfast disk set ${spec.name}/${excludedDisks[0]} --backup yes\`, or take the VM out of its backup jobs.`,
  });
}

/** Only of hard disks: a running guest's CD-ROMs and firmware state are always read. */
function fullReadsOf(
  { spec, disks }: VmCapture,
  backup: Backup,
  before: RepositoryStatus | null,
): FullRead[] {
  return hardDisks(spec.disks).flatMap(({ name: disk }): FullRead[] => {
    const captured = disks.find(({ name }) => name === disk);
    if (captured === undefined || (captured.changes !== null && backup.incremental)) return [];
    if (captured.changes !== null || before?.hadBackup) return [{ disk, reason: 'parent-gone' }];
    return [{ disk, reason: before?.newest ? (captured.whyUnknown ?? 'untracked') : 'first' }];
  });
}

export function sourceOf({
  name,
  sizeBytes,
  socket,
  exportName,
  changes,
  preservedSocket,
}: CapturedDisk): SourceDisk {
  const disk = { name, sizeBytes, socketPath: socket, exportName };
  if (changes === null) return disk;
  const bitmap = changes.context.replace('qemu:dirty-bitmap:', '');
  const preserved = preservedSocket === undefined ? {} : { preservedSocketPath: preservedSocket };
  return { ...disk, ...preserved, changes: { bitmap, parent: changes.since } };
}
