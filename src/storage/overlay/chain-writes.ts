// Changes a disk with overlays. All changes go to the top overlay, and during its merge also to the element below it.

import { allEnded } from '../../model/primitives/all-ended.ts';
import type { ZeroOptions } from '../block/block-device.ts';
import type { Range } from '../block/piece-map.ts';
import { differenceOf, endOf, wholeBlocks } from '../block/range-lists.ts';
import { sectorBytes } from '../block/sectors.ts';
import { type Chain, readChain } from './chain-reads.ts';
import { blocksWithin, type Element } from './element.ts';
import type { Overlay } from './overlay.ts';

type Change = (element: Omit<Element, 'emptyBytes'>) => Promise<void>;

export function writeChain(
  chain: Chain,
  offset: number,
  bytes: Uint8Array,
  fua: boolean,
): Promise<void> {
  const range = { offset, length: bytes.length };
  return topOf(chain).locked(range, () => writeLocked(chain, offset, bytes, fua));
}

export function zeroChain(chain: Chain, range: Range, options: ZeroOptions): Promise<void> {
  const blocks = blocksWithin(range);
  const edges = blocks.length === 0 ? [range] : differenceOf([range], [blocks]);
  return topOf(chain).locked(range, () =>
    allEnded([
      ...(blocks.length === 0 ? [] : [apply(chain, (to) => to.zero(blocks, options))]),
      ...edges.map(({ offset, length }) =>
        writeLocked(chain, offset, new Uint8Array(length), options.fua),
      ),
    ]),
  );
}

export function flushChain(chain: Chain): Promise<void> {
  return apply(chain, (to) => to.flush());
}

function topOf({ overlays }: Chain): Overlay {
  return overlays.at(-1) as Overlay;
}

function apply(chain: Chain, change: Change): Promise<void> {
  const top = topOf(chain);
  return top.mergeTarget === null ? change(top) : allEnded([top, top.mergeTarget].map(change));
}

function writeLocked(chain: Chain, offset: number, bytes: Uint8Array, fua: boolean): Promise<void> {
  const write = (at: number, content: Uint8Array): Promise<void> =>
    apply(chain, (to) => to.write(at, content, fua));
  const range = { offset, length: bytes.length };
  if (wholeBlocks(range).length === range.length) return write(offset, bytes);
  return copiedUp(chain, offset, bytes).then((whole) => write(...whole));
}

/** Completes the first and the last block, so that later reads need one element. Beside an unreadable block, whole sectors stay as
 * they are. */
async function copiedUp(
  chain: Chain,
  offset: number,
  bytes: Uint8Array,
): Promise<[offset: number, bytes: Uint8Array]> {
  const range = { offset, length: bytes.length };
  const blocks = wholeBlocks(range);
  const whole = new Uint8Array(blocks.length);
  whole.set(bytes, offset - blocks.offset);
  const copyUp = async (edge: Range): Promise<void> =>
    whole.set(await readChain(chain, edge), edge.offset - blocks.offset);
  try {
    await allEnded(differenceOf([blocks], [range]).map(copyUp));
    return [blocks.offset, whole];
  } catch (error) {
    if (offset % sectorBytes === 0 && endOf(range) % sectorBytes === 0) return [offset, bytes];
    throw error;
  }
}
