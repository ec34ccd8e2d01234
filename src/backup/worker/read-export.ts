// A read-only NBD export of the worker.

import { HoldfastError } from '../../model/errors.ts';
import { createStreams } from '../../platform/net/streams.ts';
import type { NbdDisk } from '../../ports/backup-repositories.ts';
import type { Log } from '../../ports/log.ts';
import { type NbdServer, serveNbd } from '../../storage/export/nbd/server.ts';

const log: Log = { debug() {}, info() {}, warn() {}, error() {}, child: () => log };

/** `read` fills `target`. If it has not, the client gets an I/O error. */
export function serveReads(
  { socketPath: path, exportName, sizeBytes }: Omit<NbdDisk, 'name'>,
  read: (offset: number, target: Buffer, done: (isFilled: boolean) => void) => void,
  zeroBytes = async (_offset: number, _length: number): Promise<number> => 0,
): Promise<NbdServer> {
  const refusal = new HoldfastError('disk-error', 'The backup refuses this request');
  return serveNbd({
    ...{ streams: createStreams(), path, exportName, readOnly: true, log },
    device: {
      sizeBytes,
      canUnmap: false,
      read(offset, length, done) {
        const bytes = Buffer.alloc(length);
        read(offset, bytes, (isFilled) => done(isFilled ? null : refusal, bytes));
      },
      emptyBytes: (offset, length, done) =>
        void zeroBytes(offset, length).then(done, () => done(0)),
      write: (_offset, _bytes, _fua, done) => done(refusal),
      zero: (_offset, _length, _options, done) => done(refusal),
      settled: (then) => then(),
      flush: (done) => done(null),
    },
  });
}
