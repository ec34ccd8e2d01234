// Writes a part of an image into a disk of an import, for clients that cannot speak NBD, such as browsers. Each request
// has an NBD connection of its own. Finishing the import makes the writes durable.

import { finished, type Readable } from 'node:stream';
import { errorCodes, type FastifyRequest } from 'fastify';
import { HoldfastError } from '../../../model/errors.ts';
import { connectNbd } from '../../../platform/net/nbd-socket.ts';
import { releaseBuffer, takeBuffer } from '../../../ports/buffers.ts';
import { binaryType, maxPartBytes } from '../../../schema/protocol.ts';
import type { App } from '../app.ts';

const pieceBytes = 512 * 1024;
const zeros = Buffer.alloc(pieceBytes);

/** A body in pooled buffers. Fresh ones would cause a full garbage collection every few requests. */
export class Part {
  readonly pieces: Uint8Array[] = [];
  length = 0;

  append(chunk: Buffer): void {
    for (let at = 0; at < chunk.length;) {
      const piece = (this.pieces[Math.floor(this.length / pieceBytes)] ??= takeBuffer(pieceBytes));
      const count = chunk.copy(piece, this.length % pieceBytes, at);
      at += count;
      this.length += count;
    }
  }
}

export function parseUploads(app: App): void {
  app.addContentTypeParser(binaryType, async (request: FastifyRequest, body: Readable) => {
    if (request.routeOptions.config.route?.key !== 'PUT /v1/imports/:vm/disks/:disk')
      throw new errorCodes.FST_ERR_CTP_INVALID_MEDIA_TYPE(binaryType);
    const part = new Part();
    return new Promise((resolve, reject) => {
      body.on('data', function take(chunk: Buffer) {
        if (part.length + chunk.length <= maxPartBytes) return part.append(chunk);
        body.off('data', take);
        reject(new errorCodes.FST_ERR_CTP_BODY_TOO_LARGE());
      });
      finished(body, (error) =>
        error ? reject(new HoldfastError('bad-request', 'The body is incomplete')) : resolve(part),
      );
    });
  });
}

export async function writePart(
  path: string,
  disk: string,
  offset: number,
  data: unknown,
): Promise<void> {
  if (!(data instanceof Part) || data.length === 0) {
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
    const writes = data.pieces.map(async (piece, index) => {
      const at = index * pieceBytes;
      const bytes = piece.subarray(0, data.length - at);
      if (zeros.equals(bytes)) await client.writeZeros(offset + at, pieceBytes);
      else await client.write(offset + at, bytes);
      releaseBuffer(piece);
    });
    await Promise.all(writes);
  } finally {
    client.close();
  }
}
