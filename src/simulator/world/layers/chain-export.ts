// Serves a simulated chain of layers from a process that ends with the daemon.

import { HoldfastError } from '../../../model/errors.ts';
import { diskOffsetAt } from '../../../model/storage/overlay-layout.ts';
import type { ChainExport, ChainExportRequest } from '../../../ports/hypervisor/disk-layers.ts';
import type { Log } from '../../../ports/log.ts';
import { createLocalNbd } from '../../../storage/export/local-nbd.ts';
import { type Connection, connectOnce, readBlock } from '../copies/connection.ts';
import type { DiskClient } from '../disk/shared-disk.ts';
import { blockBytes } from '../guest/disk-truth.ts';
import type { Process } from '../process.ts';
import type { LocalStreams } from '../streams.ts';
import { Chain, type Link } from './chain.ts';

const ioError = 5;
const silent: Log = { debug() {}, info() {}, warn() {}, error() {}, child: () => silent };

/** Only `usedBlocks` can hold data. Requests are whole blocks. */
export async function serveChain(
  streams: LocalStreams,
  daemon: Process,
  usedBlocks: () => readonly number[],
  request: ChainExportRequest,
): Promise<ChainExport> {
  const links: Link[] = [];
  let sizeBytes = 0;
  for (const { name, socket } of request.chain) {
    const connection = await connectOnce(streams, socket, name, daemon);
    sizeBytes = links.length === 0 ? connection.sizeBytes : diskOffsetAt(connection.sizeBytes);
    links.push({ name, client: clientOf(connection) });
  }
  const chain = new Chain(links, () => {});
  const flush = () => answered((done) => chain.flush(done));
  const within = (offset: number, length: number) =>
    usedBlocks()
      .map((block) => block * blockBytes - offset)
      .filter((at) => at >= 0 && at < length);
  const server = await createLocalNbd(streams.attach(daemon), silent).serve(request, {
    sizeBytes,
    async read(offset, length) {
      const bytes = new Uint8Array(length);
      for (const at of within(offset, length)) {
        bytes.set(await readBlock(chain, (offset + at) / blockBytes), at);
      }
      return bytes;
    },
    zeroBytes: async (offset, length) => Math.min(length, ...within(offset, length)),
    ...(!request.readOnly && {
      flush,
      write: (offset, length, bytes) =>
        answered((done) => chain.write(offset, bytes ?? new Uint8Array(length), false, done)),
    }),
  });
  const ended = Promise.withResolvers<HoldfastError>();
  return {
    ended: ended.promise,
    flush,
    async close() {
      chain.close();
      await server.close();
      ended.resolve(new HoldfastError('stopped', 'The export was closed'));
    },
  };
}

function answered(request: (done: (error: number) => void) => void): Promise<void> {
  return new Promise((resolve, reject) =>
    request((error) =>
      error === 0 ? resolve() : reject(new HoldfastError('disk-error', 'a write has failed')),
    ),
  );
}

function clientOf(connection: Connection): DiskClient {
  const answer = (request: Promise<unknown>, done: (error: number) => void) =>
    void request.then(
      () => done(0),
      () => done(ioError),
    );
  return {
    read: (offset, length, done) =>
      void connection.read(offset, length).then(
        (data) => done(data, 0),
        () => done(new Uint8Array(0), ioError),
      ),
    write: (offset, data, _fua, done) => answer(connection.write(offset, data), done),
    flush: (done) => answer(connection.flush(), done),
    isMissed: () => false,
    close: () => connection.close(),
  };
}
