// Schemas of the files in a backup.

import { Type } from 'typebox';
import { fileKinds, filesPerPage } from '../../model/backup/files.ts';
import { closed, field, type Infer, optional, text, textOrNull, textUpTo } from '../common.ts';
import { repositoryKeys } from './backups.ts';

const GuestPath = textUpTo(8192, 'a path such as /disk0p1/etc');

export const FileListQuerySchema = closed({
  ...repositoryKeys,
  path: optional(
    GuestPath,
    'A folder or file. Its first part names the file system.',
    '`/`, which lists the file systems',
  ),
  after: optional(
    Type.String({ maxLength: 4096, description: 'a name' }),
    'The `next` of the previous page.',
  ),
});

export const DownloadQuerySchema = closed({
  ...repositoryKeys,
  path: field(GuestPath, 'A folder or file. Its first part names the file system.'),
  format: optional(
    Type.Enum(['tar'], { description: 'tar' }),
    'Send a single file as an archive too.',
  ),
});

const FileEntrySchema = closed({
  name: text(
    'Its name. A backslash, and each byte that is not printable UTF-8, is written as `\\xNN`, as in paths.',
  ),
  kind: field(Type.Enum([...fileKinds]), '`special` is a device, pipe or socket.'),
  sizeBytes: optional(Type.Integer(), 'The size of a file or file system.'),
  modifiedAt: optional(Type.Number(), 'Its last change, in milliseconds since 1970.'),
  target: optional(Type.String(), 'Where a symbolic link points.'),
  format: optional(Type.String(), 'The type of a file system, such as `ext4`.'),
  label: optional(Type.String(), 'The label of a file system.'),
});

export const FileListSchema = closed({
  folder: text('The path of the folder that has these entries.'),
  entries: field(Type.Array(FileEntrySchema), `Up to ${filesPerPage}, by name.`),
  next: textOrNull('The `after` of the next page.'),
});

export type FileEntryReply = Infer<typeof FileEntrySchema>;
