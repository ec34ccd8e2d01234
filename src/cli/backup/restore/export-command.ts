// `holdfast backup export`: a backup as an OVA, or one of its disks as an image file. The command runs the backup worker itself, so it needs
// neither a cluster nor a daemon.

import { resolve } from 'node:path';
import type { Command } from '@commander-js/extra-typings';
import { createBackupRepositories } from '../../../backup/repositories.ts';
import {
  type Backup,
  type BackupDisk,
  backupIdPattern,
  type RepositoryAccess,
} from '../../../model/backup/backup.ts';
import { newestBackupOf } from '../../../model/backup/lineage.ts';
import type { Losses } from '../../../model/backup/losses.ts';
import { HoldfastError, isError } from '../../../model/errors.ts';
import { diskNames } from '../../../model/storage/disk-list.ts';
import {
  formatFor,
  formatOption,
  type ImageFile,
  writeImageFile,
} from '../../images/image-file.ts';
import { saveOva } from '../../images/ova-file.ts';
import { progressBar } from '../../images/progress.ts';
import { withServedImage } from '../../images/served-image.ts';
import { UsageError } from '../../shell/failure.ts';
import { interruption } from '../../shell/process/signals.ts';
import type { Session } from '../../shell/session.ts';
import { directAccess, withS3Options } from '../named/access-options.ts';
import { lossReport } from './restore-text.ts';

interface Export extends ImageFile {
  readonly at: RepositoryAccess;
  readonly backup: string;
  readonly disk: string | undefined;
  readonly salvage: boolean;
}

export function addExportCommand(group: Command, session: Session): void {
  withS3Options(group.command('export'))
    .description(
      'Write a backup to an OVA, or one of its disks to an image file, without a cluster',
    )
    .argument('<backup>', 'id of the backup, or the name of a VM for its newest one')
    .argument('<file>', 'the OVA or the image to write')
    .requiredOption('--from <repository>', 'a directory on this machine, or s3://BUCKET/PREFIX')
    .option('--key-file <file>', 'the key of an encrypted repository: a file on this machine')
    .option('--disk <disk>', 'which disk, such as disk1 or efivars (default: the only hard disk)')
    .addOption(formatOption())
    .option(
      '--salvage',
      'write zeros for what is damaged or what the backup lacks, and list those ranges',
    )
    .option('--force', 'replace the file if it exists')
    .examples(
      'holdfast backup export web web.qcow2 --from /mnt/backup',
      'holdfast backup export web web.ova --from /mnt/backup',
      'holdfast backup export 20270131-020000-5f3a9c1e data.raw --disk disk1 --from /mnt/backup',
    )
    .action(async (backup, target, options) => {
      const file = resolve(target);
      const { disk, salvage = false, force: overwrite = false } = options;
      const isOva = /\.ova$/i.test(file);
      if (isOva && (disk ?? options.format ?? options.salvage) !== undefined)
        throw new UsageError(
          '--disk, --format and --salvage are for an image, and not for an OVA.',
        );
      const format = isOva ? null : formatFor(file, options.format);
      const at = await directAccess(session.io, options.from, options);
      if (format === null) return exportOva(session, { at, backup, file, overwrite });
      const result = await exportDisk(session, {
        at,
        backup,
        disk,
        salvage,
        file,
        format,
        overwrite,
      });
      const text = `Exported ${result.disk} of backup ${result.backup} to ${file} (${format}).\n`;
      session.print(result, () => text + lossReport(result.lost));
    });
}

async function findBackup(session: Session, { at, backup: wanted }: Pick<Export, 'at' | 'backup'>) {
  const repositories = createBackupRepositories({ onStderr: (text) => session.io.err(text) });
  const backup = new RegExp(backupIdPattern).test(wanted)
    ? (await repositories.read(at, wanted)).backup
    : newestOf(session, (await repositories.list(at)).backups, wanted);
  return { repositories, backup };
}

async function exportOva(session: Session, request: Omit<Export, 'disk' | 'format' | 'salvage'>) {
  const { repositories, backup } = await findBackup(session, request);
  const { ovaParts } = await import('../../../export/ova/archive.ts');
  const { withBackupSource } = await import('../../../export/ova/backup-source.ts');
  await saveOva(session, { ...request, what: `backup ${backup.id}` }, (_signal, write) =>
    withBackupSource(repositories, request.at, backup.id, (source) =>
      write(ovaParts(source, false)),
    ),
  );
}

async function exportDisk(session: Session, request: Export) {
  const { at, file, format, salvage } = request;
  const { repositories, backup } = await findBackup(session, request);
  const disk = diskOf(backup, request.disk);
  using stop = interruption('The export', `${file} was not written.`);
  const { signal } = stop;
  function fill(socketPath: string): Promise<Losses | null> {
    signal.throwIfAborted();
    const bar = progressBar(session, `exporting ${disk.name}`);
    const targets = [{ ...disk, socketPath, exportName: '' }];
    const job = repositories.restore(
      at,
      backup.id,
      targets,
      ({ doneBytes }) => bar.update(doneBytes / disk.sizeBytes),
      { salvage },
    );
    signal.addEventListener('abort', () => job.cancel(), { once: true });
    return job.done.finally(bar.end);
  }
  try {
    const { sizeBytes } = disk;
    const lost = await writeImageFile(request, (partial) =>
      withServedImage(partial, format, sizeBytes, fill),
    );
    return { backup: backup.id, disk: disk.name, file, format, sizeBytes, ...(lost && { lost }) };
  } catch (error) {
    signal.throwIfAborted();
    if (!isError(error, 'disk-full')) throw error;
    throw new HoldfastError('disk-full', `There is no space left for ${file}`, {
      hint: 'Free space there, and retry.',
    });
  }
}

function newestOf({ io }: Session, backups: readonly Backup[], vm: string): Backup {
  try {
    const { backup, problem } = newestBackupOf(backups, vm, Date.now());
    if (problem !== null) io.err(`warning: ${problem}. Exporting ${backup.id}.\n`);
    return backup;
  } catch (error) {
    throw isError(error, 'bad-request') ? new UsageError(`${error.message}.`, error.hint) : error;
  }
}

function diskOf({ id, disks }: Backup, wanted: string | undefined): BackupDisk {
  const names = wanted === undefined ? diskNames : [wanted];
  const [found, ...others] = disks.filter(({ name }) => names.includes(name));
  if (found !== undefined && others.length === 0) return found;
  const text = `Backup ${id} has ${disks.map(({ name }) => name).join(', ')}.`;
  throw new UsageError(text, 'Choose one with --disk.');
}
