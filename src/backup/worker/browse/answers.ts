// Answers the daemon's requests for a listing or a download.

import {
  type DownloadRequest,
  type FileDownload,
  type FileEntry,
  type FileList,
  type FileListRequest,
  filesPerPage,
} from '../../../model/backup/files.ts';
import { HoldfastError } from '../../../model/errors.ts';
import { archiveOf, begun } from './archive.ts';
import type { GuestFiles, Path } from './guest-files.ts';
import { pathText, rawOf, splitPath, textOf } from './names.ts';

/** For anything but a folder, the list has only that entry. */
export async function listFiles(files: GuestFiles, request: FileListRequest): Promise<FileList> {
  const path = splitPath(request.path);
  if (path.length === 0) return { folder: '/', entries: files.fileSystems, next: null };
  const { kind } = await files.status(path, { follow: true }).catch(() => files.status(path));
  if (kind !== 'folder') {
    return {
      folder: pathText(path.slice(0, -1)),
      entries: [await entryOf(files, path)],
      next: null,
    };
  }
  const after = rawOf(request.after ?? '');
  const names = (await files.names(path)).filter((name) => name > after);
  const entries: FileEntry[] = [];
  for (const name of names.slice(0, filesPerPage)) {
    const unreadable: FileEntry = { name: textOf(name), kind: 'unreadable' };
    entries.push(await entryOf(files, [...path, name]).catch(() => unreadable));
  }
  const next = names.length > filesPerPage ? (entries.at(-1)?.name ?? null) : null;
  return { folder: pathText(path), entries, next };
}

async function entryOf(files: GuestFiles, path: Path): Promise<FileEntry> {
  const { kind, sizeBytes, modifiedAt } = await files.status(path);
  const entry = { name: textOf(path.at(-1) ?? ''), kind, modifiedAt };
  if (kind === 'symlink') return { ...entry, target: textOf(await files.target(path)) };
  return kind === 'file' ? { ...entry, sizeBytes } : entry;
}

export async function download(
  files: GuestFiles,
  request: DownloadRequest,
): Promise<Omit<FileDownload, 'close'>> {
  const path = splitPath(request.path);
  const name = textOf(path.at(-1) ?? '');
  const status = await files.status(path, { follow: true });
  const { kind, sizeBytes } = status;
  if (kind !== 'file' && kind !== 'folder') {
    throw new HoldfastError(
      'bad-request',
      `${pathText(path)} is a device, pipe or socket, and has no content`,
    );
  }
  if (kind === 'file' && !request.isArchive) {
    return { name, sizeBytes, content: await begun(files.content(path, sizeBytes)) };
  }
  return {
    name: `${name}.tar`,
    sizeBytes: null,
    content: await begun(archiveOf(files, path, status)),
  };
}
