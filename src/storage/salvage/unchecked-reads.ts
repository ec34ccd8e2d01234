// Serves the bytes that a component's data file holds, whatever its checksums and its `.head` file say. The reader verifies
// them against another replica's checksums, or has an operator's consent.

import { HoldfastError } from '../../model/errors.ts';
import { limits } from '../../model/limits.ts';
import { withFile } from '../../model/primitives/with-file.ts';
import type { TypedPeer } from '../../peer/typed-peer.ts';
import type { LocalDisk } from '../../ports/disk.ts';
import { promised } from '../../ports/disk-calls.ts';
import { withBareData } from '../component/bare-data.ts';
import { UnreadableError } from '../component/block-reads.ts';
import { damaged } from '../component/damage.ts';
import { componentError } from '../component/errors.ts';
import { dataPath } from '../component/layout.ts';
import {
  type Blocks,
  layOver,
  openRing,
  type RingMeta,
  readRing,
} from '../component/ring/ring-format.ts';
import { maxPieceBytes, type SalvageMessages, type UncheckedRead } from './messages.ts';

const { blockBytes } = limits;

export function serveUncheckedReads(
  peer: TypedPeer<SalvageMessages>,
  diskOf: (request: UncheckedRead) => Promise<LocalDisk>,
): void {
  peer.on('salvage.unchecked', (_from, request, _payload, reply) => {
    const { component } = request;
    diskOf(request)
      .then((disk) => readUnchecked(disk, request))
      .then(
        ({ bytes, bad }) => reply.ok({ bad }, bytes),
        (error: unknown) =>
          reply.fail(componentError(error, `component ${component} on ${peer.self}`)),
      );
  });
}

/** For each device, the ring that was read last. A reader asks for one piece after the other, and a ring is larger than a piece. */
const lastRings = new WeakMap<LocalDisk, { readonly state: string; readonly blocks: Blocks }>();

async function liveBlocks(disk: LocalDisk, meta: RingMeta): Promise<Blocks> {
  const file = await openRing(disk, meta.component);
  if (file === null) return new Map();
  return withFile(Promise.resolve(file), async () => {
    const modifiedAt = (await file.modifiedAt?.()) ?? null;
    const state = JSON.stringify([meta.component, meta.sizeBytes, meta.ring, modifiedAt]);
    const last = lastRings.get(disk);
    if (modifiedAt !== null && last?.state === state) return last.blocks;
    const { blocks } = await readRing(disk, file, meta);
    lastRings.set(disk, { state, blocks });
    return blocks;
  });
}

export async function readUnchecked(
  disk: LocalDisk,
  { component, offset, end, ...shape }: UncheckedRead,
): Promise<{ readonly bytes: Uint8Array; readonly bad: readonly number[] }> {
  if (end - offset > maxPieceBytes) throw new HoldfastError('bad-request', 'the range is too long');
  const found = await withBareData(
    disk,
    component,
    shape,
    async ({ header, layout, data, reads }) => {
      const bytes = new Uint8Array(end - offset);
      const bad: number[] = [];
      const block = new Uint8Array(blockBytes);
      const isRead = (at: number): Promise<boolean> =>
        promised((done) => reads.read(at, block, done)).then(
          () => true,
          (error: unknown) => (error instanceof UnreadableError ? false : Promise.reject(error)),
        );
      for (let at = offset; at < end; at += blockBytes) {
        const isThere = at < Math.min(layout.sizeBytes, data.sizeBytes) && (await isRead(at));
        if (isThere) bytes.set(block.subarray(0, end - at), at - offset);
        else bad.push(at);
      }
      const blocks = await liveBlocks(disk, { ...header, ...layout, component });
      layOver(blocks, offset, bytes);
      return { bytes, bad: bad.filter((at) => !blocks.has(at / blockBytes)) };
    },
  );
  if (found === null) throw damaged(dataPath(component), 'its blocks cannot be located');
  return found;
}
