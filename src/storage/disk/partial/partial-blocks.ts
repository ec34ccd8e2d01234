// What a disk's partial replicas, in use or retired, hold of a block that no in-sync replica can read. Their files are read
// without a fence and without their checksums, so the caller needs the expected checksum or an operator's consent.

import { placedPartials } from '../../../model/disk-copies.ts';
import { asHoldfastError } from '../../../model/errors.ts';
import type { ComponentId } from '../../../model/ids.ts';
import { limits } from '../../../model/limits.ts';
import { type DiskRecord, type PlacedPartial } from '../../../model/record.ts';
import { typedPeer } from '../../../peer/typed-peer.ts';
import { pieceBytes } from '../../block/piece-map.ts';
import { decodeSectors, type HeldBlock, markerOf } from '../../block/sectors.ts';
import { type Segment, segments } from '../../block/stripe-map.ts';
import { bitmapsStart } from '../../mirror/partial/partial-copy.ts';
import { isTransient } from '../../mirror/replica-errors.ts';
import { readBare } from '../../salvage/bare-files.ts';
import type { SalvageMessages } from '../../salvage/messages.ts';
import type { DiskOptions } from '../open-disk.ts';

const { blockBytes } = limits;
/** A partial replica that has not answered is left out for this long, or each bad block would wait for it. */
const pauseMs = 10_000;

export class PartialBlocks {
  readonly #options: DiskOptions;
  /** The partial replicas to ask, the oldest first. */
  #sources: readonly PlacedPartial[] = [];
  readonly #silentAtMs = new Map<ComponentId, number>();

  constructor(options: DiskOptions) {
    this.#options = options;
  }

  get isEmpty(): boolean {
    return this.#sources.length === 0;
  }

  noteRecord(record: DiskRecord): void {
    this.#sources = placedPartials(record);
    for (const id of this.#silentAtMs.keys())
      if (!this.#sources.some((one) => one.id === id)) this.#silentAtMs.delete(id);
  }

  /** Whether the partial replica has failed to answer since `askAgain`. */
  wasSilent(id: ComponentId): boolean {
    return this.#silentAtMs.has(id);
  }

  askAgain(): void {
    this.#silentAtMs.clear();
  }

  /** What each partial replica holds of the block, the oldest replica first. One that holds nothing of the block, or does not answer, is left out. */
  async at(diskOffset: number, sources = this.#sources): Promise<HeldBlock[]> {
    const { clock, isReachable } = this.#options;
    const ask = async (one: PlacedPartial): Promise<HeldBlock | null> => {
      if (clock.now() - (this.#silentAtMs.get(one.id) ?? -Infinity) < pauseMs) return null;
      if (!isReachable(one.host)) return null;
      return this.#heldBy(one, diskOffset).catch((error: unknown) => {
        if (isTransient(asHoldfastError(error))) this.#silentAtMs.set(one.id, clock.now());
        return null;
      });
    };
    return (await Promise.all(sources.map(ask))).filter((held) => held !== null);
  }

  async #heldBy(source: PlacedPartial, diskOffset: number): Promise<HeldBlock | null> {
    const { stripes, stripeBytes, partial } = source;
    const { stripe, offset } = segments(stripes, stripeBytes, diskOffset, blockBytes)[0] as Segment;
    if (stripe !== source.stripe || offset >= partial.dataBytes) return null;
    const bytes = await this.#read(source, offset);
    if (bytes === null) return null;
    const runs = decodeSectors(bytes, markerOf(partial.salt));
    const isWhole = runs[0]?.length === blockBytes || (await this.#isZeroed(source, offset));
    if (isWhole) return { bytes, runs: [{ at: 0, length: blockBytes }] };
    return runs.length === 0 ? null : { bytes, runs };
  }

  async #isZeroed(source: PlacedPartial, offset: number): Promise<boolean> {
    const piece = Math.floor(offset / pieceBytes());
    const byte = bitmapsStart(source.partial.dataBytes) + Math.floor(piece / 8);
    const bits = await this.#read(source, byte - (byte % blockBytes));
    return (((bits?.[byte % blockBytes] ?? 0) >> (piece % 8)) & 1) === 1;
  }

  /** Reads one block of the partial replica. Null: its drive cannot read the block. */
  async #read(source: PlacedPartial, offset: number): Promise<Uint8Array | null> {
    const { peer, timings } = this.#options;
    const salvage = typedPeer<SalvageMessages>(peer);
    const end = offset + blockBytes;
    const { bytes, bad } = await readBare(salvage, source, offset, end, timings.componentTimeoutMs);
    return bad.length === 0 ? new Uint8Array(bytes) : null;
  }
}
