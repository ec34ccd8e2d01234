// Reads one disk object from all of its surviving components at once: each sector from the newest one that has it. That
// saves every write that is on any of them, but the result may be of no single moment.

import { epoch } from '../../model/ids.ts';
import { limits } from '../../model/limits.ts';
import { compareFences, type Fence } from '../../model/record.ts';
import { promised } from '../../ports/disk-calls.ts';
import type { DiskReader } from '../api/export-copy.ts';
import type { SalvagedDisk } from '../api/salvage.ts';
import type { BlockDevice } from '../block/block-device.ts';
import { sectorBytes } from '../block/sectors.ts';
import { diskOffset, type Segment, segments, stripeRanges } from '../block/stripe-map.ts';
import { zeroRuns } from '../block/zero-runs.ts';
import { KnownHoles } from './known-holes.ts';
import type { ComponentFacts, Piece } from './messages.ts';
import { overlayOf, type Survey, type Survivor } from './survey.ts';
import { lostSector, type Source } from './survivor-reader.ts';
import { type ReadPiece, withBlocksOfTwins } from './twins.ts';

const { blockBytes, regionBytes, stripeBytes } = limits;

/** `open`: no component has given the sector yet. `bad`: and a newer one has lost it. */
const sectorState = { open: 0, bad: 1, taken: 2 } as const;

interface Part {
  readonly survivor: Survivor;
  /** Null: only its data file can be read. */
  readonly facts: ComponentFacts | null;
  /** If it is in sync: the other replicas of its stripe that are. */
  readonly twins: readonly Survivor[];
  readonly stripe: number;
  readonly stripes: number;
  readonly holes: KnownHoles;
  /** The last answer, which covers the component from `from` to the end of its data. */
  last: { readonly from: number; readonly piece: Piece } | null;
}

export class MergedReader implements DiskReader {
  readonly name: string;
  readonly sizeBytes: number;
  readonly #source: Source;
  readonly #request: ReadPiece;
  /** The newest first. */
  readonly #parts: readonly Part[];
  #unreadableBytes = 0;
  #unverifiedBytes = 0;

  constructor(source: Source, layouts: readonly Survey[], request: ReadPiece) {
    this.name = source.view.name;
    this.sizeBytes = source.view.sizeBytes;
    this.#source = source;
    this.#request = request;
    const parts: Part[] = [];
    for (const layout of layouts)
      for (const [stripe, survivors] of layout.entries())
        for (const survivor of survivors.flatMap(alsoAlone)) {
          const { facts } = survivor;
          const inSync = survivors.filter(({ state }) => state === 'current');
          if (facts !== null || survivor.isBare)
            parts.push({
              survivor,
              facts,
              twins: inSync.includes(survivor) ? inSync.filter((one) => one !== survivor) : [],
              stripe,
              stripes: layout.length,
              holes: new KnownHoles(),
              last: null,
            });
        }
    this.#parts = parts.sort(newestFirst);
  }

  /** Counts what has been read so far. A block that only an older component had counts as unverified. */
  outcome(): SalvagedDisk {
    return {
      ...this.#source.view,
      unreadableBytes: this.#unreadableBytes,
      unverifiedBytes: this.#unverifiedBytes,
    };
  }

  async copyTo(target: BlockDevice, onProgress: (doneBytes: number) => void): Promise<void> {
    const end = Math.min(this.sizeBytes, target.sizeBytes);
    for (let offset = await this.zeroBytes(0, end); offset < end;) {
      const from = offset;
      const bytes = await this.read(from, Math.min(end - from, stripeBytes - (from % stripeBytes)));
      const writes = zeroRuns(bytes, from)
        .filter(({ isZero }) => !isZero)
        .map(({ at, length }) =>
          promised((done) => target.write(from + at, bytes.subarray(at, at + length), false, done)),
        );
      await Promise.all(writes);
      offset += bytes.length;
      onProgress(offset);
      offset += await this.zeroBytes(offset, end - offset);
    }
  }

