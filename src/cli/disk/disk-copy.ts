// The options of `holdfast disk add` that make the new disk a copy of a VM's disk, or of a backup's.

import type { Command } from '@commander-js/extra-typings';
import type { DiskCopySource } from '../../schema/backup/disk-copy.ts';
import type { AddedDisk } from '../../schema/storage/disk.ts';
import { keyFileOption, repositoryHelp, repositoryKeys } from '../backup/repository-options.ts';
import { UsageError } from '../shell/failure.ts';
import type { Session } from '../shell/session.ts';
import { resultOrCancel } from '../tasks/wait-for-task.ts';
import type { DiskSource } from '../values/disk-argument.ts';
import { parseDiskName } from '../values/disk-name.ts';

type CopyOptions = Partial<Record<'copy' | 'snapshot' | 'backup' | 'from' | 'keyFile', string>> & {
  readonly salvage?: true;
};

export function withCopyOptions(command: Command) {
  return command
    .option('--copy <vm/disk>', "copy this VM's disk, also while that VM runs")
    .conflicts('backup', 'from', 'keyFile', 'salvage')
    .option('--snapshot <name>', 'with --copy: copy the disk as this snapshot has it')
    .option('--backup <backup/disk>', 'copy this disk of the backup with this id')
    .option('--from <repository>', `with --backup: ${repositoryHelp}`)
    .addOption(keyFileOption())
    .option('--salvage', 'with --backup: write zeros for what it lacks or what is damaged');
}

export function isCopy({ copy, backup }: CopyOptions): boolean {
  return (copy ?? backup) !== undefined;
}

/** Null: the disk is no copy. */
export async function copySourceOf(
  session: Session,
  { copy, snapshot, backup, from, keyFile, salvage }: CopyOptions,
): Promise<DiskCopySource | null> {
  if (copy !== undefined) {
    return { ...parseDiskName(copy), ...(snapshot !== undefined && { snapshot }) };
  }
  if (snapshot !== undefined) throw new UsageError('--snapshot needs --copy.');
  if (backup === undefined) {
    if ((from ?? keyFile ?? salvage) === undefined) return null;
    const hint = 'To import a file, write from=FILE.';
    throw new UsageError('--from, --key-file and --salvage need --backup.', hint);
  }
  const [, id, disk] = /^([^/]+)\/(.+)$/.exec(backup) ?? [];
  if (id === undefined || disk === undefined) {
    const example = '20270131-020000-5f3a9c1e/disk1';
    throw new UsageError(`Expected BACKUP/DISK, such as ${example}, found "${backup}".`);
  }
  return {
    backup: id,
    disk,
    ...(salvage && { salvage }),
    ...(await repositoryKeys(session, from, keyFile)),
  };
}

export async function addCopy(
  session: Session,
  vm: string,
  { from: _, ...disk }: DiskSource = {},
  copyOf: DiskCopySource,
): Promise<AddedDisk> {
  const begun = await session.call('POST /v1/vms/:vm/disks', { vm, body: { ...disk, copyOf } });
  return resultOrCancel(session, begun);
}
