// Serves a simulated chain of layers, read-only, from a process that ends with the daemon.

import { HoldfastError } from '../../../model/errors.ts';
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

/** Only `usedBlocks` can hold data. Reads are whole blocks. */
export async function serveChain(
  streams: LocalStreams,
  daemon: Process,
  usedBlocks: readonly number[],
  request: ChainExportRequest,
): Promise<ChainExport> {
  if (!request.readOnly) throw new HoldfastError('bad-request', 'A chain is served read-only');
  const links: Link[] = [];
  let sizeBytes = 0;
  for (const { name, socket } of request.chain) {
    const connection = await connectOnce(streams, socket, name, daemon);
    sizeBytes = connection.sizeBytes - (links.length === 0 ? 0 : blockBytes);
    links.push({ name, client: readerOf(connection) });
  }
  const chain = new Chain(links, () => {});
  const within = (offset: number, length: number) =>
    usedBlocks.map((block) => block * blockBytes - offset).filter((at) => at >= 0 && at < length);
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
  });
  let onEnded: (reason: HoldfastError) => void;
  return {
    ended: new Promise((resolve) => (onEnded = resolve)),
    flush: async () => {},
    async close() {
      chain.close();
      await server.close();
      onEnded(new HoldfastError('stopped', 'The export was closed'));
    },
  };
}

function readerOf(connection: Connection): DiskClient {
  return {
    read: (offset, length, done) =>
      void connection.read(offset, length).then(
        (data) => done(data, 0),
        () => done(new Uint8Array(0), ioError),
      ),
    write: (_offset, _data, _fua, done) => done(ioError),
    flush: (done) => done(0),
    isMissed: () => false,
    close: () => connection.close(),
  };
}