  async read(from: number, length: number): Promise<Uint8Array> {
    const lead = from % blockBytes;
    const bytes = new Uint8Array(Math.ceil((lead + length) / blockBytes) * blockBytes);
    for (let at = 0; at < bytes.length;) {
      const offset = from - lead + at;
      const chunk = bytes.subarray(at, at + stripeBytes - (offset % stripeBytes));
      const states = new Uint8Array(chunk.length / sectorBytes);
      for (const part of this.#parts)
        if (states.some((state) => state !== sectorState.taken))
          await this.#take(part, offset, chunk, states);
      for (const [index, state] of states.entries()) {
        if (state !== sectorState.bad) continue;
        this.#unreadableBytes += sectorBytes;
        chunk.set(lostSector(this.#source, offset + index * sectorBytes), index * sectorBytes);
      }
      at += chunk.length;
    }
    return bytes.subarray(lead, lead + length);
  }

  async zeroBytes(from: number, length: number): Promise<number> {
    let end = from + length;
    for (const part of this.#parts) {
      const { stripe, stripes, survivor } = part;
      const { sizeBytes } = survivor.component;
      const range = stripeRanges(stripes, stripeBytes, from, length).find(
        (one) => one.stripe === stripe,
      );
      if (range === undefined || range.offset >= sizeBytes) continue;
      const block = range.offset - (range.offset % blockBytes);
      const dataFrom = await part.holes.nextData(block, (at) => this.#pieceAt(part, at));
      const next = Math.max(range.offset, dataFrom);
      if (next < sizeBytes) end = Math.min(end, diskOffset(stripes, stripeBytes, stripe, next));
    }
    return end - from;
  }

  /** Copies the sectors of the chunk that are still missing, as far as this component has them. */
  async #take(part: Part, from: number, chunk: Uint8Array, states: Uint8Array): Promise<void> {
    const { state, component } = part.survivor;
    const place = segments(part.stripes, stripeBytes, from, chunk.length)[0] as Segment;
    if (place.stripe !== part.stripe) return;
    const copiedRegions =
      Math.ceil(component.sizeBytes / regionBytes) - (part.facts?.dirtyTailRegions ?? 0);
    // Where its copy had not arrived, a new replica has only what the guest wrote meanwhile.
    const hasGaps =
      part.facts === null ||
      (state === 'incomplete' && place.offset >= copiedRegions * regionBytes);
    const end = Math.min(place.offset + chunk.length, component.sizeBytes);
    for (let offset = place.offset; offset < end;) {
      const piece = await this.#pieceAt(part, offset);
      const bad = new Set(piece.bad);
      for (; offset < Math.min(end, piece.offset + piece.bytes.length); offset += sectorBytes) {
        const index = (offset - place.offset) / sectorBytes;
        if (states[index] === sectorState.taken) continue;
        const at = offset - piece.offset;
        const sector = piece.bytes.subarray(Math.max(0, at), Math.max(0, at + sectorBytes));
        if (bad.has(offset - (offset % blockBytes))) states[index] = sectorState.bad;
        else if (!hasGaps || sector.some((byte) => byte !== 0)) {
          if (states[index] === sectorState.bad && state !== 'current')
            this.#unverifiedBytes += sectorBytes;
          chunk.set(sector, offset - place.offset);
          states[index] = sectorState.taken;
        }
      }
    }
  }

  async #pieceAt(part: Part, from: number): Promise<Piece> {
    const { last, survivor } = part;
    if (last !== null && from >= last.from && from < last.piece.offset + last.piece.bytes.length)
      return last.piece;
    const own = await this.#request(survivor, from, survivor.component.sizeBytes);
    const piece = await withBlocksOfTwins(own, part.twins, this.#request);
    this.#unverifiedBytes += piece.unverifiedBytes;
    part.last = { from, piece };
    return piece;
  }
}

/** A base without its partial replica has older content for a block that the partial replica has lost. */
function alsoAlone(survivor: Survivor): Survivor[] {
  const { stateAlone, ...alone } = survivor;
  return stateAlone === undefined ? [survivor] : [survivor, { ...alone, state: stateAlone }];
}

/** By the last writer that opened each. Under one writer, a replica that was being built got its writes after a stale one
 * had left. Nothing tells the age of a bare data file, so it comes last. */
function newestFirst(a: Part, b: Part): number {
  const is = (state: Survivor['state']): number =>
    Number(b.survivor.state === state) - Number(a.survivor.state === state);
  const isOverlaid = ({ survivor }: Part): number => Number(overlayOf(survivor) !== null);
  const newest = ({ survivor }: Part) => (overlayOf(survivor) ?? survivor).facts;
  const version = (part: Part): number => newest(part)?.versions?.version ?? 0;
  const fence = (part: Part): Fence => newest(part)?.fence ?? { epoch: epoch(0), open: 0 };
  return (
    is('current') ||
    (a.survivor.component === b.survivor.component ? isOverlaid(b) - isOverlaid(a) : 0) ||
    compareFences(fence(b), fence(a)) ||
    // A whole replica may have had writes after a partial one was retired.
    (a.survivor.lonePartial || b.survivor.lonePartial ? 0 : is('incomplete')) ||
    version(b) - version(a)
  );
}
