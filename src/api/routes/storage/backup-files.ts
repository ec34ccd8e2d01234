// Routes for the files in a backup.

import {
  DownloadQuerySchema,
  FileListQuerySchema,
  FileListSchema,
} from '../../../schema/backup/files.ts';
import type { RouteTable } from '../route.ts';

export const backupFileRoutes = {
  'GET /v1/backups/:backup/files': {
    role: 'admin',
    members: 'checked',
    summary: 'List the file systems of a backup, or a folder in one.',
    details: 'The first request for a backup waits while the host boots a small VM to read it.',
    operationId: 'listBackupFiles',
    query: FileListQuerySchema,
    reply: FileListSchema,
    isSlow: true,
  },
  'GET /v1/backups/:backup/files/content': {
    role: 'admin',
    members: 'checked',
    summary: 'Download a file from a backup, or a folder as a tar archive.',
    details:
      'If something cannot be read, the reply breaks off. With `TE: trailers`, an archive ends instead with the trailer `Holdfast-Error`: the error as JSON in base64.',
    operationId: 'downloadBackupFile',
    query: DownloadQuerySchema,
    reply: '`application/octet-stream`',
    isSlow: true,
    audit: 'download',
  },
} satisfies RouteTable;
