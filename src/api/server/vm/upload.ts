// Writes a part of an image into a disk of an import, for clients that cannot speak NBD, such as browsers. Each request
// is one NBD write on a connection of its own. Finishing the import makes the writes durable.

import { errorCodes } from 'fastify';
import { HoldfastError } from '../../../model/errors.ts';
import { connectNbd } from '../../../platform/net/nbd-socket.ts';
import { binaryType } from '../../../schema/protocol.ts';
import type { App } from '../app.ts';

export function parseUploads(app: App): void {
  app.addContentTypeParser(binaryType, { parseAs: 'buffer' }, (request, body, done) => {
    if (request.routeOptions.config.route?.key === 'PUT /v1/imports/:vm/disks/:disk')
      done(null, body);
    else done(new errorCodes.FST_ERR_CTP_INVALID_MEDIA_TYPE(binaryType));
  });
}

export async function writePart(
  path: string,
  disk: string,
  offset: number,
  data: unknown,
): Promise<void> {
  if (!Buffer.isBuffer(data) || data.length === 0) {
    throw new HoldfastError('bad-request', `The body must be bytes, sent as ${binaryType}`);
  }
  const errorOf = (_what: string, errno: number | null) =>
    errno === null
      ? new HoldfastError('stopped', 'The import has ended')
      : new HoldfastError('inaccessible', `A write to ${disk} failed (NBD error ${errno})`);
  const client = await connectNbd(path, { exportName: disk, errorOf });
  try {
    if (offset + data.length > client.sizeBytes) {
      const text = `${disk} has ${client.sizeBytes} bytes, and the part ends at ${offset + data.length}`;
      throw new HoldfastError('bad-request', text);
    }
    await client.write(offset, data);
  } finally {
    client.close();
  }
}
