// `holdfast backup files list` and `get`: single files and folders from a backup.

import { mkdir } from 'node:fs/promises';
import { resolve } from 'node:path';
import type { Command } from '@commander-js/extra-typings';
import { clusterTime } from '../../api/client/cluster-time.ts';
import { type ApiRequest, download, requestOf } from '../../api/client/download.ts';
import { backupIdPattern } from '../../model/backup/backup.ts';
import type { FileList } from '../../model/backup/files.ts';
import { newestBackupOf } from '../../model/backup/lineage.ts';
import { HoldfastError } from '../../model/errors.ts';
import { roundSize } from '../../model/quantities.ts';
import type { FileEntryReply } from '../../schema/backup/files.ts';
import { sizeCell } from '../shell/cells.ts';
import type { Io } from '../shell/io.ts';
import { interruption } from '../shell/process/signals.ts';
import type { Session } from '../shell/session.ts';
import { columns, tableOf } from '../shell/tables.ts';
import { inline } from '../shell/terminal.ts';
import { counted, timeText } from '../shell/texts.ts';
import { repositoryCommand, repositoryKeys } from './repository-options.ts';

const example = '20270131-020000-5f3a9c1e';
const backupHelp = 'id of the backup, or the name of a VM for its newest one';

export function addFileCommands(parent: Command, session: Session): void {
  const group = parent
    .command('files')
    .description('List and get single files and folders from a backup')
    .examples(`holdfast backup files list ${example} --from /mnt/backup`);
  addList(group, session);
  addGet(group, session);
}

function addList(group: Command, session: Session): void {
  repositoryCommand(group, 'list')
    .description('List the file systems of a backup, or a folder in one')
    .argument('<backup>', backupHelp)
    .argument('[guest-path]', 'a file system and a path in it, such as /disk0p1/etc')
    .examples(
      'holdfast backup files list web --from /mnt/backup',
      `holdfast backup files list ${example} /disk0p1/etc --from /mnt/backup`,
    )
    .action(async (given, path, { from, keyFile }) => {
      const at = await repositoryKeys(session, from, keyFile);
      const backup = await backupMeant(session, at, given);
      const page = (after?: string): Promise<FileList> =>
        session.call('GET /v1/backups/:backup/files', { backup, query: { ...at, path, after } });
      let list = await session.during('Reading the backup', page());
      const entries = [...list.entries];
      while (list.next !== null) {
        list = await page(list.next);
        entries.push(...list.entries);
      }
      session.print(entries, () =>
        (list.folder === '/' ? fileSystemTable : fileTable)(session.io, entries),
      );
    });
}

/** It is chosen once, so that all pages of a list come from one backup. */
async function backupMeant(
  session: Session,
  query: Awaited<ReturnType<typeof repositoryKeys>>,
  given: string,
): Promise<string> {
  if (new RegExp(backupIdPattern).test(given)) return given;
  const { backups } = await session.call('GET /v1/backups', { query });
  const { backup, problem } = newestBackupOf(backups, given, clusterTime());
  if (problem !== null) session.io.err(`warning: ${inline(problem)}.\n`);
  session.tell(`Reading backup ${backup.id} of VM ${inline(backup.vmName)}.`);
  return backup.id;
}

function fileSystemTable(io: Io, entries: readonly FileEntryReply[]): string {
  if (entries.length === 0) return 'Found no file system. Encrypted ones cannot be read.\n';
  return tableOf(io, entries, ({ name, format = '-', sizeBytes = 0, label }) => ({
    PATH: `/${name}`,
    TYPE: format,
    SIZE: sizeCell(sizeBytes),
    LABEL: label || '-',
  }));
}

function fileTable(io: Io, entries: readonly FileEntryReply[]): string {
  if (entries.length === 0) return 'The folder is empty.\n';
  const rows = entries.map(({ name, kind, sizeBytes, modifiedAt, target }) => [
    kind,
    sizeCell(sizeBytes),
    modifiedAt === undefined ? '-' : timeText(modifiedAt),
    target === undefined ? name : `${name} -> ${target}`,
  ]);
  return columns(io, ['KIND', 'SIZE', 'MODIFIED', 'NAME'], rows);
}

function addGet(group: Command, session: Session): void {
  repositoryCommand(group, 'get')
    .description('Copy a file or folder from a backup to this machine')
    .argument('<backup>', backupHelp)
    .argument('<guest-path>', 'a file system and a path in it, such as /disk0p1/etc/fstab')
    .argument('[dir]', 'the folder to put it in (default: the current one)')
    .option('--outside-links', 'also create the symbolic links that lead out of the copy')
    .note(
      'It replaces nothing. The copies belong to you. Devices, pipes, sockets, setuid bits and symbolic links that lead out of the copy are left out.',
    )
    .examples(`holdfast backup files get ${example} /disk0p1/etc/nginx restored --from /mnt/backup`)
    .action(async (given, path, dir = '.', { from, keyFile, outsideLinks }) => {
      const at = await repositoryKeys(session, from, keyFile);
      const backup = await backupMeant(session, at, given);
      const query = { ...at, path, format: 'tar' } as const;
      const request = requestOf('GET /v1/backups/:backup/files/content', { backup, query });
      await copy(session, request, resolve(dir), outsideLinks === true);
    });
}

async function copy(
  session: Session,
  request: ApiRequest,
  target: string,
  keepsAllLinks: boolean,
): Promise<void> {
  const { Unpacker } = await import('./unpack.ts');
  const socket = await (await session.client()).answeringSocket();
  const unpacker = new Unpacker(target, keepsAllLinks);
  const amount = (): string => `${counted(unpacker.files, 'file')} (${roundSize(unpacker.bytes)})`;
  const signals = interruption('The copy', 'The files that are complete stay.');
  try {
    const archive = await session.during(
      'Reading the backup',
      download(socket, request, signals.signal),
    );
    await mkdir(target, { recursive: true });
    await session.during('Copying', unpacker.unpack(archive), amount);
  } catch (error) {
    if (unpacker.files > 0) session.tell(`Copied only ${counted(unpacker.files, 'file')}.`);
    signals.signal.throwIfAborted();
    throw explained(error as NodeJS.ErrnoException, target);
  } finally {
    signals.abort(new Error('The copy has ended'));
    signals.release();
  }
  const { files, bytes, top, outsideLinks } = unpacker;
  const path = resolve(target, top ?? '');
  const leftOut = outsideLinks.map((link) => `  ${inline(`${link.name} -> ${link.target}`)}\n`);
  const remark = 'These links lead out of the copy, and are created only with --outside-links:\n';
  session.print(
    { path, files, bytes, ...(leftOut.length > 0 && { outsideLinks }) },
    () =>
      `Copied ${amount()} to ${inline(path)}.\n${leftOut.length > 0 ? remark + leftOut.join('') : ''}`,
  );
}

function explained(error: NodeJS.ErrnoException, target: string): Error {
  if (error.syscall === undefined) return error;
  const text =
    error.code === 'EEXIST'
      ? `${error.path} exists already`
      : `Cannot write to ${target}: ${error.message}`;
  return new HoldfastError('path-unusable', inline(text), { hint: 'Give another folder.' });
}
