// Handlers for the files in a backup.

import { pipeline } from 'node:stream/promises';
import type { Manager } from '../../../manager/api.ts';
import { errorTrailer } from '../../../schema/protocol.ts';
import type { backupFileRoutes } from '../../routes/storage/backup-files.ts';
import { beginDownload } from '../conventions/downloads.ts';
import { errorReply } from '../error-replies.ts';
import type { Handlers } from '../handlers.ts';

export function backupFileHandlers(manager: Manager): Handlers<typeof backupFileRoutes> {
  return {
    'GET /v1/backups/:backup/files': ({ params, query }) => {
      const { path = '/', after = '' } = query;
      return manager.repository.listFiles(query, params.backup, { path, after });
    },
    'GET /v1/backups/:backup/files/content': async ({ params, query, headers, method }, reply) => {
      const wanted = { path: query.path, isArchive: query.format === 'tar' };
      const file = await manager.repository.download(query, params.backup, wanted);
      if (reply.hijack().raw.destroyed) return file.close();
      const raw = beginDownload(reply, file.name, file.sizeBytes).once('close', () => file.close());
      try {
        if (method !== 'HEAD') await pipeline(file.content, raw, { end: false });
      } catch (error) {
        if (headers['te'] !== 'trailers' || !raw.chunkedEncoding) return void raw.destroy();
        const body = Buffer.from(JSON.stringify(errorReply(error).body));
        raw.addTrailers({ [errorTrailer]: body.toString('base64') });
      }
      raw.end();
    },
  };
}
