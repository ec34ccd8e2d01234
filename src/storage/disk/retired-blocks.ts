// Restores a disk's unreadable blocks from its retired replicas.
// docs/internals/protocols/retired-replicas.md, "Restoring a block".

import { isRetiredPartial } from '../../model/disk-copies.ts';
import { asHoldfastError } from '../../model/errors.ts';
import type { HostId } from '../../model/ids.ts';
import { limits } from '../../model/limits.ts';
import { type PlacedPartial, type RetiredReplica } from '../../model/record.ts';
import { typedPeer } from '../../peer/typed-peer.ts';
import { releaseBuffer } from '../../ports/buffers.ts';
import { laidOver } from '../block/sectors.ts';
import { type Segment, segments } from '../block/stripe-map.ts';
import { isTransient } from '../mirror/replica-errors.ts';
import { readBare } from '../salvage/bare-files.ts';
import type { SalvageMessages } from '../salvage/messages.ts';
import { asWrittenIn } from './accepted-overlay.ts';
import type { DiskState } from './disk-state.ts';

const { blockBytes, regionBytes } = limits;
/** A drive may take seconds for each block that it cannot read. */
const readTimeoutMs = 60_000;

/** Restores each listed block that no write has touched since a replica was retired, if the replica's bytes have the
 * checksum that the block should have. Rejects if a replica's host does not answer. */
export async function restoreFromRetired(
  state: DiskState,
  retired: readonly RetiredReplica[],
  isWanted: () => boolean,
): Promise<void> {
  const { unreadable, options } = state;
  await restoreFromPartials(state, retired.filter(isRetiredPartial), isWanted);
  const tracked = retired.filter(({ isTracked }) => isTracked);
  if (unreadable.isEmpty || tracked.length === 0) return;
  // As of now, because each restored block marks its region too.
  const written = state.mirrors.map((mirror) => mirror.dirtyRegions());
  for (const source of tracked) {
    let restoredBytes = 0;
    for (let piece = unreadable.next(0); piece !== null; piece = unreadable.next(piece.end)) {
      const isWritten =
        written[piece.stripe]?.has(Math.floor(piece.offset / regionBytes)) !== false;
      if (isWritten) continue;
      const found = await readRetired(state, source, piece.end - piece.length, piece.length);
      if (!isWanted()) return;
      if (state.target !== null) throw state.conflict('the disk is being copied to a new layout');
      if (found !== null)
        restoredBytes += await state.mirror(piece.stripe).heal(piece.offset, found.bytes);
    }
    if (restoredBytes === 0) continue;
    const what = `${restoredBytes / blockBytes} of the unreadable blocks of ${options.name}`;
    options.onEvent('repaired', `Restored ${what} from its retired replica on ${source.host}`);
  }
}

/** A read asks the partial replicas by itself, so the listed blocks are read once more. */
async function restoreFromPartials(
  state: DiskState,
  sources: readonly RetiredReplica[],
  isWanted: () => boolean,
): Promise<void> {
  const { unreadable, partialBlocks } = state;
  if (sources.length === 0) return;
  partialBlocks.askAgain();
  for (let piece = unreadable.next(0); piece && isWanted(); piece = unreadable.next(piece.end)) {
    const { stripe, offset, length } = piece;
    releaseBuffer(
      await new Promise<Uint8Array>((resolve) =>
        state.mirror(stripe).read(offset, length, (_error, bytes) => resolve(bytes)),
      ),
    );
  }
  if (!unreadable.isEmpty && sources.some(({ id }) => partialBlocks.wasSilent(id)))
    throw state.conflict('a retired partial replica does not respond');
}

/** For `disk accept`: takes the piece's unreadable blocks from any retired replica that has the expected checksum, and the
 * others from a retired replica on `host`, however old they are there. A replica that does not answer is left out. */
export async function acceptFromRetired(
  state: DiskState,
  retired: readonly RetiredReplica[],
  piece: Segment & { readonly end: number },
  host: HostId | null,
): Promise<void> {
  const { layout } = state;
  const mirror = state.mirror(piece.stripe);
  const isUsable = (): boolean =>
    !state.isClosed && state.target === null && state.layout === layout;
  const chosen: RetiredBytes[] = [];
  for (const source of retired.filter((one) => state.options.isReachable(one.host))) {
    const reading = isRetiredPartial(source)
      ? readPartial(state, source, piece)
      : readRetired(state, source, piece.end - piece.length, piece.length);
    const found = await reading.catch(() => null);
    if (found === null || !isUsable()) continue;
    await mirror.heal(piece.offset, found.bytes);
    if (source.host === host) chosen.unshift(found);
  }
  if (chosen.length === 0 || !isUsable()) return;
  await mirror.accept(
    ({ offset, length }) => {
      const at = offset - piece.offset;
      const good = chosen.filter(({ bad }) => !bad.includes(at));
      const blocks = good.map(({ bytes }) => bytes.slice(at, at + length));
      // An unfinished replica has zeros where its copy had not arrived.
      return blocks.find((block) => block.some((byte) => byte !== 0)) ?? blocks[0] ?? null;
    },
    piece,
    asWrittenIn(state, piece),
  );
}

interface RetiredBytes {
  readonly bytes: Uint8Array;
  /** The positions in `bytes` of the blocks that the replica cannot give. */
  readonly bad: readonly number[];
}

/** The sectors that the partial replica holds, over what the in-sync replicas have left of their blocks. */
async function readPartial(
  state: DiskState,
  source: PlacedPartial,
  piece: Segment & { readonly end: number },
): Promise<RetiredBytes> {
  const bytes = new Uint8Array(piece.length);
  const bad: number[] = [];
  for (let at = 0; at < piece.length; at += blockBytes) {
    const [held] = await state.partialBlocks.at(piece.end - piece.length + at, [source]);
    const block = { offset: piece.offset + at, length: blockBytes };
    const left = held && (await state.mirror(piece.stripe).remains(block));
    if (held && left) bytes.set(laidOver(left.bytes ?? new Uint8Array(blockBytes), held), at);
    else bad.push(at);
  }
  return { bytes, bad };
}

/** Reads whole blocks of the disk that lie in one region, whatever the replica's own checksums say. Null: the replica does
 * not hold them, or cannot be read. */
async function readRetired(
  { options }: DiskState,
  replica: RetiredReplica,
  diskOffset: number,
  length: number,
): Promise<RetiredBytes | null> {
  const place = segments(replica.stripes, replica.stripeBytes, diskOffset, length)[0] as Segment;
  const { offset } = place;
  const end = offset + length;
  if (place.stripe !== replica.stripe || place.length < length || end > replica.sizeBytes)
    return null;
  const peer = typedPeer<SalvageMessages>(options.peer);
  try {
    const { bytes, bad } = await readBare(peer, replica, offset, end, readTimeoutMs);
    return { bytes: new Uint8Array(bytes), bad: bad.map((at) => at - offset) };
  } catch (error) {
    if (isTransient(asHoldfastError(error))) throw error;
    return null;
  }
}
