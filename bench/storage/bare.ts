// The bare pipeline: the least that a Node program must do for a mirrored write, as the limit to compare with. The
// writer receives NBD writes into pooled buffers, computes a CRC-32 per 4 KiB, writes them to a file, and sends them over
// TLS 1.3 to the replica, which does the same. There are no locks, bitmaps, leases or error handling.
//
//   node bare.ts writer|replica FOLDER SIZE_BYTES        (FOLDER has key.pem and cert.pem)

import { fdatasync, openSync, readFileSync, write, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer, Socket } from 'node:net';
import path from 'node:path';
import tls from 'node:tls';
import { crc32 } from 'node:zlib';

const [role, folder = '', sizeBytes] = process.argv.slice(2);
const at = (name: string) => path.join(folder, name);
const file = openSync(at(`${role}.img`), 'w');
const sums = new Uint32Array(Number(sizeBytes) / 4096);
const headBytes = 28;
const maxDataBytes = 2 ** 20;
const free: Buffer[] = [];

/** Returns the `onread` option that receives each request, header and data, into one buffer. */
function requests(onRequest: (request: Buffer, length: number) => void) {
  const take = () => free.pop() ?? Buffer.allocUnsafeSlow(headBytes + maxDataBytes);
  let buffer = take();
  let filled = 0;
  const wanted = () => headBytes + (filled < headBytes ? 0 : buffer.readUInt32BE(24));
  return {
    buffer: () => buffer.subarray(filled, wanted()),
    callback(count: number) {
      filled += count;
      if (filled < wanted()) return true;
      onRequest(buffer, filled - headBytes);
      buffer = take();
      filled = 0;
      return true;
    },
  };
}

/** A request without data is a flush. */
function store(request: Buffer, length: number, done: () => void) {
  if (length === 0) return fdatasync(file, done);
  const offset = Number(request.readBigUInt64BE(16));
  for (let from = 0; from < length; from += 4096) {
    const block = request.subarray(headBytes + from, headBytes + from + 4096);
    sums[(offset + from) / 4096] = crc32(block);
  }
  write(file, request, headBytes, length, offset, done);
}

function runReplica() {
  const options = {
    host: '127.0.0.1',
    port: Number(readFileSync(at('port'), 'utf8')),
    ca: readFileSync(at('cert.pem')),
    servername: 'bare',
    onread: requests((request, length) =>
      store(request, length, () => {
        socket.write(Buffer.from([request.readUInt8(15)])); // the last byte of the cookie
        free.push(request);
      }),
    ),
  };
  const socket: Socket = tls.connect(options).setNoDelay(true);
}

/** Serves one client, which begins with requests: there is no handshake. */
function serve(replica: Socket, accepted: Socket) {
  const landings = new Map<number, () => void>();
  // One write at a time: Node would copy several into one.
  const unsent: Buffer[] = [];
  const send = (): boolean =>
    replica.write(unsent[0] as Buffer, () => {
      unsent.shift();
      if (unsent.length > 0) send();
    });
  const onread = requests((request, length) => {
    let missing = 2;
    const landed = () => {
      missing -= 1;
      if (missing > 0) return;
      const reply = Buffer.alloc(16);
      reply.writeUInt32BE(0x67446698);
      request.copy(reply, 8, 8, 16);
      client.write(reply);
      free.push(request);
    };
    landings.set(request.readUInt8(15), landed);
    store(request, length, landed);
    if (unsent.push(request.subarray(0, headBytes + length)) === 1) send();
  });
  const options = { handle: Reflect.get(accepted, '_handle'), onread };
  const client = new Socket(options);
  replica.on('data', (cookies: Buffer) => cookies.forEach((cookie) => landings.get(cookie)?.()));
}

function runWriter() {
  const credentials = { key: readFileSync(at('key.pem')), cert: readFileSync(at('cert.pem')) };
  const server = tls.createServer({ ...credentials, minVersion: 'TLSv1.3' }, (replica) => {
    replica.setNoDelay(true);
    createServer({ pauseOnConnect: true }, (client) => serve(replica, client)).listen(at('sock'));
  });
  server.listen(0, '127.0.0.1', () =>
    writeFileSync(at('port'), String((server.address() as AddressInfo).port)),
  );
}

if (role === 'writer') runWriter();
else runReplica();
