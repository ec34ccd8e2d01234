// Handlers for the files in a backup.

import { pipeline } from 'node:stream/promises';
import type { Manager } from '../../../manager/api.ts';
import { binaryType, errorTrailer } from '../../../schema/protocol.ts';
import type { backupFileRoutes } from '../../routes/storage/backup-files.ts';
import { errorReply } from '../error-replies.ts';
import type { Handlers } from '../handlers.ts';

/** A client that stops reading must not keep its backup open for ever. */
const stallMs = 600_000;

export function backupFileHandlers(manager: Manager): Handlers<typeof backupFileRoutes> {
  return {
    'GET /v1/backups/:backup/files': ({ params, query }) => {
      const { path = '/', after = '' } = query;
      return manager.repository.listFiles(query, params.backup, { path, after });
    },
    'GET /v1/backups/:backup/files/content': async ({ params, query, headers, method }, reply) => {
      const wanted = { path: query.path, isArchive: query.format === 'tar' };
      const file = await manager.repository.download(query, params.backup, wanted);
      const { raw } = reply.hijack();
      if (raw.destroyed) return file.close();
      raw.once('close', () => file.close()).setTimeout(stallMs, () => raw.destroy());
      // A guest's file must never become a page of this origin.
      raw.writeHead(200, {
        'content-type': binaryType,
        'content-disposition': `attachment; filename*=UTF-8''${percentEncoded(file.name)}`,
        'content-security-policy': "default-src 'none'",
        'x-content-type-options': 'nosniff',
        'cache-control': 'no-store',
        ...(file.sizeBytes !== null && { 'content-length': file.sizeBytes }),
      });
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

/** As RFC 8187 asks. */
function percentEncoded(name: string): string {
  return encodeURIComponent(name).replaceAll(
    /['()*]/g,
    (one) => `%${one.charCodeAt(0).toString(16)}`,
  );
}
