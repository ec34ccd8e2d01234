// Writes a part of an image into a disk of an import, for clients that cannot speak NBD, such as browsers. Each request
// is one NBD write on a connection of its own. Finishing the import makes the writes durable.

import { connect } from 'node:net';
import { errorCodes } from 'fastify';
import { HoldfastError } from '../../../model/errors.ts';
import { binaryType } from '../../../schema/protocol.ts';
import type { App } from '../app.ts';

/** The server's greeting, its description of the export, and its reply to the write. */
const [greetingBytes, exportBytes, replyBytes] = [18, 10, 16];

export function parseUploads(app: App): void {
  app.addContentTypeParser(binaryType, { parseAs: 'buffer' }, (request, body, done) => {
    if (request.routeOptions.config.route?.key === 'PUT /v1/imports/:vm/disks/:disk')
      done(null, body);
    else done(new errorCodes.FST_ERR_CTP_INVALID_MEDIA_TYPE(binaryType));
  });
}

/** Fixed newstyle with `NBD_OPT_EXPORT_NAME` (NBD project, doc/proto.md). */
function handshake(name: string): Buffer {
  const head = Buffer.alloc(20);
  head.writeUInt32BE(3, 0); // fixed newstyle, no zeroes
  head.write('IHAVEOPT', 4);
  head.writeUInt32BE(1, 12);
  head.writeUInt32BE(Buffer.byteLength(name), 16);
  return Buffer.concat([head, Buffer.from(name)]);
}

function writeRequest(offset: number, length: number): Buffer {
  const request = Buffer.alloc(28);
  request.writeUInt32BE(0x25609513, 0);
  request.writeUInt16BE(1, 6);
  request.writeBigUInt64BE(BigInt(offset), 16);
  request.writeUInt32BE(length, 24);
  return request;
}

export function writePart(
  path: string,
  disk: string,
  offset: number,
  data: unknown,
): Promise<void> {
  if (!Buffer.isBuffer(data) || data.length === 0) {
    throw new HoldfastError('bad-request', `The body must be bytes, sent as ${binaryType}`);
  }
  const socket = connect(path);
  let input = Buffer.alloc(0);
  return new Promise<void>((resolve, reject) => {
    socket.on('error', () => {});
    socket.on('close', () => reject(new HoldfastError('stopped', 'The import has ended')));
    socket.on('data', (chunk: Buffer) => {
      const before = input.length;
      input = Buffer.concat([input, chunk]);
      const reached = (bytes: number): boolean => before < bytes && input.length >= bytes;
      if (reached(greetingBytes)) socket.write(handshake(disk));
      if (reached(greetingBytes + exportBytes)) {
        const sizeBytes = Number(input.readBigUInt64BE(greetingBytes));
        if (offset + data.length > sizeBytes) {
          const text = `${disk} has ${sizeBytes} bytes, and the part ends at ${offset + data.length}`;
          return reject(new HoldfastError('bad-request', text));
        }
        socket.write(writeRequest(offset, data.length));
        socket.write(data);
      }
      if (!reached(greetingBytes + exportBytes + replyBytes)) return;
      const error = input.readUInt32BE(greetingBytes + exportBytes + 4);
      if (error === 0) resolve();
      else
        reject(new HoldfastError('inaccessible', `A write to ${disk} failed (NBD error ${error})`));
    });
  }).finally(() => socket.destroy());
}
