// The server side of the salvage protocol.

import { asHoldfastError, HoldfastError } from '../../model/errors.ts';
import type { ComponentId } from '../../model/ids.ts';
import type { Peer } from '../../peer/peer.ts';
import { typedPeer } from '../../peer/typed-peer.ts';
import { releaseBuffer } from '../../ports/buffers.ts';
import { DiskError, type LocalDisk } from '../../ports/disk.ts';
import { componentError } from '../component/errors.ts';
import type { DevicePool } from '../devices/pool.ts';
import { type Examinations, withReader } from './component-reader.ts';
import type { SalvageMessages, SalvageSource } from './messages.ts';
import { serveUncheckedReads } from './unchecked-reads.ts';

export function serveSalvage(
  untyped: Peer,
  pool: DevicePool,
  foundOn: (component: ComponentId) => LocalDisk | null,
): void {
  const peer = typedPeer<SalvageMessages>(untyped);
  const known: Examinations = new Map();
  const knownFound = new WeakMap<LocalDisk, Examinations>();

  function knownOn(folder: LocalDisk): Examinations {
    const examinations: Examinations = knownFound.get(folder) ?? new Map();
    knownFound.set(folder, examinations);
    return examinations;
  }

  /** A host whose journal is damaged may still have intact components on its main device, so the device's problem is no
   * reason to refuse. */
  async function using<T>(
    { component: id, isFound }: SalvageSource,
    use: Parameters<typeof withReader<T>>[2],
  ): Promise<T> {
    try {
      const found = isFound ? foundOn(id) : null;
      if (found !== null) return await withReader(found, id, use, knownOn(found));
      return await withReader(pool.holding(id).disk, id, use, known);
    } catch (error) {
      const isMissing = error instanceof DiskError && error.kind === 'missing';
      if (!isMissing) throw componentError(error, `component ${id} on ${peer.self}`);
      throw new HoldfastError('unknown-object', `no working device of ${peer.self} has it`);
    }
  }

  peer.serve('salvage.inspect', (source) => using(source, (reader) => reader.facts()));
  peer.on('salvage.read', (_from, { offset, end, isFlushed, ...source }, _payload, reply) => {
    using(source, (reader) => reader.piece(offset, end, isFlushed)).then(
      ({ bytes, ...piece }) => {
        reply.ok(piece, bytes);
        releaseBuffer(bytes);
      },
      (error: unknown) => reply.fail(asHoldfastError(error)),
    );
  });
  serveUncheckedReads(
    peer,
    async ({ component, isFound }) =>
      (isFound && foundOn(component)) || pool.holding(component).disk,
  );
}
